public import MartletController
public import MartletModel
internal import Synchronization

/// One node's account of the memory that keyspaces take on every node of the cluster (ADR 70).
///
/// A keyspace has the same size on all its replicas, and the metadata gives its nodes and their budgets. A
/// leader can therefore protect a follower that is slow or down. All shards of a node share this object.
/// Only admission depends on it, never replicated state.
public final class KeyMemory: Sendable {
    /// The memory of one keyspace, and who is charged for it.
    public struct Claim: Sendable, Equatable {
        public var bytes: Int
        let tenant: TenantID

        /// Nil if every member holds the keyspace.
        let nodes: [NodeID]?

        /// Whether a service keeps its state in the keyspace.
        public var isSystem = false

        /// The multiple of `bytes` that every node sets aside, since any may load the service's view.
        fileprivate var viewFactor: Int { isSystem ? KeyBudget.viewFactor : 0 }
    }

    /// What this node holds.
    public struct Usage: Sendable {
        public let bytes: Int

        /// The tenant that holds the most, which is the first to be rejected.
        public let largest: (tenant: TenantID, bytes: Int)
        public let rejectionCount: UInt64
    }

    private struct Totals {
        var bytes = 0
        var byTenant: [TenantID: Int] = [:]

        mutating func add(_ count: Int, for tenant: TenantID) {
            bytes += count
            let held = byTenant[tenant, default: 0] + count
            byTenant[tenant] = held == 0 ? nil : held
        }
    }

    private struct State {
        var limits: [(node: NodeID, bytes: Int)]
        var isDivided = false
        var local: [GroupID: Claim] = [:]
        var remote: [GroupID: Claim] = [:]
        var everywhere = Totals()
        var placed: [NodeID: Totals] = [:]
        var rejectionCount: UInt64 = 0

        mutating func count(_ claim: Claim?, times sign: Int) {
            guard let claim else { return }
            let bytes = sign * claim.bytes
            if claim.isSystem { everywhere.add(bytes * claim.viewFactor, for: claim.tenant) }
            guard let nodes = claim.nodes else { return everywhere.add(bytes, for: claim.tenant) }
            for node in nodes { placed[node, default: Totals()].add(bytes, for: claim.tenant) }
        }

        mutating func set(_ claim: Claim?, of group: GroupID) {
            count(local[group] ?? remote.removeValue(forKey: group), times: -1)
            local[group] = claim
            count(claim, times: 1)
        }

        /// The bytes that the claim's tenant may add on the fullest of its nodes.
        func available(to claim: Claim, usesReserve: Bool) -> Int {
            let holder: BudgetHolder = isDivided ? .tenant(claim.tenant) : .soleTenant
            let heldEverywhere = everywhere.byTenant[claim.tenant] ?? 0
            var least = Int.max
            for (node, limit) in limits {
                let copies = claim.viewFactor + (claim.nodes?.contains(node) == false ? 0 : 1)
                guard copies > 0 else { continue }
                let room = holder.available(
                    limit: usesReserve ? limit + limit / 16 : limit,
                    used: everywhere.bytes + (placed[node]?.bytes ?? 0),
                    held: heldEverywhere + (placed[node]?.byTenant[claim.tenant] ?? 0)
                )
                least = min(least, room / copies)
            }
            return least
        }
    }

    /// The budget of this node.
    public let limitBytes: Int
    private let node: NodeID
    private let state: Mutex<State>

    public init(node: NodeID, limitBytes: Int) {
        self.node = node
        self.limitBytes = limitBytes
        state = Mutex(State(limits: [(node, limitBytes)]))
    }

    /// The bytes of views, and of the keyspaces that are placed on this node; it takes constant time.
    public var byteCount: Int {
        state.withLock { $0.everywhere.bytes + ($0.placed[node]?.bytes ?? 0) }
    }

    public var usage: Usage {
        state.withLock { state in
            var totals = Totals()
            for claim in state.local.values {
                totals.add(claim.bytes * (1 + claim.viewFactor), for: claim.tenant)
            }
            for claim in state.remote.values {
                totals.add(claim.bytes * claim.viewFactor, for: claim.tenant)
            }
            let largest = totals.byTenant.max { ($0.value, $0.key) < ($1.value, $1.key) }
            return Usage(
                bytes: totals.bytes,
                largest: (largest?.key ?? .default, largest?.value ?? 0),
                rejectionCount: state.rejectionCount
            )
        }
    }

    /// Records what a local replica holds, whether or not it fits; nil when the replica closes.
    public func set(_ claim: Claim?, of group: GroupID) {
        state.withLock { $0.set(claim, of: group) }
    }

    /// Records `claim`, and adds `needed` bytes if they fit on all its nodes.
    ///
    /// While there is ample room it adds up to `spare` more, so that the next writes need no lock.
    ///
    /// - Returns: The bytes that were added, which are zero if `needed` does not fit.
    public func extend(
        _ claim: Claim,
        of group: GroupID,
        by needed: Int,
        spare: Int = 0,
        usesReserve: Bool = false
    ) -> Int {
        state.withLock { state in
            state.set(claim, of: group)
            let room = state.available(to: claim, usesReserve: usesReserve)
            guard needed <= room else { return 0 }
            var extended = claim
            extended.bytes += needed + min(spare, (room - needed) / 256)
            state.set(extended, of: group)
            return extended.bytes - claim.bytes
        }
    }

    public func noteRejection() { state.withLock { $0.rejectionCount += 1 } }

    /// Takes the other members' budgets, and whether tenants share them, from the metadata.
    public func follow(_ image: MetadataImage) {
        let peers = image.nodes.filter { $0.id != node && image.member($0.id) != nil }
        let limits = peers.compactMap { peer in
            peer.replicaCapacity.map { (peer.id, KeyBudget.limitBytes(replicaCapacity: $0)) }
        }
        setLimits(ofPeers: limits, isDivided: image.tenancy.dividesBudgets)
    }

    func setLimits(ofPeers limits: [(NodeID, Int)], isDivided: Bool) {
        state.withLock {
            $0.limits = [(node, limitBytes)]
            for (peer, bytes) in limits { $0.limits.append((peer, bytes)) }
            $0.isDivided = isDivided
        }
    }

    /// Replaces the sizes that leaders have reported; those of local replicas are ignored.
    public func setReported(_ claims: [GroupID: Claim]) {
        state.withLock { state in
            let (former, local) = (state.remote, state.local)
            let current = claims.filter { local[$0.key] == nil }
            for group in former.keys.sorted() { state.count(former[group], times: -1) }
            for group in current.keys.sorted() { state.count(current[group], times: 1) }
            state.remote = current
        }
    }
}

extension KeyMemory.Claim {
    /// Charges the keyspace's tenant, or `default` if the metadata does not have the keyspace.
    public init(_ bytes: Int, of group: GroupID, in image: MetadataImage) {
        let record = image.keyspace(of: group)
        let name = record?.name ?? KeyspaceName.ofDefault
        self.init(
            bytes: bytes,
            tenant: image.tenancy.owner(of: name)?.id ?? .default,
            nodes: record?.placed?.replicas,
            isSystem: KeyspaceName.isSystem(TenantName.split(name)?.local ?? name)
        )
    }
}
