internal import FoundationEssentials
internal import NIOHTTP1

/// Finds and aborts the multipart uploads that began before a cutoff.
struct StaleUploads {
    let client: BucketClient

    /// Nil selects every upload.
    let cutoff: Date?

    func abort(prefix: String) async throws(ObjectStoreError) -> Int {
        var request = BucketRequest(method: .GET, action: "s3:ListBucketMultipartUploads")
        request.query = ["uploads": "", "prefix": client.configuration.prefix + prefix]
        var count = 0
        while true {
            let page = try await client.document(named: "ListMultipartUploadsResult", request)
            for upload in page.all("Upload") {
                guard let id = upload["UploadId"]?.text, !id.isEmpty,
                    let key = upload["Key"].flatMap({ client.configuration.key(ofListed: $0.text) }
                    ),
                    key.utf8.starts(with: prefix.utf8), ObjectKey.isValid(key),
                    try await isStale(id, of: key, initiated: upload["Initiated"]?.date)
                else { continue }
                try await S3Upload.abort(id, of: key, with: client)
                count += 1
            }
            guard page.isTruncated else { return count }
            let previous = request.query
            request.query["key-marker"] = page["NextKeyMarker"]?.text
            request.query["upload-id-marker"] = page["NextUploadIdMarker"]?.text
            guard request.query != previous else {
                throw ObjectStoreError(.rejected, "the server repeats a page of multipart uploads")
            }
        }
    }

    /// SeaweedFS does not say when an upload began, so its first part's time stands in.
    private func isStale(
        _ id: String,
        of key: String,
        initiated: Date?
    )
        async throws(ObjectStoreError) -> Bool
    {
        guard let cutoff else { return true }
        if let initiated { return initiated <= cutoff }
        var request = BucketRequest(method: .GET, action: "s3:ListMultipartUploadParts", key: key)
        request.query = ["uploadId": id, "max-parts": "1"]
        do {
            let parts = try await client.document(named: "ListPartsResult", request)
            return parts["Part"]?["LastModified"]?.date ?? .distantFuture <= cutoff
        } catch {
            guard error.kind == .notFound else { throw error }
            return false
        }
    }
}
