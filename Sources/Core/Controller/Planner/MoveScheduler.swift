internal import MartletModel

/// Releases a plan's moves in batches, so that only a few replicas arrive at each node at a time.
public struct MoveScheduler: Sendable {
    private var queue: [PlannedMove]

    /// The groups that were moving when last seen.
    private var active: [GroupID]

    public init(_ plan: PlacementPlan = PlacementPlan()) {
        queue = plan.moves
        active = plan.activeGroups
    }

    /// Whether every move has been released or dropped.
    public var isEmpty: Bool { queue.isEmpty }

    /// Returns the moves to start now; `image` must include the previous batch.
    public mutating func nextBatch(in image: MetadataImage) -> [PlannedMove] {
        var arrivals: [NodeID: Int] = [:]
        active.removeAll { id in
            guard let group = image.replicatedGroup(id), group.moves.areUnderWay else {
                return true
            }
            for node in group.arriving { arrivals[node, default: 0] += 1 }
            return false
        }
        let movesPerNode = BalancerSettings(image).movesPerNode
        let window = queue.prefix(Limits.movesExaminedMax)
        var (batch, waiting): ([PlannedMove], [PlannedMove]) = ([], [])
        var index = 0
        while index < window.count {
            let step = queue[index...].prefix(
                queue[index...].prefix(while: \.isPairedWithNext).count + 1
            )
            guard batch.count + step.count <= Limits.movesPerBatchMax else { break }
            let reason = queue[index].reason
            index += step.count
            // Repairs have slots of their own, so that a long rebalance cannot delay them.
            let limit = reason <= .missingReplica ? 2 * movesPerNode : movesPerNode
            let targets = step.flatMap(\.move.arriving)
            // Leaders are balanced for the final placement, which a later plan may still change.
            guard targets.allSatisfy({ arrivals[$0, default: 0] < limit }),
                reason != .leaderBalance || waiting.isEmpty && arrivals.isEmpty
            else {
                waiting += step
                continue
            }
            guard step.allSatisfy({ image.isCurrent($0.move) }) else { continue }
            for node in targets { arrivals[node, default: 0] += 1 }
            batch += step
        }
        queue.replaceSubrange(..<index, with: waiting)
        active += batch.map(\.move.group).filter { !active.contains($0) }
        return batch
    }
}
