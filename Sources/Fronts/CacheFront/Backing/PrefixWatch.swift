internal import MartletBytes
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletKeyspaceModel
internal import MartletModel

/// A watch on a backed prefix, which vouches for the cached values while it keeps up with the keyspace.
struct PrefixWatch {
    /// How often the watch is compared with the keyspace, and how long that vouches for cached values.
    private static let probeNanoseconds: UInt64 = 500_000_000
    private static let coherentNanoseconds: UInt64 = 3_000_000_000

    private let backing: Backing
    private let node: CacheNode
    private let calls: KeyspaceCalls
    private var watch: EtcdWatch
    private var lastProbe: (at: Instant, revision: Int64)

    init(_ backing: Backing, on node: CacheNode, _ calls: KeyspaceCalls) {
        (self.backing, self.node, self.calls) = (backing, node, calls)
        let request = WatchCreateRequest(
            key: backing.prefix,
            rangeEnd: KeyspaceCalls.end(of: backing.prefix)
        )
        watch = EtcdWatch(request, idleInterval: .nanoseconds(Self.probeNanoseconds / 2))
        lastProbe = (node.now().instant, 0)
    }

    mutating func next() async throws -> EtcdWatch.Update { try await watch.next(on: calls.client) }

    /// Call it once the events have been applied; it returns false if the watch must be opened again.
    ///
    /// A replica that is cut off keeps a watch open without sending anything.
    mutating func probe() async throws -> Bool {
        if watch.revision >= lastProbe.revision {
            backing.setCoherent(until: lastProbe.at + Self.coherentNanoseconds)
            let now = node.now().instant
            guard now >= lastProbe.at + Self.probeNanoseconds else { return true }
            lastProbe = (now, try await calls.currentRevision())
            let identity = await KeyspaceCalls.identity(in: backing.tenant, on: backing.local)
            guard identity == calls.identity, lastProbe.revision >= watch.revision else {
                return false
            }
        }
        if watch.revision < lastProbe.revision { watch.requestProgress() }
        return true
    }
}
