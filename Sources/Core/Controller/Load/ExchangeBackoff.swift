internal import MartletModel

/// Stops relieving a node whose load stays with it, whichever groups it has.
///
/// Clients that send as fast as they can make the fastest node's groups look hot. An exchange then only
/// makes the cold group hot and the hot one cold, and would be repeated for ever.
struct ExchangeBackoff: Sendable, Equatable {
    private struct Trial: Equatable {
        let node: NodeID
        let hot: GroupID
        let cold: GroupID
        let end: Int

        /// The consecutive intervals in which `cold` was clearly the hotter one.
        var inversions = 0
    }

    private struct Pause: Equatable {
        let length: Int
        let end: Int
    }

    /// In intervals: how long an exchange is observed, and the range of pauses, which double.
    private static let trialLength = 60
    private static let pauseLengths = 60...1_440

    private var trials: [Trial] = []
    private var pausesByNode: [NodeID: Pause] = [:]

    func isPaused(_ node: NodeID, at interval: Int) -> Bool {
        interval < pausesByNode[node]?.end ?? 0
    }

    /// `hot` has left a node, to which `cold` has come.
    mutating func noteExchange(of hot: ReplicaMove, for cold: GroupID, at interval: Int) {
        let node = hot.from.first { !hot.to.contains($0) } ?? hot.from[0]
        trials.append(
            Trial(node: node, hot: hot.group, cold: cold, end: interval + Self.trialLength)
        )
    }

    mutating func observe(_ shards: [[GroupRate]], at interval: Int) {
        pausesByNode = pausesByNode.filter { interval < $0.value.end + $0.value.length }
        trials.removeAll { $0.end < interval }
        guard !trials.isEmpty else { return }
        var observedRates: [GroupID: Int] = [:]
        for group in trials.flatMap({ [$0.hot, $0.cold] }) { observedRates[group] = 0 }
        for rate in shards.joined() { observedRates[rate.group]? += rate.total }
        for (index, trial) in trials.enumerated() {
            let isInverted = GroupRate.isClearlyBelow(
                observedRates[trial.hot] ?? 0,
                observedRates[trial.cold] ?? 0
            )
            trials[index].inversions = isInverted ? trial.inversions + 1 : 0
        }
        while let node = trials.first(where: { $0.inversions > LoadHistory.windowIntervals / 2 })?
            .node
        {
            let doubled = pausesByNode[node].map { 2 * $0.length } ?? Self.pauseLengths.lowerBound
            let length = min(doubled, Self.pauseLengths.upperBound)
            pausesByNode[node] = Pause(length: length, end: interval + length)
            trials.removeAll { $0.node == node }
        }
    }
}
