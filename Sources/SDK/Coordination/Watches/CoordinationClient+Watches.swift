internal import MartletModel

extension CoordinationClient {
    /// Watches one key.
    ///
    /// - Parameters:
    ///   - key: The key.
    ///   - revision: The first revision to deliver, or nil for every change after this call returns.
    ///   - includingPrevious: Whether events carry the entry that they replace.
    /// - Returns: The changes.
    /// - Throws: ``MartletError`` if the current revision is needed and cannot be read.
    public func watch<Value>(
        _ key: Key<Value>,
        from revision: Int64? = nil,
        includingPrevious: Bool = false
    ) async throws -> KeyWatch<Value> {
        let request = WatchCreateRequest(key: key.slice, prevKv: includingPrevious)
        return try await makeWatch(request, from: revision, key.codec)
    }

    /// Watches a range of keys.
    ///
    /// - Parameters:
    ///   - range: The keys.
    ///   - revision: The first revision to deliver, or nil for every change after this call returns.
    ///   - includingPrevious: Whether events carry the entry that they replace.
    /// - Returns: The changes.
    /// - Throws: ``MartletError`` if the current revision is needed and cannot be read.
    public func watch<Value>(
        _ range: KeyRange<Value>,
        from revision: Int64? = nil,
        includingPrevious: Bool = false
    ) async throws -> KeyWatch<Value> {
        let (key, end) = range.bounds
        let request = WatchCreateRequest(key: key, rangeEnd: end, prevKv: includingPrevious)
        return try await makeWatch(request, from: revision, range.codec)
    }

    /// Follows the value of a key, starting with the current one.
    ///
    /// - Parameter key: The key.
    /// - Returns: A `put` event for each value, and a `delete` event whenever the key is missing.
    public func observe<Value>(_ key: Key<Value>) -> LatestValues<WatchEvent<Value>> {
        LatestValues(channel: channel, read: RangeRequest(key: key.slice)) { pair, revision in
            WatchEvent(key: key, revision: pair?.modRevision ?? revision, current: pair)
        }
    }

    private func makeWatch<Value>(
        _ request: WatchCreateRequest,
        from revision: Int64?,
        _ codec: Codec<Value>
    ) async throws -> KeyWatch<Value> {
        guard !request.key.isEmpty, revision ?? 1 > 0 else {
            throw MartletError(.invalidArgument, "a watch needs a key and a revision of at least 1")
        }
        var request = request
        if let revision {
            request.startRevision = revision
        } else {
            let read = RangeRequest(key: request.key, countOnly: true)
            request.startRevision = try await channel.range(read).header?.revision ?? 0
        }
        let start = revision ?? request.startRevision + 1
        return KeyWatch(channel: channel, request: request, codec: codec, startRevision: start)
    }
}
