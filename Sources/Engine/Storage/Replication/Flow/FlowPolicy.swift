internal import MartletModel

/// What one follower lacks of all the groups that a shard leads.
struct FollowerBacklog {
    let follower: ReplicaID

    /// Whether its node is silent, or it has lacked one entry for `FlowPolicy.lagTicksMax`.
    var isStalled = false

    /// The sums of `ReplicationLag` over the groups in which the log can still serve it.
    var byteCount = 0
    var retainedByteCount = 0

    /// The bytes that the majorities of those groups are still writing.
    var uncommittedByteCount = 0

    /// The number of those groups, and of the groups in which it needs a snapshot.
    var laggingGroupCount = 0
    var lostGroupCount = 0
}

/// Decides for which followers a shard keeps its logs, and for which its writers wait (docs/design/raft.md).
///
/// Waiting spends credit while the majority has nothing to write, and all other time earns it. A follower
/// can therefore idle the majority for `creditTicksMax` at once, and for half of the time in the long run.
struct FlowPolicy {
    struct Decision: Equatable {
        /// The followers for which no log is kept.
        var released: [ReplicaID] = []

        /// The followers for which writers wait.
        var awaited: [ReplicaID] = []

        /// Whether the wait costs throughput.
        var idlesMajority = false
    }

    /// The longest that a majority idles without a break: 1 second.
    static let creditTicksMax = 20

    /// How long a follower may lack a committed entry: 10 seconds, as for in-sync replicas.
    static let lagTicksMax = 200

    /// The retained log, in windows; it absorbs the writes that are admitted before a pause.
    static let retainedWindowsMax = 4

    /// The lag of all followers together above which writers wait.
    var windowBytes = FlowControl.windowBytesMax

    private var creditTicks = creditTicksMax

    func decide(_ backlogs: [FollowerBacklog]) -> Decision {
        var decision = Decision()
        var (retained, lag, uncommitted) = (0, 0, 0)
        let ordered = backlogs.sorted {
            ($0.retainedByteCount, $0.follower) < ($1.retainedByteCount, $1.follower)
        }
        for backlog in ordered {
            guard !backlog.isStalled,
                retained + backlog.retainedByteCount <= Self.retainedWindowsMax * windowBytes
            else {
                decision.released.append(backlog.follower)
                continue
            }
            retained += backlog.retainedByteCount
            // A follower that mostly needs snapshots is recovering or too slow.
            guard backlog.laggingGroupCount > backlog.lostGroupCount else { continue }
            decision.awaited.append(backlog.follower)
            lag += backlog.byteCount
            uncommitted += backlog.uncommittedByteCount
        }
        if lag <= windowBytes || creditTicks == 0 { decision.awaited = [] }
        decision.idlesMajority = !decision.awaited.isEmpty && uncommitted <= windowBytes / 16
        return decision
    }

    /// Accounts for a tick at whose end `decision` holds.
    mutating func passTick(under decision: Decision) {
        creditTicks = min(creditTicks + (decision.idlesMajority ? -1 : 1), Self.creditTicksMax)
        precondition(creditTicks >= 0, "writers wait only while there is credit")
    }
}
