public import MartletModel

// What holds up moves and plans.
extension MetadataImage {
    /// The nodes that are down and keep a group's move from finishing; empty if it can finish.
    ///
    /// A move needs every new replica, and a majority of both its old and its new replicas.
    public func nodesStalling(_ group: ReplicatedGroup, down: [NodeID]) -> [NodeID] {
        guard group.moves.areUnderWay else { return [] }
        func isDown(_ node: NodeID) -> Bool { down.contains(node) || member(node) == nil }
        var needed = group.arriving
        for voters in [group.moves.origin, group.replicas]
        where voters.count(where: { !isDown($0) }) <= voters.count / 2 {
            needed += voters.filter { !needed.contains($0) }
        }
        return needed.filter(isDown)
    }

    /// Whether the planner waits for a running member to report its region, and plans nothing until then.
    public func awaitsRegions(down: [NodeID]) -> Bool {
        stayingVoters.contains { hasStarted($0) && !down.contains($0) && region(of: $0) == nil }
    }
}
