internal import MartletEtcdWire
internal import MartletModel

extension CoordinationClient {
    /// The number of keys that one request of a paged read returns, unless the caller chooses another.
    public static let defaultPageSize = 256

    /// Reads a key.
    ///
    /// - Parameters:
    ///   - key: The key.
    ///   - revision: The revision to read, or nil for the latest.
    ///   - consistency: How current the read must be.
    /// - Returns: The entry, or nil if the key does not exist.
    /// - Throws: ``MartletError`` if the read fails or the value cannot be decoded.
    public func get<Value>(
        _ key: Key<Value>,
        at revision: Int64? = nil,
        consistency: ReadConsistency = .linearizable
    ) async throws -> KeyEntry<Value>? {
        let request = RangeRequest(
            key: key.slice,
            revision: revision ?? 0,
            serializable: consistency == .serializable
        )
        return try await channel.range(request).kvs.first.map { try KeyEntry($0, key.codec) }
    }

    /// Reads a key whose value is text.
    ///
    /// - Parameter name: The key's name.
    /// - Returns: The entry, or nil if the key does not exist.
    /// - Throws: ``MartletError`` if the read fails or the value is not UTF-8.
    public func get(_ name: String) async throws -> KeyEntry<String>? {
        try await get(Key(name, codec: .string))
    }

    /// Stores a value.
    ///
    /// - Parameters:
    ///   - key: The key.
    ///   - value: Its new value.
    ///   - lease: The lease whose end deletes the key; nil detaches the key from any lease.
    /// - Returns: The revision of the write.
    /// - Throws: ``MartletError``; see ``MartletError/isOutcomeUnknown``.
    @discardableResult
    public func put<Value>(
        _ key: Key<Value>,
        _ value: Value,
        lease: LeaseID? = nil
    ) async throws -> Int64 {
        let request = try PutRequest(key, value, lease: lease)
        let response: PutResponse = try await channel.call("put", .put, request, .write)
        return response.header?.revision ?? 0
    }

    /// Deletes a key.
    ///
    /// - Parameter key: The key.
    /// - Returns: Whether it existed.
    /// - Throws: ``MartletError``; see ``MartletError/isOutcomeUnknown``.
    @discardableResult
    public func delete<Value>(_ key: Key<Value>) async throws -> Bool {
        try await delete(request: DeleteRangeRequest(key: key.slice)) > 0
    }

    /// Deletes a key by its name.
    ///
    /// - Parameter name: The key's name.
    /// - Returns: Whether it existed.
    /// - Throws: ``MartletError``; see ``MartletError/isOutcomeUnknown``.
    @discardableResult
    public func delete(_ name: String) async throws -> Bool {
        try await delete(Key(name, codec: .bytes))
    }

    /// Deletes all keys of a range atomically.
    ///
    /// - Parameter range: The keys.
    /// - Returns: The number of keys that were deleted.
    /// - Throws: ``MartletError``; see ``MartletError/isOutcomeUnknown``.
    @discardableResult
    public func deleteAll<Value>(in range: KeyRange<Value>) async throws -> Int {
        let (key, end) = range.bounds
        return try await delete(request: DeleteRangeRequest(key: key, rangeEnd: end))
    }

    /// Reads a range page by page, so that it need not fit into memory.
    ///
    /// - Parameters:
    ///   - range: The keys.
    ///   - size: The number of keys per page.
    ///   - revision: The revision to read, or nil for the latest when the first page is read.
    /// - Returns: The pages, all as of one revision.
    public func pages<Value>(
        of range: KeyRange<Value>,
        size: Int = defaultPageSize,
        at revision: Int64? = nil
    ) -> KeyPages<Value> {
        let request = RangeRequest(range, pageSize: size, revision: revision)
        return KeyPages(cursor: RangeCursor(channel, request), codec: range.codec)
    }

    /// Reads a range as of one revision, with as many requests as it takes.
    ///
    /// - Parameters:
    ///   - range: The keys.
    ///   - limit: The most entries to return, or nil for all.
    ///   - revision: The revision to read, or nil for the latest.
    /// - Returns: The entries and the revision that was read.
    /// - Throws: ``MartletError`` if a read fails or a value cannot be decoded.
    public func list<Value>(
        _ range: KeyRange<Value>,
        limit: Int? = nil,
        at revision: Int64? = nil
    ) async throws -> KeyPage<Value> {
        let limit = limit ?? .max
        var cursor = RangeCursor(channel, RangeRequest(range, revision: revision))
        var all = KeyPage<Value>(entries: [], revision: 0, hasMore: false)
        while let response = try await cursor.next(limit: limit - all.entries.count) {
            all.entries += try response.kvs.map { try KeyEntry($0, range.codec) }
            all.revision = cursor.request.revision
            all.hasMore = response.more
            if all.entries.count >= limit { break }
        }
        return all
    }

    /// Lists the keys of a range without reading their values.
    ///
    /// - Parameters:
    ///   - range: The keys.
    ///   - revision: The revision to read, or nil for the latest.
    /// - Returns: The keys that exist, in byte order.
    /// - Throws: ``MartletError`` if a read fails.
    public func keys<Value>(
        in range: KeyRange<Value>,
        at revision: Int64? = nil
    ) async throws -> [Key<Value>] {
        var request = RangeRequest(range, revision: revision)
        request.keysOnly = true
        var cursor = RangeCursor(channel, request)
        var keys: [Key<Value>] = []
        while let response = try await cursor.next() {
            keys += response.kvs.map { Key(slice: $0.key, range.codec) }
        }
        return keys
    }

    /// Counts the keys of a range.
    ///
    /// - Parameter range: The keys.
    /// - Returns: The number of keys that exist.
    /// - Throws: ``MartletError`` if the read fails.
    public func count<Value>(_ range: KeyRange<Value>) async throws -> Int {
        var request = RangeRequest(range, pageSize: 0)
        request.countOnly = true
        return Int(try await channel.range(request).count)
    }

    /// Discards the history before a revision, in the whole keyspace.
    ///
    /// - Parameter revision: The oldest revision that remains readable.
    /// - Throws: ``MartletError``, with the code `compacted` if that has been done already.
    public func compact(before revision: Int64) async throws {
        let request = CompactionRequest(revision: revision)
        let _: CompactionResponse = try await channel.call("compact", .compact, request, .write)
    }

    private func delete(request: DeleteRangeRequest) async throws -> Int {
        let response: DeleteRangeResponse = try await channel.call(
            "delete",
            .deleteRange,
            request,
            .write
        )
        return Int(response.deleted)
    }
}

extension PutRequest {
    init<Value>(_ key: Key<Value>, _ value: Value, lease: LeaseID?) throws {
        let bytes = ByteSlice(try key.codec.encode(value))
        self.init(key: key.slice, value: bytes, lease: lease?.rawValue ?? 0)
    }
}

extension RangeRequest {
    /// A request for a range; a `pageSize` of zero asks for all of it.
    init<Value>(
        _ range: KeyRange<Value>,
        pageSize: Int = CoordinationClient.defaultPageSize,
        revision: Int64? = nil
    ) {
        let (key, end) = range.bounds
        self.init(key: key, rangeEnd: end, limit: Int64(pageSize), revision: revision ?? 0)
    }
}
