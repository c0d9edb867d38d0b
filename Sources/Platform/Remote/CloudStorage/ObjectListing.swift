internal import FoundationEssentials
internal import MartletHost
internal import NIOHTTP1

/// One response to a listing request.
struct ObjectListing {
    /// The keys include the store's prefix.
    let objects: [ObjectInfo]
    let isTruncated: Bool
    let continuationToken: String?

    /// Whether the server has ignored that the listing was to start after `key`.
    func restarts(before key: String) -> Bool {
        if objects.dropFirst().contains(where: { $0.key.utf8.elementsEqual(key.utf8) }) {
            return true
        }
        guard isTruncated, let next = objects.last?.key else { return false }
        // SeaweedFS orders keys as if the slash were the lowest byte.
        func byFolder(_ key: String) -> [UInt8] {
            key.utf8.map { $0 == UInt8(ascii: "/") ? 0 : $0 }
        }
        return next.utf8.lexicographicallyPrecedes(key.utf8)
            && byFolder(next).lexicographicallyPrecedes(byFolder(key))
    }
}

extension BucketClient {
    /// Calls ListObjectsV2; `prefix` and `after` include the store's prefix.
    func listObjects(
        prefix: String,
        after: String?,
        limit: Int,
        token: String?
    ) async throws(ObjectStoreError) -> ObjectListing {
        var request = BucketRequest(method: .GET, action: "s3:ListBucket")
        request.query = ["list-type": "2", "prefix": prefix, "max-keys": "\(limit)"]
        request.query["start-after"] = after
        request.query["continuation-token"] = token
        // Valid keys need no encoding, and only S3 is known to announce it in the response.
        if configuration.provider == .s3 { request.query["encoding-type"] = "url" }
        return try await document(named: "ListBucketResult", request) {
            (root) throws(ObjectStoreError) in try ObjectListing(root)
        }
    }
}

extension ObjectListing {
    fileprivate init(_ root: XMLTree) throws(ObjectStoreError) {
        let isEncoded = root["EncodingType"]?.text == "url"
        objects = try root.all("Contents").map { (entry) throws(ObjectStoreError) in
            guard let key = entry["Key"]?.text, let modified = entry["LastModified"]?.date,
                let size = entry["Size"].flatMap({ Int(objectSize: $0.text) })
            else {
                throw ObjectStoreError(.rejected, "a listed object has no valid key, size or time")
            }
            return ObjectInfo(
                key: isEncoded ? Self.decode(key) : key,
                size: size,
                modifiedMilliseconds: modified.milliseconds
            )
        }
        let count = objects.count
        if let announced = root["KeyCount"].flatMap({ Int($0.text.trimmed) }), announced > count {
            throw ObjectStoreError(
                .unavailable,
                "the listing has \(count) of its \(announced) keys"
            )
        }
        let token = root["NextContinuationToken"]?.text
        isTruncated = root["IsTruncated"] == nil ? token?.isEmpty == false : root.isTruncated
        continuationToken = token
    }

    /// Decodes as a form field, because S3 encodes a space as `+`.
    static func decode(_ text: String) -> String {
        var bytes: [UInt8] = []
        var rest = Array(text.utf8)[...]
        while let byte = rest.popFirst() {
            if byte == UInt8(ascii: "%"), rest.count >= 2,
                let value = UInt8(String(decoding: rest.prefix(2), as: UTF8.self), radix: 16)
            {
                bytes.append(value)
                rest.removeFirst(2)
            } else {
                bytes.append(byte == UInt8(ascii: "+") ? UInt8(ascii: " ") : byte)
            }
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
