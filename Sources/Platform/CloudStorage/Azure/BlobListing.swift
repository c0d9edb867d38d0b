internal import FoundationEssentials
internal import MartletObjectStorage
internal import MartletUserInput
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
        // The listing includes the blob that it starts from.
        let count = limit + (after == nil ? 0 : 1)
        request.query = ["restype": "container", "comp": "list", "maxresults": "\(count)"]
        request.query["prefix"] = prefix.isEmpty ? nil : prefix
        request.query["marker"] = marker
        request.query["startFrom"] = marker == nil ? after : nil
        return try await document(named: "EnumerationResults", request) {
            (root) throws(ObjectStoreError) in
            guard let blobs = root["Blobs"] else {
                throw ObjectStoreError(.unavailable, "the listing is incomplete")
            }
            var objects: [ObjectInfo] = []
            for blob in blobs.all("Blob") {
                let object = try Self.object(blob)
                // An emulator may ignore startFrom.
                if (after ?? "").utf8.lexicographicallyPrecedes(object.key.utf8) {
                    objects.append(object)
                }
            }
            let next = root["NextMarker"].flatMap { $0.text.isEmpty ? nil : $0.text }
            // Only valid keys count, so that a page that is cut here has one to continue after.
            objects.removeAll { !ObjectKey.isValid(configuration.key(ofListed: $0.key) ?? "") }
            // Only an empty marker says that this is the last page.
            let isUncertain = root["NextMarker"] == nil && !objects.isEmpty
            return ObjectListing(
                objects: Array(objects.prefix(limit)),
                isTruncated: next != nil || isUncertain || objects.count > limit,
                continuationToken: next
            )
        }
    }

    private static func object(_ blob: XMLTree) throws(ObjectStoreError) -> ObjectInfo {
        let properties = blob["Properties"]
        guard properties?["ResourceType"]?.text != "directory" else {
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
