internal import MartletModel

/// Decides which of a leader's followers are in sync, by time as Kafka's `replica.lag.time.max.ms` does.
///
/// A follower falls out of sync when it has lacked a committed entry for `ControlPlaneLimits.replicaLagTicksMax`, or
/// lacks one while its node is down. It is back once it has all that was committed at the previous check.
struct FollowerLag {
    /// A follower's progress at one check.
    struct Sample {
        var node: NodeID
        var matchIndex: LogIndex
        var isDown: Bool
    }

    private struct Follower {
        var node: NodeID

        /// The commit index at `since`, which the follower has to reach.
        var target: LogIndex
        var since: Tick
        var isLagging: Bool
    }

    private var followers: [Follower] = []

    /// The commit index that every follower had reached at the last check; nil if one had not.
    private(set) var completeIndex: LogIndex?

    func isLagging(_ node: NodeID) -> Bool {
        followers.contains { $0.node == node && $0.isLagging }
    }

    mutating func check(_ samples: [Sample], commitIndex: LogIndex, at now: Tick) {
        completeIndex = samples.allSatisfy { $0.matchIndex >= commitIndex } ? commitIndex : nil
        followers = samples.map { sample in
            let last =
                followers.first { $0.node == sample.node }
                ?? Follower(node: sample.node, target: commitIndex, since: now, isLagging: false)
            let isBehind = sample.matchIndex < (sample.isDown ? commitIndex : last.target)
            let hasTime =
                !last.isLagging && !sample.isDown
                && now < last.since + ControlPlaneLimits.replicaLagTicksMax
            if isBehind, hasTime { return last }
            return Follower(node: sample.node, target: commitIndex, since: now, isLagging: isBehind)
        }
    }
}
