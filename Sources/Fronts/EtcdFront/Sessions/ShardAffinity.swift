internal import MartletModel

/// Decides when a connection should move to the shard that executes its calls.
struct ShardAffinity {
    /// A connection that is never idle pauses for a move after this many times the usual calls.
    private static let pauseFactor = 32
    private static let thresholdMax = 1 << 20

    /// The shard of the latest calls, and how many there were in a row.
    private var shard = ShardID.home
    private var streak = 0

    /// Grows with each attempt, so that a client that changes keyspaces spends little on moves.
    private var threshold = 2

    /// Records a call that runs on another shard, or for nil on the connection's own.
    mutating func noteCall(on remote: ShardID?) {
        guard let remote else { return streak = 0 }
        (shard, streak) = (remote, remote == shard ? streak + 1 : 1)
    }

    /// The shard to move to once no call is open.
    var target: ShardID? { streak >= threshold ? shard : nil }

    /// Whether the connection should stop reading until its open calls have ended.
    var wantsPause: Bool { streak >= threshold * Self.pauseFactor }

    /// Starts counting again; an attempt has cost something, whether or not it succeeded.
    mutating func restart(afterAttempt: Bool) {
        streak = 0
        if afterAttempt { threshold = min(4 * threshold, Self.thresholdMax) }
    }
}
