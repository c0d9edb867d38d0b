internal import MartletModel
internal import NIOHTTP1
internal import Synchronization

/// A multipart upload to S3 or Google Cloud Storage.
final class S3Upload: MultipartUpload {
    private let client: BucketClient
    private let key: String
    private let uploadID: String
    private let writeID: WriteID

    /// The ETag of each stored part, by part number.
    private let tags = Mutex<[Int: String]>([:])

    private init(client: BucketClient, key: String, uploadID: String, writeID: WriteID) {
        self.client = client
        self.key = key
        self.uploadID = uploadID
        self.writeID = writeID
    }

    static func begin(
        _ key: String,
        with client: BucketClient
    ) async throws(ObjectStoreError) -> S3Upload {
        let writeID = WriteID(provider: client.configuration.provider)
        var request = BucketRequest(
            method: .POST,
            action: "s3:PutObject",
            key: key,
            query: ["uploads": ""]
        )
        request.headers = writeID.headers
        let result = try await client.document(named: "InitiateMultipartUploadResult", request)
        guard let uploadID = result["UploadId"]?.text, !uploadID.isEmpty else {
            throw ObjectStoreError(.rejected, "the server gave no upload ID for '\(key)'")
        }
        return S3Upload(client: client, key: key, uploadID: uploadID, writeID: writeID)
    }

    func putPart(_ number: Int, at offset: Int, _ bytes: ByteSlice) async throws(ObjectStoreError) {
        let query = ["partNumber": "\(number)", "uploadId": uploadID]
        let request = BucketRequest(
            method: .PUT,
            action: "s3:PutObject",
            key: key,
            query: query,
            body: bytes
        )
        do {
            let tag = try await client.send(request) { (response) throws(ObjectStoreError) in
                if let tag = response.headers.first(name: "etag") { return tag }
                throw ObjectStoreError(.rejected, "the response has no ETag")
            }
            tags.withLock { $0[number] = tag }
        } catch {
            throw error.kind == .notFound ? Self.aborted(error) : error
        }
    }

    func complete() async throws(ObjectStoreError) {
        let parts = tags.withLock { $0 }.sorted { $0.key < $1.key }.map { number, tag in
            "<Part><PartNumber>\(number)</PartNumber><ETag>\(XMLTree.escape(tag))</ETag></Part>"
        }
        var request = BucketRequest(method: .POST, action: "s3:PutObject", key: key, isSlow: true)
        request.query = ["uploadId": uploadID]
        request.headers["content-type"] = "application/xml"
        request.body = ByteSlice(
            "<CompleteMultipartUpload xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">"
                + parts.joined() + "</CompleteMultipartUpload>"
        )
        do {
            _ = try await client.document(named: "CompleteMultipartUploadResult", request)
        } catch {
            guard error.kind == .notFound else { throw error }
            if try await writeID.wrote(key, with: client) { return }
            throw Self.aborted(error)
        }
    }

    func abort() async { try? await Self.abort(uploadID, of: key, with: client) }

    static func abort(
        _ uploadID: String,
        of key: String,
        with client: BucketClient
    )
        async throws(ObjectStoreError)
    {
        let query = ["uploadId": uploadID]
        do {
            try await client.send(
                BucketRequest(
                    method: .DELETE,
                    action: "s3:AbortMultipartUpload",
                    key: key,
                    query: query
                )
            )
        } catch {
            guard error.kind == .notFound else { throw error }
        }
    }

    /// Somebody aborted the upload, so writing the object again may succeed.
    private static func aborted(_ error: ObjectStoreError) -> ObjectStoreError {
        ObjectStoreError(.unavailable, error.message)
    }
}
