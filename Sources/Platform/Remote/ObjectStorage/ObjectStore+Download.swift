internal import MartletCryptography
public import MartletModel

extension ObjectStore {
    /// Passes the object, or `range` of it, to `body` in order and in bounded memory.
    ///
    /// It reads ahead with concurrent ranged reads, so the object must not be replaced meanwhile.
    public func download(
        _ key: String,
        range: Range<Int>? = nil,
        partBytes: Int = ObjectLimits.partBytes,
        _ body: (ByteSlice) async throws -> Void
    ) async throws {
        precondition(partBytes > 0, "a part has at least one byte")
        var remaining = if let range { range } else { try await 0..<size(of: key) }
        var inflight = InflightParts<ByteSlice>()
        do {
            while true {
                while !remaining.isEmpty, !inflight.isFull {
                    let part = remaining.prefix(partBytes)
                    remaining = remaining.dropFirst(partBytes)
                    inflight.start { () throws(ObjectStoreError) in
                        try await self.get(key, range: part)
                    }
                }
                guard let bytes = try await inflight.next() else { return }
                try await body(bytes)
            }
        } catch {
            await inflight.cancel()
            throw error
        }
    }

    /// Downloads an object, and returns the first 64 bits of its SHA-256.
    public func digest(of object: ObjectInfo) async throws -> UInt64 {
        var hash = SHA256()
        try await download(object.key, range: 0..<object.size) { hash.add($0) }
        return hash.digest.array.prefix(8).reduce(0) { $0 << 8 | UInt64($1) }
    }

    private func size(of key: String) async throws(ObjectStoreError) -> Int {
        guard let object = try await head(key) else { throw .notFound(key, in: location) }
        return object.size
    }
}
