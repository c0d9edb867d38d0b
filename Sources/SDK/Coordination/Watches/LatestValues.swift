internal import MartletModel
internal import MartletResilience

/// The current state of a key or an election, followed by its latest state after each change.
///
/// Unlike a ``KeyWatch``, it skips the states that a slow reader has missed, and so survives compaction.
/// It keeps trying while the cluster is unreachable, and throws `CancellationError` when its task is
/// cancelled.
public struct LatestValues<Element: Sendable>: AsyncSequence, Sendable {
    let channel: CoordinationChannel

    /// Reads the state, which is the first key of the result.
    let read: RangeRequest
    let transform: @Sendable (KeyValue?, _ revision: Int64) -> Element

    /// Starts with the current state.
    ///
    /// - Returns: The iterator.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(source: self) }

    /// Receives the states.
    public struct AsyncIterator: AsyncIteratorProtocol {
        let source: LatestValues
        var feed: WatchFeed?
        var readRevision: Int64 = 0

        /// The result of the last read that was delivered.
        var delivered: [KeyValue]?

        /// Waits until the state differs from the one that was last returned.
        ///
        /// - Returns: The state; the sequence never ends by itself.
        /// - Throws: ``MartletError`` if access is denied or the client has shut down.
        public mutating func next() async throws -> Element? {
            let (channel, read) = (source.channel, source.read)
            while true {
                try await waitForChange()
                let response = try await Retry.whileRetryable { try await channel.range(read) }
                readRevision = response.header?.revision ?? 0
                if feed == nil {
                    let request = WatchCreateRequest(
                        key: read.key,
                        rangeEnd: read.rangeEnd,
                        startRevision: readRevision
                    )
                    feed = WatchFeed(channel, request, after: readRevision)
                }
                guard response.kvs != delivered else { continue }
                delivered = response.kvs
                return .some(source.transform(response.kvs.first, readRevision))
            }
        }

        private mutating func waitForChange() async throws {
            while let update = try await feed?.next() {
                switch update {
                case .connected, .disconnected: continue
                case .events(let events):
                    if events.last?.kv?.modRevision ?? 0 > readRevision { return }
                case .compacted: feed = nil
                }
            }
        }
    }
}
