internal import MartletController
public import MartletModel
internal import MartletPeerWire
internal import MartletRaftCore
internal import MartletStorage

/// A state machine that knows its size at any time, not only that of its last snapshot.
public protocol SizedStateMachine: AnyObject {
    var dataByteCount: Int { get }

    /// The part of the data that stays in memory; nil if all of it does.
    var indexByteCount: Int? { get }

    /// The memory that any node may spend on a decoded view of the data.
    var viewByteCount: Int { get }
}

/// Tells every node's home shard the sizes of all groups and the progress of their moves.
///
/// Reports are advisory and expire unless they are repeated.
public final class LoadTracker {
    private static let lifetimeTicks =
        ControlPlaneLimits.ticksBetweenSizeReports * ControlPlaneLimits.reportsMissedMax

    private let engine: ReplicationEngine
    private let cluster: ClusterState
    private let output: any ControlPlaneOutput
    private var loads: [GroupID: (load: GroupLoad, at: Tick)] = [:]

    /// When each node's current series of reports began, and its latest report.
    private var reporters: [NodeID: (since: Tick, at: Tick)] = [:]

    /// The version of the metadata at the last visit to all replicas, unless that found a moving one.
    private var versionWithoutMoves: UInt64?

    init(_ engine: ReplicationEngine, cluster: ClusterState, output: any ControlPlaneOutput) {
        self.engine = engine
        self.cluster = cluster
        self.output = output
    }

    /// Nil for a small group that is not moving, and for one whose leader has not reported.
    public subscript(group: GroupID) -> GroupLoad? { loads[group]?.load }

    /// The last reported size of each group that is not small, is in the trash, or counts towards a storage quota.
    public var reportedSizes: [GroupID: Int] { loads.mapValues(\.load.bytes) }

    public var reported: [GroupID: GroupLoad] { loads.mapValues(\.load) }

    public var viewBytes: Int {
        let views = loads.filter { $0.value.load.viewBytes > 0 }.sorted { $0.key < $1.key }
        return views.reduce(0) { $0 + $1.value.load.viewBytes }
    }

    /// The groups' sizes, or none unless all of `nodes` have been reporting for a whole interval.
    func sizes(reportedBy nodes: [NodeID]) -> [GroupID: Int] {
        let isComplete = nodes.allSatisfy { node in
            reporters[node].map { $0.at >= $0.since + ControlPlaneLimits.ticksBetweenSizeReports }
                ?? false
        }
        return isComplete ? loads.mapValues(\.load.bytes) : [:]
    }

    func receive(_ report: LoadReport, from node: NodeID) {
        let (tick, image) = (engine.context.tick, cluster.image)
        reporters[node] = (reporters[node]?.since ?? tick, tick)
        for (group, load) in report.loads where image.hasGiven(group) {
            loads[group] = (load, tick)
        }
    }

    func tick() {
        let tick = engine.context.tick
        guard tick.number % UInt64(ControlPlaneLimits.ticksBetweenStatusNotes) == 0,
            cluster.image.isPlacementEnabled
        else { return }
        let isFull = tick.number % UInt64(ControlPlaneLimits.ticksBetweenSizeReports) == 0
        if isFull {
            loads = loads.filter { tick <= $0.value.at + Self.lifetimeTicks }
            reporters = reporters.filter { tick <= $0.value.at + Self.lifetimeTicks }
        }
        guard isFull || versionWithoutMoves != cluster.version else { return }
        versionWithoutMoves = cluster.version
        let image = cluster.image
        let hasQuotas = isFull && image.tenancy.tenants.contains { $0.quotas[.storageBytes] != nil }
        var report = LoadReport()
        for replica in engine.replicas {
            let isMoving = replica.placement.move != nil
            if isMoving { versionWithoutMoves = nil }
            guard replica.isLeader, isMoving || isFull else { continue }
            let bytes = Self.bytes(of: replica)
            let sized = replica.machine as? any SizedStateMachine
            let view = sized?.viewByteCount ?? 0
            // Many small groups add up, but only a quota or the trash justifies the cost of reporting them all.
            guard
                isMoving || bytes + view >= ControlPlaneLimits.reportedBytesMin
                    || !image.trash.items.isEmpty && image.isInTrash(replica.id)
                    || hasQuotas && bytes > 0
                        && image.storageOwner(of: replica.id)?.quotas[.storageBytes] != nil
            else { continue }
            let percent = isMoving ? Self.copiedPercent(of: replica, bytes: bytes) : nil
            report.loads[replica.id] = GroupLoad(bytes: bytes, copiedPercent: percent)
            report.loads[replica.id]?.viewBytes = view
            report.loads[replica.id]?.indexBytes = sized?.indexByteCount
        }
        guard !report.loads.isEmpty || isFull && cluster.isHome else { return }
        let note = report.encoded
        for peer in cluster.peers { engine.peers.send(.note(note), to: peer) }
        guard cluster.isHome else { return output.send(.loads(report), to: .home) }
        receive(report, from: engine.context.node)
    }

    private static func bytes(of replica: Replica) -> Int {
        guard let machine = replica.machine as? any BulkStateMachine else {
            return (replica.machine as? any SizedStateMachine)?.dataByteCount
                ?? replica.snapshots.lastBytes + replica.snapshots.bytesSince
        }
        return machine.storedByteCount + machine.unflushedByteCount
    }

    private static func copiedPercent(of replica: Replica, bytes: Int) -> Int {
        let raft = replica.raft
        let arriving = (replica.placement.replicas ?? []).map { ReplicaID($0.number) }
            .filter { !raft.configuration.voters.contains($0) }
        let shares = arriving.map { target -> UInt64 in
            if let sent = replica.snapshots.sentBytes(to: target) {
                return min(99, sent * 100 / UInt64(max(1, bytes)))
            }
            return (raft.heldIndex(of: target) ?? .zero).number * 100
                / max(1, raft.lastIndex.number)
        }
        return Int(min(100, shares.min() ?? 100))
    }
}
