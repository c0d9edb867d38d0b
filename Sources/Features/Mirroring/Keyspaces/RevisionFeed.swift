internal import MartletClientCore
internal import MartletModel
internal import Synchronization

/// Watches a source keyspace, and buffers its revisions while earlier ones are written.
final class RevisionFeed: Sendable {
    /// The source has compacted a revision that is not copied.
    struct Compacted: Error {}

    private struct State {
        var revisions: ArraySlice<SourceRevision> = []
        var byteCount = 0

        /// The source's latest known revision.
        var latest: Int64

        /// The last revision that has been buffered.
        var received: Int64
    }

    /// Yields when revisions have arrived, and on `wake()`.
    let arrivals: AsyncStream<Void>

    private let continuation: AsyncStream<Void>.Continuation
    private let start: Int64
    private let keepsRevisions: Bool
    private let state: Mutex<State>

    /// Unless it `keepsRevisions`, the keys of an earlier mirror into the source are left out.
    init(after revision: Int64, keepsRevisions: Bool = false) {
        self.keepsRevisions = keepsRevisions
        start = revision
        state = Mutex(State(latest: revision, received: revision))
        (arrivals, continuation) = AsyncStream.makeStream(
            of: Void.self,
            bufferingPolicy: .bufferingNewest(1)
        )
    }

    var latest: Int64 { state.withLock { $0.latest } }

    func observe(latest: Int64) { state.withLock { $0.latest = max($0.latest, latest) } }

    func wake() { continuation.yield() }

    /// Buffers revisions until something fails.
    ///
    /// It does not fail over, because the caller must first verify that another node has the same history.
    func watch(_ source: any KeyspaceAPI, isEtcd: Bool) async throws {
        // From a revision that is known: some etcd releases omit the deletions of the compacted one.
        let request = WatchCreateRequest(key: .zeroKey, rangeEnd: .zeroKey, startRevision: start)
        var watch = EtcdWatch(request, after: start, idleInterval: .milliseconds(500))
        while true {
            switch try await watch.next(on: source) {
            case .created: continue
            case .idle:
                // Only progress notifications reveal a revision without events, which etcd never has.
                guard !isEtcd else { continue }
                if watch.revision.isPosition, watch.revision > state.withLock({ $0.received }) {
                    buffer([SourceRevision(number: watch.revision)])
                }
                if latest > watch.revision { watch.requestProgress() }
            case .compacted: throw Compacted()
            case .events(let events): receive(events)
            }
            while state.withLock({ $0.byteCount }) > MirrorLimits.watchedBytesMax {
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
                        || bytes + size <= MirrorLimits.txnBytesWanted
                            && operations <= MirrorLimits.operationsPerTxn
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

    /// Buffers the events of whole revisions.
    func receive(_ events: [Event]) {
        var revisions: [SourceRevision] = []
        for event in events {
            guard let pair = event.kv, pair.modRevision.isPosition else { continue }
            if revisions.last?.number != pair.modRevision {
                revisions.append(SourceRevision(number: pair.modRevision))
            }
            guard keepsRevisions || !pair.key.isMirrorKey else { continue }
            let isPut = event.type == .put
            revisions[revisions.count - 1].changes.append(
                KeyChange(
                    key: pair.key,
                    value: isPut ? pair.value : nil,
                    lease: isPut ? pair.lease : 0,
                    createRevision: pair.createRevision,
                    version: pair.version
                )
            )
        }
        buffer(revisions)
    }

    private func buffer(_ revisions: [SourceRevision]) {
        guard let last = revisions.last else { return }
        state.withLock { state in
            state.revisions += revisions
            state.byteCount += revisions.reduce(0) { $0 + $1.byteCount }
            (state.latest, state.received) = (max(state.latest, last.number), last.number)
        }
        continuation.yield()
    }
}
