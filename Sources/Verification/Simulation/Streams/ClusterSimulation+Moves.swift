internal import Checkers
internal import Controller
internal import Groups
internal import Journal
internal import Model

// Partitions that go from node to node, whether or not the move before has been concluded.
extension ClusterSimulation {
    func movePartition() {
        guard phase == .faulty else { return }
        let pause = streams.world.random.heavyTailed(options.streams.movePause)
        queue.schedule(.streams(.move), at: now + pause)
        guard !streams.world.partitions.isEmpty,
            let place = reachableNodes.randomElement(using: &streams.world.random),
            nodes[place].pausedUntil <= now, let shard = nodes[place].running?.shard
        else { return }
        let partition = streams.world.random.below(streams.world.partitions.count)
        let count = streams.world.random.between(options.streams.replicasMin...3)
        let target = nodes.map(\.id).shuffled(using: &streams.world.random).prefix(count)
        trace.tell(now, "node \(nodes[place].id) is to move partition \(partition) to \(target)")
        shard.advance(to: nodes[place].clock.reading(at: now))
        shard.propose(
            .partitionMoved(topic: SimulatedTopic.name, partition: partition, to: Array(target))
        )
        requestTurn(place)
    }

    /// Where each partition is to be, by the latest that anybody has applied.
    func observeMoves(_ running: RunningNode) {
        guard options.movesReplicas, let image = running.shard.metadata else { return }
        for seen in image.placedGroups where seen.moves.changes > 0 {
            guard let place = streams.groups.firstIndex(where: { $0.group == seen.group }),
                seen.moves.changes > streams.groups[place].moves.changes
            else { continue }
            streams.groups[place].replicas = seen.replicas
            streams.groups[place].moves = seen.moves
            guard !seen.moves.areUnderWay else { continue }
            mark(.partitionMoved)
            if streams.formerHolders[seen.group]?.isDisjoint(with: seen.replicas) == false {
                mark(.replicaCameBack)
            }
        }
    }

    /// A node has its journal forget groups.
    func observeLeaving(
        _ dropped: [DroppedGroup],
        _ place: Int,
        _ running: RunningNode
    ) throws(Violation) {
        for group in dropped.map(\.group) where isOfStreams(group) && isObserved(group) {
            mark(.replicaLeft)
            streams.formerHolders[group, default: []].insert(nodes[place].id)
            running.comparedStreams[group] = nil
            running.passingStatuses[group] = nil
            try observer.deletes(group, on: nodes[place].id)
        }
    }

    /// A move that is not concluded, or what one has left behind; nil if there is neither.
    var unfinishedMove: Violation? {
        for group in streams.groups where group.moves.changes > 0 {
            let whole = nodes.filter { !$0.isLeftBroken }
            // To a node that stays broken nothing can move.
            if group.moves.areUnderWay, group.replicas.allSatisfy(whole.map(\.id).contains) {
                return Violation(.convergence, "group \(group.group) does not get to its nodes")
            }
            let folder = "groups/\(group.group)/"
            for node in whole where !group.holders.contains(node.id) {
                guard let path = node.disk.files.map(\.path).first(where: { $0.hasPrefix(folder) })
                else { continue }
                return Violation(.removal, "node \(node.id) still has \(path)")
            }
        }
        return nil
    }
}
