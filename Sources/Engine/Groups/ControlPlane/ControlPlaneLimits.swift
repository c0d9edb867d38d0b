/// The control plane's limits.
///
/// Durations assume the default tick of 50 ms.
enum ControlPlaneLimits {
    /// URLs of one kind that a node has.
    static let urlsPerNodeMax = 64

    /// Consecutive late ticks after which a shard may have too little CPU time to lead: about 400 ms.
    static let lateTicksMax = 4

    /// The interval at which a leader compares its group's members with those that the cluster wants.
    static let ticksBetweenMemberChecks: UInt64 = 4

    /// Election timeouts without a heartbeat after which a node is reported as down: 3 seconds.
    static let electionTimeoutsUntilDown = 6

    /// A long election timeout delays that report by no more than itself and this: 2.5 seconds.
    static let ticksFromSilentToDownMax = 50

    /// The interval between checks and reports of in-sync replicas: 1 second.
    static let ticksBetweenLagChecks = 20

    /// How long a live follower may lack a committed entry and still be in sync: 10 seconds.
    static let replicaLagTicksMax = 200

    /// Consecutive reports from a leader that may be lost before its last one expires.
    static let reportsMissedMax = 3

    /// The interval between checks for groups whose preferred leader is another node.
    static let ticksBetweenLeaderBalancing: UInt64 = 40

    /// How soon a preferred leader must have synced what the group has committed: 200 ms.
    static let ticksToKeepUp: UInt64 = 4

    /// How long a node must be up before leadership returns to it: 5 seconds.
    static let ticksUntilSteady = 100

    /// How long a node must be up before it is given replicas: half a second.
    static let ticksUntilUp = 10

    /// The interval between a shard's reports of its groups' sizes: 5 seconds.
    static let ticksBetweenSizeReports = 100

    /// The size below which a group is left out of those reports.
    static let reportedBytesMin = 64 << 10

    /// The interval between reports of moves, and between the notes of a node that holds its feature level.
    static let ticksBetweenStatusNotes = 20

    /// How long a node tries to catch up with a cluster that seems too old, and the pause before it tries again.
    static let ticksOfLevelCheck = 200

    /// Heartbeats per election timeout from an idle node; four may be lost before it counts as silent.
    static let idleHeartbeatsPerTimeout = 5

    /// The longest interval between those heartbeats, for peers with a shorter election timeout.
    static let idleHeartbeatTicksMax = 2

    /// The interval at which a leader announces itself to nodes without a replica of its group.
    static let ticksBetweenLeaderAnnouncements = 50
}
