internal import MartletController
internal import MartletGroups
internal import MartletKeyspaceModel
internal import MartletModel

/// The inputs of a report on moves, copied on the home shard so that a worker can plan.
struct MoveSurvey: Sendable {
    /// The most moves in each list.
    static let listedMovesMax = 1_000

    private let image: MetadataImage
    private let observations: ClusterObservations

    /// The members that have been silent for seconds; the planner also avoids those that just started.
    private let down: [NodeID]

    init(_ shard: Shard, _ image: MetadataImage) {
        self.image = image
        observations = shard.observations
        down = shard.downMembers
    }

    /// The response without sizes and progress, which `addLoads` fills in.
    func response(includePlanned: Bool) -> ListMovesResponse {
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
        MoveSummary(
            name: image.name(of: group),
            group: group.number,
            source: source.map(\.number),
            target: target.map(\.number),
            reason: reason
        )
    }
}

extension ListMovesResponse {
    /// Sets each move's size and progress to what its leader last reported to the home shard.
    mutating func addLoads(on shard: Shard) {
        func loaded(_ move: MoveSummary, isActive: Bool) -> MoveSummary {
            let load = shard.controlPlane.loads[GroupID(move.group)]
            var move = move
            move.bytes = Int64(load?.bytes ?? -1)
            move.percentCopied = isActive ? Int64(load?.copiedPercent ?? -1) : -1
            return move
        }
        active = active.map { loaded($0, isActive: true) }
        planned = planned.map { loaded($0, isActive: false) }
    }
}
