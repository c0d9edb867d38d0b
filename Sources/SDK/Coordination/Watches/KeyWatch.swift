internal import MartletModel

/// Every change to a key or a range, in revision order, without gaps or duplicates.
///
/// The watch resumes on another node when its own fails, freezes or loses its quorum, and keeps trying
/// while none is reachable. About 4 MiB of events are buffered for a slow reader; later ones are fetched
/// again from the server's history. If they have been compacted by then, iteration throws a
/// ``MartletError`` with the code `compacted`.
///
/// The sequence never ends by itself. It throws `CancellationError` when its task is cancelled.
public struct KeyWatch<Value: Sendable>: AsyncSequence, Sendable {
    let channel: CoordinationChannel
    let request: WatchCreateRequest
    let codec: Codec<Value>

    /// The first revision whose changes are delivered.
    public let startRevision: Int64

    /// Starts at ``startRevision``; the watch is cancelled when the iterator is released.
    ///
    /// - Returns: The iterator.
    public func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(feed: WatchFeed(channel, request, after: startRevision - 1), codec: codec)
    }

    /// Receives the events of a watch.
    public struct AsyncIterator: AsyncIteratorProtocol {
        var feed: WatchFeed
        let codec: Codec<Value>
        var pending: ArraySlice<Event> = []

        /// Waits for the next change.
        ///
        /// - Returns: The change, never nil.
        /// - Throws: ``MartletError`` if the changes are compacted, access is denied or the client has
        ///   shut down.
        public mutating func next() async throws -> WatchEvent<Value>? {
            while true {
                guard let event = pending.popFirst() else {
                    pending = try await feed.nextEvents()[...]
                    continue
                }
                guard let pair = event.kv else { continue }
                return WatchEvent(
                    key: Key(slice: pair.key.compacted, codec),
                    revision: pair.modRevision,
                    current: event.type == .delete ? nil : pair,
                    earlier: event.prevKv,
                    isLastInRevision: pending.first?.kv?.modRevision != pair.modRevision
                )
            }
        }
    }
}
