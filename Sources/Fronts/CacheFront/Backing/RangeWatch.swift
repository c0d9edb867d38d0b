internal import MartletCacheStore
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletModel

/// A watch on a backed range, which vouches for the cached copies while it keeps up with the keyspace.
struct RangeWatch: Sendable {
    struct Change: Sendable {
        let key: ByteSlice
        let revision: Int64
        let isDeletion: Bool

        fileprivate init?(_ event: Event) {
            guard let kv = event.kv else { return nil }
            (key, revision, isDeletion) = (kv.key.compacted, kv.modRevision, event.type == .delete)
        }
    }

    struct Update: Sendable {
        enum Content {
            case changes([Change])

            /// The earlier updates have all changes from before this time, and up to this revision.
            case current(asOf: Instant, revision: Int64)

            /// Changes may be missed from now on.
            case closed
        }

        let watch: Int
        let content: Content
    }

    /// How often the watch is compared with the keyspace.
    private static let probeNanoseconds: UInt64 = 500_000_000
    private static let catchUpMilliseconds = 3_000

    let number: Int
    let range: BackedRange
    let backing: Backing

    /// Posts the changes after `revision`, until the tenure ends.
    func run(after revision: Int64, in tenure: UInt64) async {
        try? await follow(after: revision, in: tenure)
        post(.closed)
    }

    /// Reads the changes of `keys` in `revisions` from the history, and perhaps later ones; nil if it is compacted.
    static func changes(
        of keys: ClosedRange<ByteSlice>,
        in revisions: ClosedRange<Int64>,
        on client: any KeyspaceAPI
    ) async throws(ClientError) -> [Change]? {
        var request = WatchCreateRequest(
            key: keys.lowerBound,
            rangeEnd: ByteSlice(keys.upperBound.array + [0])
        )
        request.startRevision = revisions.lowerBound
        var (watch, changes) = (EtcdWatch(request, idleInterval: .milliseconds(1)), [Change]())
        var waits = 0
        while watch.revision < revisions.upperBound {
            guard waits < catchUpMilliseconds else { throw .timedOut }
            switch try await watch.next(on: client) {
            case .events(let events): changes += events.compactMap(Change.init)
            case .created, .idle: waits += 1
            case .compacted: return nil
            }
            watch.requestProgress()
        }
        return changes
    }

    private func post(_ content: Update.Content) {
        backing.post { $0.updates.append(Update(watch: number, content: content)) }
    }

    private func follow(after revision: Int64, in tenure: UInt64) async throws {
        let (calls, node) = (try await KeyspaceCalls(range.keyspace, of: backing), backing.node)
        var request = WatchCreateRequest(
            key: range.keys.lowerBound,
            rangeEnd: range.keys.upperBound
        )
        request.startRevision = revision + 1
        var watch = EtcdWatch(request, idleInterval: .nanoseconds(Self.probeNanoseconds / 2))
        var probe = (at: node.now().instant, revision: revision, isReached: true)
        while node.state.read({ $0.leases.ownership.owner(of: backing.tenant)?.since }) == tenure {
            switch try await watch.next(on: calls.client) {
            case .events(let events): post(.changes(events.compactMap(Change.init)))
            case .created, .idle: break
            case .compacted: return
            }
            // A replica that is cut off keeps a watch open without sending anything.
            if case let now = node.now().instant, probe.isReached,
                now >= probe.at + Self.probeNanoseconds
            {
                probe = (now, try await calls.currentRevision(), false)
                let identity = await KeyspaceCalls.identity(in: backing.tenant, on: backing.local)
                guard identity == calls.identity, probe.revision >= watch.revision else { return }
            }
            if watch.revision < probe.revision {
                guard node.now().instant < probe.at + Coherence.lagNanoseconds else { return }
                watch.requestProgress()
            } else if !exchange(&probe.isReached, with: true) {
                post(.current(asOf: probe.at, revision: probe.revision))
            }
        }
    }
}
