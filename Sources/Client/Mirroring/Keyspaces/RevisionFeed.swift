internal import MartletBytes
internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletKeyspaceModel
internal import Synchronization

/// Watches a source keyspace, and buffers its revisions while earlier ones are written.
final class RevisionFeed: Sendable {
    /// The source has compacted a revision that is not copied.
    struct Compacted: Error {}

    private struct BufferFull: Error {}

    private struct State {
        var revisions: ArraySlice<SourceRevision> = []
        var byteCount = 0

        /// The last revision that was buffered.
        var received: Int64

        /// The source's latest known revision.
        var latest: Int64
    }

    /// Yields when revisions have arrived.
    let arrivals: AsyncStream<Void>

    private let continuation: AsyncStream<Void>.Continuation
    private let state: Mutex<State>

    init(after revision: Int64) {
        state = Mutex(State(received: revision, latest: revision))
        (arrivals, continuation) = AsyncStream.makeStream(
            of: Void.self,
            bufferingPolicy: .bufferingNewest(1)
        )
    }

    var latest: Int64 { state.withLock { $0.latest } }

    func observe(latest: Int64) { state.withLock { $0.latest = max($0.latest, latest) } }

    /// Returns only by throwing.
    func watch(_ source: EtcdClient) async throws {
        while true {
            // From a revision that is known: some etcd releases omit the deletions of the compacted one.
            let create = WatchCreateRequest(
                key: .zeroKey,
                rangeEnd: .zeroKey,
                startRevision: state.withLock { $0.received }
            )
            do {
                try await source.stream(.watch, WatchRequest(requestUnion: .createRequest(create)))
                {
                    (response: WatchResponse) in
                    try self.receive(response)
                }
                throw ClientError.connectionLost
            } catch {
                guard error is BufferFull else { throw error }
            }
            while state.withLock({ $0.byteCount }) > Limits.watchedBytesMax / 2 {
                try await Task.sleep(for: .milliseconds(20))
            }
        }
    }

    /// Takes whole revisions that fit into one transaction, and at least one if there is any.
    func take() -> ArraySlice<SourceRevision> {
        state.withLock { state in
            var (count, bytes, operations) = (0, 0, 0)
            for revision in state.revisions {
                operations += revision.operationCount
                let size = revision.byteCount
                guard
                    count == 0
                        || bytes + size <= Limits.txnBytesWanted
                            && operations <= Limits.operationsPerTxn
                else { break }
                count += 1
                bytes += size
            }
            let taken = Array(state.revisions.prefix(count))
            state.revisions = Array(state.revisions.dropFirst(count))[...]
            state.byteCount -= bytes
            return taken[...]
        }
    }

    /// A response holds whole revisions, because the watch does not allow fragments.
    func receive(_ response: WatchResponse) throws {
        guard response.compactRevision <= 0 else { throw Compacted() }
        guard !response.canceled else {
            throw ClientError.unreachable(
                "the source cancelled the watch: \(response.cancelReason)"
            )
        }
        let received = state.withLock { $0.received }
        var revisions: [SourceRevision] = []
        for event in response.events {
            guard let pair = event.kv, pair.modRevision > received, pair.modRevision.isPosition
            else { continue }
            if revisions.last?.number != pair.modRevision {
                revisions.append(SourceRevision(number: pair.modRevision))
            }
            guard !pair.key.isMirrorKey else { continue }
            let isPut = event.type == .put
            revisions[revisions.count - 1].changes.append(
                KeyChange(
                    key: pair.key,
                    value: isPut ? pair.value : nil,
                    lease: isPut ? pair.lease : 0
                )
            )
        }
        guard let last = revisions.last else { return }
        let isFull = state.withLock { state in
            state.revisions += revisions
            state.byteCount += revisions.reduce(0) { $0 + $1.byteCount }
            state.received = last.number
            state.latest = max(state.latest, last.number)
            return state.byteCount > Limits.watchedBytesMax
        }
        continuation.yield()
        if isFull { throw BufferFull() }
    }
}
