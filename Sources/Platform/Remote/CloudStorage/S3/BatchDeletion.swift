internal import MartletModel
internal import NIOHTTP1

extension BucketClient {
    /// The most keys that S3 accepts in one DeleteObjects request.
    static let deletedKeysMax: Int = 1_000

    /// Calls DeleteObjects, and returns the keys whose deletion the server has not confirmed.
    ///
    /// Those are all keys if it lacks or denies the call.
    func deleteObjects(_ keys: ArraySlice<String>) async throws(ObjectStoreError) -> [String] {
        let objects: [String] = keys.map {
            "<Object><Key>\(XMLTree.escape(configuration.prefix + $0))</Key></Object>"
        }
        var request: BucketRequest = BucketRequest(method: .POST, action: "s3:DeleteObject")
        request.query = ["delete": ""]
        request.headers["content-type"] = "application/xml"
        request.body = ByteSlice(
            "<Delete xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">\(objects.joined())</Delete>"
        )
        request.isSlow = true
        let result: XMLTree?
        do {
            result = try await send(request) { $0.document }
        } catch {
            guard !error.isTransient, error.kind != .cancelled else { throw error }
            result = nil
        }
        // As bytes, because Swift takes differently normalized keys for equal.
        let deleted: Set<[UInt8]> = Set(
            (result?.all("Deleted") ?? []).compactMap { $0["Key"].map { Array($0.text.utf8) } }
        )
        return keys.filter { !deleted.contains(Array((configuration.prefix + $0).utf8)) }
    }
}
