public import MartletController
public import MartletModel
internal import MartletRaftCore
public import MartletStorage
public import MartletStreams

/// How current a replica's data is.
public enum ReplicaFreshness: Sendable, Equatable {
    /// The replica leads, and has applied all that was committed before its term.
    case serves(Term)

    /// The replica follows or was just elected. It may lack what others have served, until a `read` completes.
    case mayLag(Term)

    public var term: Term {
        switch self {
        case .serves(let term), .mayLag(let term): term
        }
    }
}

/// A group's latest configuration in this replica's log.
public struct GroupMembers: Sendable, Equatable {
    public var voters: [NodeID]

    /// The former voters, during a joint configuration.
    public var outgoingVoters: [NodeID]
    public var learners: [NodeID]

    /// Whether the configuration is committed and not joint.
    public var isSettled: Bool
}

// This shard's replicas, by group ID.
extension Shard {
    public var groupIDs: [GroupID] { engine.replicas.map(\.id) }
    public var groupCount: Int { engine.replicas.count }

    /// The groups that are not quiescent.
    public var awakeGroupCount: Int { engine.replicas.awakeCount }

    public var haltedGroupCount: Int { engine.replicas.count(where: engine.repair.isHalted) }

    /// The groups whose log, snapshot or records are damaged and not repaired yet.
    public var damagedGroupCount: Int { engine.replicas.count(where: \.needsRepair) }

    /// Whether writes are refused until the disk has space again.
    public var isStorageFull: Bool { engine.journal.isFull }

    public func status(_ group: GroupID) -> GroupStatus? { engine.replicas[group]?.status }

    public func openProposalCount(_ group: GroupID) -> Int {
        engine.replicas[group]?.openProposalCount ?? 0
    }

    public func isReceivingSnapshot(_ group: GroupID) -> Bool {
        engine.replicas[group]?.snapshots.isReceiving ?? false
    }

    /// Whether the replica is damaged and has no leader to repair it.
    public func isHalted(_ group: GroupID) -> Bool {
        engine.replicas[group].map(engine.repair.isHalted) ?? false
    }

    /// This node's estimate of the group time, by which leases and sessions expire.
    public func groupTime(_ group: GroupID) -> GroupTime {
        engine.replicas[group]?.groupTime(at: engine.context.now) ?? .zero
    }

    /// The term in which this node leads the group and has applied all earlier terms' entries; otherwise nil.
    ///
    /// A leader that was just elected may not have applied all that its predecessor acknowledged.
    public func servingTerm(_ group: GroupID) -> Term? {
        guard let replica = engine.replicas[group], replica.isLeader else { return nil }
        return replica.appliedTerm == replica.raft.term ? replica.raft.term : nil
    }

    /// How the replica can be read; nil if the client must go to the leader.
    public func status(of group: GroupID, mayFollow: Bool) -> ReplicaFreshness? {
        if let term = servingTerm(group) { return .serves(term) }
        guard let status = status(group), status.leader != nil, !status.isDamaged,
            status.isLeader || mayFollow
        else { return nil }
        return .mayLag(status.term)
    }

    public func members(_ group: GroupID) -> GroupMembers? {
        guard let raft = engine.replicas[group]?.raft else { return nil }
        return GroupMembers(
            voters: raft.configuration.voters.map { NodeID($0.number) },
            outgoingVoters: raft.configuration.outgoingVoters.map { NodeID($0.number) },
            learners: raft.configuration.learners.map { NodeID($0.number) },
            isSettled: raft.isSettled
        )
    }

    /// The index up to which a node has synced the group's log, as far as this replica knows.
    public func heldIndex(of group: GroupID, on node: NodeID) -> LogIndex? {
        engine.replicas[group]?.raft.heldIndex(of: ReplicaID(node.number))
    }

    /// Whether a node is responsive and has nearly all of the log; false unless this node leads.
    public func isCaughtUp(_ node: NodeID, with group: GroupID) -> Bool {
        engine.replicas[group]?.raft.isCaughtUp(ReplicaID(node.number)) ?? false
    }

    /// How long a stopping node should keep calling `resignForShutdown`.
    public var handoverTicks: Int { engine.transfers.shutdownTicks }

    /// Starts transfers of all groups led here, and returns whether any is in progress.
    public func transferAllLeaderships() -> Bool {
        engine.transfers.transferAll(reason: .requested)
    }

    /// Like `transferAllLeaderships`, and declines leadership from now on.
    public func resignForShutdown() -> Bool { engine.eligibility.resignForShutdown() }
}

// Shortcuts to the control plane, whose components document them.
extension Shard {
    public var peers: [NodeID] { controlPlane.cluster.peers }
    public var removedNodes: [NodeID] { controlPlane.cluster.removedNodes }
    public var watermark: DiskWatermark { controlPlane.disks.watermark }
    public var isJournalConfirmed: Bool { controlPlane.disks.isConfirmed }
    public var downMembers: [NodeID] { controlPlane.monitor.downMembers }
    public var reachesMajority: Bool { controlPlane.monitor.reachesMajority }

