public import MartletController
public import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletRaftCore
internal import MartletStreams

/// The state of one replica on this node.
struct ReplicaSample: Sendable {
    var group: GroupID
    var isLeader = false
    var leader: NodeID?

    /// Known only to the leader.
    var inSyncCount = 0
    var sizeBytes: UInt64 = 0

    /// Zero unless the group is a partition.
    var startOffset: Int64 = 0
    var endOffset: Int64 = 0

    /// Empty unless this node leads the partition.
    var shareGroups: [(id: ByteSlice, counts: ShareGroupSection.Counts)] = []

    /// Zero unless the group is a keyspace.
    var keyCount: UInt64 = 0
    var memoryBytes: UInt64 = 0
    var isImporting = false
}

extension ReplicaSample {
    init(_ replica: Replica, of shard: Shard) {
        self.init(group: replica.id, isLeader: replica.isLeader, leader: replica.leaderNode)
        if isLeader {
            inSyncCount = shard.controlPlane.inSync.votersInSync(replica).count {
                !shard.isDown($0)
            }
        }
        if let partition = shard.partition(group) {
            sizeBytes = UInt64(clamping: shard.recordBytes(of: group))
            startOffset = partition.logStartOffset.number
            endOffset = partition.highWatermark.number
            if isLeader, partition.hasShareGroups {
                shareGroups = ShareGroupSection.counts(in: partition)
            }
        } else if let machine = shard.keyspace(group) {
            sizeBytes = UInt64(clamping: machine.keyspace.byteCount)
            keyCount = UInt64(machine.keyspace.keyCount)
            memoryBytes = UInt64(clamping: machine.memoryByteCount)
            isImporting = machine.isImporting
        }
    }
}

/// What the home shard knows of the cluster.
public struct ClusterSample: Sendable {
    var node: NodeID
    var image = MetadataImage()

    /// The members that this node does not hear from.
    var down: [NodeID] = []

    /// The voters of the control group, and so of the keyspaces that are not placed.
    var controlVoters: [NodeID] = []

    /// The states of the coordinators that this node leads; copying one takes constant time.
    var coordinators: [CoordinatorState] = []

    /// Whether clients must authenticate; also true while the metadata may be too old to tell.
    var isSecured = false
}

extension ClusterSample {
    public init(_ shard: Shard) {
        self.init(node: shard.node, image: shard.metadata ?? MetadataImage())
        let image = image
        down = image.members.map(\.id).filter {
            $0 != shard.node && (shard.isDown($0) || !image.hasStarted($0))
        }
        isSecured =
            image.tenancy.requiresAuthentication
            || shard.keyspace(.defaultKeyspace)?.isGuarded == true
            || !shard.readiness.mayAnswer || !image.hasStarted(shard.node)
            || shard.readiness(of: .defaultKeyspace)?.mayAnswer == false
        controlVoters = shard.members(.control)?.voters ?? []
    }
}

/// The numbers that one shard copies on its thread, so that a worker can do the rest.
public struct ShardSample: Sendable {
    public var page = Exposition()
    public var traffic: [TrafficTable] = []
    public var usage: [TenantID: TenantUsage] = [:]

    /// Nil except on the home shard.
    public var cluster: ClusterSample?

    /// One array per call of ``addReplicas(of:from:)``, so that adding one does not copy the others.
    var replicas: [[ReplicaSample]] = []

    /// The states of the coordinators that this shard leads.
    var coordinators: [CoordinatorState] = []

    public init() {}

    /// Samples a bounded number of replicas, and returns the position to continue from, or nil after the last.
    public mutating func addReplicas(of shard: Shard, from start: Int) -> Int? {
        let table = shard.engine.replicas
        let end = min(table.positionCount, start + ClusterMetricLimits.replicasSampledPerStep)
        replicas.append(
            (min(start, end)..<end).compactMap { position in
                table[position: position].map { ReplicaSample($0, of: shard) }
            }
        )
        guard end == table.positionCount else { return end }
        coordinators = (shard.metadata?.coordinators ?? []).compactMap {
            shard.servingTerm($0.group) == nil ? nil : shard.coordinator($0.group)
        }
        return nil
    }
}
