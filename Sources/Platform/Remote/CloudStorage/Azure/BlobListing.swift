internal import FoundationEssentials
internal import MartletHost
internal import NIOHTTP1

extension BucketClient {
    /// Calls Azure's List Blobs; `prefix` and `after` include the store's prefix.
    func listBlobs(
        prefix: String,
        after: String?,
        limit: Int,
        marker: String?
    ) async throws(ObjectStoreError) -> ObjectListing {
        var request = BucketRequest(method: .GET, action: "s3:ListBucket")
        request.query = ["restype": "container", "comp": "list", "maxresults": "\(limit)"]
        request.query["include"] = "metadata"
        request.query["prefix"] = prefix.isEmpty ? nil : prefix
        request.query["marker"] = marker
        return try await document(named: "EnumerationResults", request) {
            (root) throws(ObjectStoreError) in
            // Only an empty marker says that this is the last page.
            guard let blobs = root["Blobs"]?.all("Blob"), root["NextMarker"] != nil || blobs.isEmpty
            else { throw ObjectStoreError(.unavailable, "the listing is incomplete") }
            let next: String? = root["NextMarker"].flatMap { $0.text.isEmpty ? nil : $0.text }
            // A listing cannot start at a name.
            let objects: [ObjectInfo] = try blobs.map(Self.object).filter {
                (after ?? "").utf8.lexicographicallyPrecedes($0.key.utf8)
            }
            return ObjectListing(
                objects: objects,
                isTruncated: next != nil,
                continuationToken: next
            )
        }
    }

    private static func object(_ blob: XMLTree) throws(ObjectStoreError) -> ObjectInfo {
        let properties = blob["Properties"]
        guard blob["Metadata"]?["hdi_isfolder"]?.text != "true" else {
            throw ObjectStoreError(
                .misconfigured,
                "the account has a hierarchical namespace, which lists names in another order",
                fix: "use a storage account without Data Lake Storage"
            )
        }
        guard let name = blob["Name"]?.text,
            let modified = properties?["Last-Modified"].flatMap({ Date(httpDate: $0.text) }),
            let size = properties?["Content-Length"].flatMap({ Int(objectSize: $0.text) })
        else { throw ObjectStoreError(.rejected, "a listed blob has no valid name, size or time") }
        return ObjectInfo(key: name, size: size, modifiedMilliseconds: modified.milliseconds)
    }
}
