public import MartletModel

/// What a node has observed of its cluster, beyond the metadata.
public struct ClusterObservations: Sendable, Equatable {
    /// Members that are not known to be up, including the dead ones.
    public var down: [NodeID]

    /// Members that have been down for `BalancerSettings.deadNodeTimeoutMilliseconds`.
    public var dead: [NodeID]

    /// Members that are short of disk space.
    public var full: [NodeID]

    /// The sizes of all groups that are not negligible; empty while a node's report is missing.
    public var groupSizes: [GroupID: Int]

    /// The memory that keyspaces take; unlike `groupSizes`, also while a node's report is missing.
    public var memorySizes: [GroupID: Int] = [:]

    /// What every node sets aside for the views of services.
    public var viewBytes = 0

    /// Empty except in the reconciler's first plan of each interval, which paces the moves for load.
    public var load = LoadHistory()

    public init(
        down: [NodeID] = [],
        dead: [NodeID] = [],
        full: [NodeID] = [],
        groupSizes: [GroupID: Int] = [:]
    ) {
        self.down = down
        self.dead = dead
        self.full = full
        self.groupSizes = groupSizes
    }
}

/// Why a group is to move, most urgent first.
public enum MoveReason: Sendable, Comparable {
    case deadNode
    case missingReplica
    case region
    case drain
    case rack
    case excessReplica

    /// A keyspace that every member holds gets its own replicas.
    case keyspacePlacement
    case leaderRegion
    case replicaBalance
    case byteBalance
    case leaderBalance
    case leaderLoad
    case replicaLoad

    /// The reason in words, for operators.
    public var text: String {
        switch self {
        case .deadNode: "dead node"
        case .missingReplica: "missing replica"
        case .region: "disallowed node"
        case .drain: "drain"
        case .rack: "rack majority"
        case .excessReplica: "excess replica"
        case .keyspacePlacement: "keyspace placement"
        case .leaderRegion: "leader region"
        case .replicaBalance: "replica balance"
        case .byteBalance: "byte balance"
        case .leaderBalance: "leader balance"
        case .leaderLoad: "leader load"
        case .replicaLoad: "replica load"
        }
    }
}

/// A reassignment that takes effect only if the group is still as the planner saw it.
public struct ReplicaMove: Sendable, Equatable {
    public var group: GroupID

    /// The group's `ReplicaMoves.changes`, and whether it had a manual assignment.
    public var changes: UInt64
    public var isManual: Bool

    /// Both begin with the preferred leader.
    public var from: [NodeID]
    public var to: [NodeID]

    public init(
        group: GroupID,
        changes: UInt64,
        isManual: Bool = false,
        from: [NodeID],
        to: [NodeID]
    ) {
        self.group = group
        self.changes = changes
        self.isManual = isManual
        self.from = from
        self.to = to
    }

    /// The nodes that get a copy.
    public var arriving: [NodeID] { to.filter { !from.contains($0) } }
}

/// One step of a plan.
public struct PlannedMove: Sendable, Equatable {
    public var move: ReplicaMove
    public var reason: MoveReason

    /// Whether the next move belongs to the same exchange, and must start at the same time.
    var isPairedWithNext = false
}

/// Everything that would bring the cluster to its desired placement.
public struct PlacementPlan: Sendable, Equatable {
    /// At most one per group, most urgent first.
    public var moves: [PlannedMove] = []

    /// The new control voters; nil if they stay.
    public var controlVoters: [NodeID]?

    /// The groups that are moving already and can finish.
    var activeGroups: [GroupID] = []

    public init() {}

    public var isEmpty: Bool { moves.isEmpty && controlVoters == nil }
}
