public import MartletController
public import MartletModel
public import MartletStorage
internal import Synchronization

/// One node's account of the memory that keyspaces take on every node of the cluster (docs/design/budgets.md).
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

        /// What every node sets aside, since any may load the view of a service's keyspace.
        public var viewBytes = 0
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
        /// This node is the first.
        var limits: [(node: NodeID, bytes: Int)]
        var isDivided = false
        var local: [GroupID: Claim] = [:]
        var remote: [GroupID: Claim] = [:]
        var reported: [GroupID: Claim] = [:]
        var everywhere = Totals()
        var placed: [NodeID: Totals] = [:]
        var rejectionCount: UInt64 = 0

        /// Copies that wait for room count for nothing, so that they do not stop writes.
        var blockedMoves: [GroupID: [NodeID]] = [:]
        var blockedMembers: [NodeID] = []

        func nodes(of claim: Claim, _ group: GroupID) -> [NodeID]? {
            guard let blocked = blockedMoves[group] else { return claim.nodes }
            return claim.nodes?.filter { !blocked.contains($0) }
        }

        mutating func count(_ claim: Claim?, of group: GroupID, times sign: Int) {
            guard let claim else { return }
            let bytes = sign * claim.bytes
            if claim.viewBytes > 0 { everywhere.add(sign * claim.viewBytes, for: claim.tenant) }
            guard let nodes = nodes(of: claim, group) else {
                return everywhere.add(bytes, for: claim.tenant)
            }
            for node in nodes { placed[node, default: Totals()].add(bytes, for: claim.tenant) }
        }

        mutating func set(_ claim: Claim?, of group: GroupID) {
            count(local[group] ?? remote.removeValue(forKey: group), of: group, times: -1)
            local[group] = claim
            count(claim, of: group, times: 1)
        }

        var usedSixteenths: Int {
            var most = 0
            for (node, limit) in limits where !blockedMembers.contains(node) {
                let used = everywhere.bytes + (placed[node]?.bytes ?? 0)
                most = max(most, used / max(1, limit / 16))
            }
            return most
        }

        /// The most that the claim's tenant holds on one of its nodes.
        func held(by claim: Claim, of group: GroupID) -> Int {
            let holders = nodes(of: claim, group) ?? limits.map(\.node)
            return (everywhere.byTenant[claim.tenant] ?? 0)
                + (holders.compactMap { placed[$0]?.byTenant[claim.tenant] }.max() ?? 0)
        }

        /// The bytes of keys that the claim may add on the fullest of its nodes, besides `viewBytes` on all.
        func available(to claim: Claim, of group: GroupID, viewBytes: Int, usesReserve: Bool) -> Int
        {
            let holder: BudgetHolder = isDivided ? .tenant(claim.tenant) : .soleTenant
            let heldEverywhere = everywhere.byTenant[claim.tenant] ?? 0
            let holders = nodes(of: claim, group)
            var least = Int.max
            for (node, limit) in limits {
                let isJoined = !blockedMembers.contains(node)
                let hasKeys = holders?.contains(node) ?? isJoined
                guard hasKeys || viewBytes > 0 && isJoined else { continue }
                let room = holder.available(
                    limit: usesReserve ? KeyBudget.addingReserve(to: limit) : limit,
                    used: everywhere.bytes + (placed[node]?.bytes ?? 0),
                    held: heldEverywhere + (placed[node]?.byTenant[claim.tenant] ?? 0)
                )
                if hasKeys || room < viewBytes { least = min(least, room - viewBytes) }
            }
            return least
        }
    }

    /// The budget of this node while other state leaves its pool free.
    public let bytesMax: Int
    private let charge: PoolCharge

    /// The large writes in this node's logs that are not applied yet.
    private let pending = Mutex(BudgetTally(limit: 0))
    private let pendingCharge: PoolCharge
    private let node: NodeID
    private let state: Mutex<State>
    private let sixteenths = Atomic(0)

    public init(node: NodeID, limitBytes: Int, pools: MemoryPools = MemoryPools()) {
        self.node = node
        bytesMax = limitBytes
        state = Mutex(State(limits: [(node, limitBytes)]))
        charge = PoolCharge(to: pools.state)
        pendingCharge = PoolCharge(to: pools.unflushed)
    }

    /// The budget of this node.
    public var limitBytes: Int { charge.pool.limit(upTo: bytesMax, held: charge.byteCount) }

    /// The budget for large writes that are not applied yet: up to 1/16 of the node's memory.
    public var pendingLimitBytes: Int {
        pendingCharge.pool.limit(upTo: bytesMax / 6, held: pendingCharge.byteCount)
    }

    /// How many sixteenths of its budget the fullest node has used; it takes no lock.
    public var usedSixteenths: Int { sixteenths.load(ordering: .relaxed) }

    public var usage: Usage {
        state.withLock { state in
            var totals = Totals()
            for claim in state.local.values {
                totals.add(claim.bytes + claim.viewBytes, for: claim.tenant)
            }
            for claim in state.remote.values {
                totals.add(claim.viewBytes, for: claim.tenant)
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
        update { $0.set(claim, of: group) }
    }

    /// Records `claim`, and adds `needed` bytes of keys and `viewBytes` if they fit on all nodes, `leaving` some.
    ///
    /// While there is ample room it adds up to `spare` more, so that the next writes need no lock.
    ///
    /// - Returns: The bytes of keys that were added, which are zero if `needed` does not fit.
    public func extend(
        _ claim: Claim,
        of group: GroupID,
        by needed: Int,
        viewBytes: Int = 0,
        spare: Int = 0,
        usesReserve: Bool = false,
        leaving: Int = 0
    ) -> Int {
        update { state in
            state.set(claim, of: group)
            let room = state.available(
                to: claim,
                of: group,
                viewBytes: viewBytes,
                usesReserve: usesReserve
            )
            guard needed + leaving <= room else { return 0 }
            var extended = claim
            extended.viewBytes += viewBytes
            extended.bytes += needed + min(spare, (room - needed) / 256)
            state.set(extended, of: group)
            return extended.bytes - claim.bytes
        }
    }

    /// Whether the keyspace's tenant has room for less than 1/16 more than it holds, on one of its nodes.
    public func isNearlyFull(for group: GroupID) -> Bool {
        update { state in
            guard let claim = state.local[group] ?? state.remote[group] else { return false }
            return state.available(to: claim, of: group, viewBytes: 0, usesReserve: false)
                < state.held(by: claim, of: group) / 16
        }
    }

    public var pendingUsage: BudgetTally {
        var usage = pending.withLock { $0 }
        usage.limit = pendingLimitBytes
        return usage
    }

    /// Whether the holder may add a large write, of any size, to a log.
    public func admitsPending(of holder: BudgetHolder) -> Bool {
        pending.withLock {
            $0.limit = pendingLimitBytes
            return $0.available(to: holder) > 0
        }
    }

    /// Counts large writes that are not applied yet, or releases them if `bytes` is negative.
    public func addPending(_ bytes: Int, for holder: BudgetHolder) {
        pending.withLock {
            $0.add(bytes, for: holder)
            pendingCharge.set($0.used)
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
        update {
            $0.limits = [(node, limitBytes)]
            for (peer, bytes) in limits { $0.limits.append((peer, bytes)) }
            $0.isDivided = isDivided
        }
    }

    /// Every member's room according to the claims; it takes time in proportion to the keyspaces.
    public func budget(in image: MetadataImage) -> KeyBudget {
        let (local, reported) = state.withLock { ($0.local, $0.reported) }
        // A replica that is arriving here is still empty.
        let claims = local.merging(reported) { $0.bytes < $1.bytes ? $1 : $0 }
        return KeyBudget(
            image,
            sizes: claims.mapValues(\.bytes),
            viewBytes: claims.values.reduce(0) { $0 + $1.viewBytes }
        )
    }

    /// The moves that wait for room, and the new members that cannot take what every member holds.
    public var blocked: (moves: [GroupID: [NodeID]], members: [NodeID]) {
        state.withLock { ($0.blockedMoves, $0.blockedMembers) }
    }

    public func setBlocked(moves: [GroupID: [NodeID]], members: [NodeID]) {
        update { state in
            state.blockedMembers = members
            for group in Set(moves.keys).union(state.blockedMoves.keys).sorted() {
                let claim = state.local[group] ?? state.remote[group]
                state.count(claim, of: group, times: -1)
                state.blockedMoves[group] = moves[group]
                state.count(claim, of: group, times: 1)
            }
        }
    }

    /// Replaces the sizes that leaders have reported; admission ignores those of local replicas.
    public func setReported(_ claims: [GroupID: Claim]) {
        update { state in
            let (former, local) = (state.remote, state.local)
            let current = claims.filter { local[$0.key] == nil }
            for group in former.keys.sorted() { state.count(former[group], of: group, times: -1) }
            for group in current.keys.sorted() { state.count(current[group], of: group, times: 1) }
            (state.remote, state.reported) = (current, claims)
        }
    }

    private func update<Value: Sendable>(_ body: (inout State) -> Value) -> Value {
        state.withLock { state in
            state.limits[0].bytes = limitBytes
            defer {
                sixteenths.store(state.usedSixteenths, ordering: .relaxed)
                let everywhere = state.blockedMembers.contains(node) ? 0 : state.everywhere.bytes
                charge.set(everywhere + (state.placed[node]?.bytes ?? 0))
            }
            return body(&state)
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
            tenant: image.payer(of: name),
            nodes: record?.placed?.replicas
        )
    }
}