    /// On the home shard, what `PlacementPlanner` needs besides the metadata.
    public var observations: ClusterObservations {
        var observations = livenessObservations
        observations.groupSizes = controlPlane.observations.groupSizes
        observations.memorySizes = controlPlane.loads.reported.mapValues(\.memoryBytes)
        observations.viewBytes = controlPlane.loads.viewBytes
        return observations
    }

    /// `observations` without the groups' sizes, which take time to copy.
    public var livenessObservations: ClusterObservations {
        var observations = controlPlane.monitor.observations
        if diskPressure != .normal { observations.full.append(node) }
        return observations
    }

    public func refuses(_ node: NodeID) -> Bool { removedNodes.contains(node) }

    public func isDown(_ peer: NodeID) -> Bool { controlPlane.monitor.isDown(peer) }

    public func observedWatermark(of node: NodeID, shard: ShardID = .home) -> DiskWatermark? {
        controlPlane.disks.witnessedWatermark(of: node, shard: shard)
    }

    public func leader(of group: GroupID) -> (node: NodeID, term: Term)? {
        controlPlane.leaders.leader(of: group)
    }

    /// `leader(of:)` on behalf of a client: if the group waits for its turn to elect one, it goes first.
    public func seekLeader(of group: GroupID) -> (node: NodeID, term: Term)? {
        requestLeader(of: group)
        return leader(of: group)
    }

    public func requestLeader(of group: GroupID) { controlPlane.leaderRequests.request(group) }

    public func requestLeaders(of groups: [GroupID]) { controlPlane.leaderRequests.request(groups) }

    public func lastTerm(of group: GroupID) -> Term { controlPlane.leaders.lastTerm(of: group) }

    public func inSyncReplicas(of record: ReplicatedGroup) -> [NodeID] {
        controlPlane.inSync.inSyncReplicas(of: record)
    }

    public func groupsWithout(voteOf member: NodeID) -> Int {
        controlPlane.census.groupsWithout(voteOf: member)
    }

    public func groupsWith(voteOf member: NodeID) -> Int {
        controlPlane.census.groupsWith(voteOf: member)
    }
}

// Shortcuts to the partition service, which documents them.
extension Shard {
    public var recordBytes: Int {
        partitions.resources.recordBytes + partitions.resources.cachedRecordBytes
    }
    public var isRecordMemoryShort: Bool { partitions.memory.isShort }
    public var isRecordMemoryFull: Bool { partitions.memory.isFull }
    public var diskPressure: DiskPressure { partitions.resources.diskPressure }

    public var diskHeadroom: Int { partitions.resources.diskHeadroom }

    /// The bytes that a node must free to end its disk pressure; zero if that is not known.
    public func diskShortage(of member: NodeID) -> Int {
        member == node
            ? partitions.resources.diskShortage : controlPlane.monitor.diskShortage(of: member)
    }
    public var needsDiskMeasurement: Bool { partitions.diskSpace.needsMeasurement }

    public func partition(_ group: GroupID) -> Partition? { partitions[group] }

    public func recordBytes(of group: GroupID) -> Int { partitions.recordBytes(of: group) }

    public func beginDiskMeasurement() { partitions.diskSpace.beginMeasurement() }

    public func finishDiskMeasurement(availableBytes: Int) {
        partitions.diskSpace.finishMeasurement(availableBytes: availableBytes)
    }

    public func nodeLackingDiskSpace(for group: GroupID) -> NodeID? {
        partitions.diskSpace.nodeLackingSpace(for: group)
    }

    public func awaitReplication(of group: GroupID, on count: Int, for waiter: Waiter) {
        partitions.awaitReplication(of: group, on: count, for: waiter)
    }

    public func read(_ query: RecordQuery, of group: GroupID, for waiter: Waiter) {
        partitions.read(query, of: group, for: waiter)
    }

    public func completed(_ outcome: RecordReadOutcome) { partitions.completed(outcome) }

    public func refused(_ read: RecordRead) { partitions.refused(read) }

    public func setRollPolicy(_ policy: RollPolicy, of group: GroupID) {
        partitions.setRollPolicy(policy, of: group)
    }

    public func maintainRecords(of group: GroupID, now: Int64) {
        partitions.maintainRecords(of: group, now: now)
    }

    public func retention(of group: GroupID, _ rules: RetentionRules) -> RetentionDecision {
        partitions.retention(of: group, rules)
    }

    public func scanForRetention(_ group: GroupID) { partitions.scanForRetention(group) }

    public func isScanningForRetention(_ group: GroupID) -> Bool {
        partitions.isScanningForRetention(group)
    }

    public func compactionEnd(of group: GroupID, _ rules: CompactionRules, now: Int64) -> Offset? {
        partitions.compactionEnd(of: group, rules, now: now)
    }
}
