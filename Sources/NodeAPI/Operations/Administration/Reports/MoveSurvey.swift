internal import MartletController
internal import MartletGroups
public import MartletModel

/// The inputs of a report on moves, copied on the home shard so that a worker can plan.
public struct MoveSurvey: Sendable {
    /// The most moves in each list.
    static let listedMovesMax = 1_000

    private let image: MetadataImage
    private let observations: ClusterObservations
    private let loads: [GroupID: GroupLoad]

    /// The members that have been silent for seconds; the planner also avoids those that just started.
    private let down: [NodeID]

    init(_ shard: Shard, _ image: MetadataImage) {
        self.image = image
        observations = shard.observations
        loads = shard.controlPlane.loads.reported
        down = shard.downMembers
    }

    /// Sizes and progress are what the groups' leaders last reported.
    public func response(includePlanned: Bool) -> ListMovesResponse {
        let plan = PlacementPlanner.plan(image, observations)
        let moving = image.placedGroups.filter(\.moves.areUnderWay)
            .map { (group: $0, stalledBy: image.nodesStalling($0, down: down)) }
        let stalled = moving.filter { !$0.stalledBy.isEmpty }
        let active = (stalled + moving.filter(\.stalledBy.isEmpty)).prefix(Self.listedMovesMax)
        let unavailable = observations.down.filter {
            image.stayingVoters.contains($0) && !observations.dead.contains($0)
        }
        return ListMovesResponse(
            isPaused: BalancerSettings(image).isPaused,
            activeCount: Int64(moving.count),
            stalledCount: Int64(stalled.count),
            active: active.map { group, stalledBy in
                var move = summary(group.group, from: group.moves.origin, to: group.replicas)
                move.stalledBy = stalledBy.map(\.number)
                move.percentCopied = Int64(loads[group.group]?.copiedPercent ?? -1)
                return move
            },
            plannedCount: Int64(plan.moves.count + (plan.controlVoters == nil ? 0 : 1)),
            planned: includePlanned ? summaries(of: plan) : [],
            isSettling: image.awaitsRegions(down: observations.down)
                || unavailable.contains { !down.contains($0) },
            awaited: unavailable.filter(down.contains).map(\.number)
        )
    }

    private func summaries(of plan: PlacementPlan) -> [MoveSummary] {
        var moves: [MoveSummary] = []
        if let voters = plan.controlVoters {
            moves.append(summary(.control, from: image.controlVoters, to: voters, "control voters"))
        }
        return moves
            + plan.moves.prefix(Self.listedMovesMax - moves.count).map {
                summary($0.move.group, from: $0.move.from, to: $0.move.to, $0.reason.text)
            }
    }

    private func summary(
        _ group: GroupID,
        from source: [NodeID],
        to target: [NodeID],
        _ reason: String = ""
    ) -> MoveSummary {
        var move = MoveSummary(
            name: image.name(of: group),
            group: group.number,
            source: source.map(\.number),
            target: target.map(\.number),
            reason: reason
        )
        (move.bytes, move.percentCopied) = (Int64(loads[group]?.bytes ?? -1), -1)
        return move
    }
}
