internal import Checkers
internal import Controller
internal import Coordinators
internal import Groups
internal import Model
internal import RaftCore
internal import Streams

// What is seen of partitions and coordinators from outside, turn by turn and in the end.
extension ClusterSimulation {
    /// Tells the observer of the groups as soon as somebody knows of them.
    func observeStreams(_ running: RunningNode) {
        observeMoves(running)
        let known = streams.world.partitions.count
        guard options.streams.isOn, known == 0 || known < options.streams.partitionsMax,
            let image = running.shard.metadata
        else { return }
        if streams.coordinators.isEmpty, !image.coordinators.isEmpty {
            begin(image.coordinators)
            streams.coordinators = image.coordinators.map(\.group)
            let busy = Set(SimulatedTopic.coordinatedNames.map { coordinatorGroup(of: $0) })
            streams.observedCoordinators = busy.sorted().map { ObservedCoordinator(group: $0) }
        }
        guard let topic = image.topic(named: SimulatedTopic.name), topic.partitions.count > known
        else { return }
        if known > 0 { mark(.topicGrown) }
        begin(Array(topic.partitions[known...]))
        for number in known..<topic.partitions.count {
            streams.world.partitions.append(
                ObservedPartition(
                    group: topic.partitions[number].group,
                    name: "partition \(number)",
                    tombstoneMilliseconds: options.streams.compaction.tombstoneMilliseconds
                )
            )
        }
    }

    private func begin(_ groups: [ReplicatedGroup]) {
        streams.groups += groups
        for group in groups { observer.began(group.group, with: group.founders) }
    }

    /// The groups that `RaftObserver` follows besides keyspaces: those that somebody uses.
    var observedStreams: [GroupID] {
        streams.world.partitions.map(\.group) + streams.observedCoordinators.map(\.group)
    }

    /// Most coordinators only elect their leaders, like so many other groups.
    func isIdleCoordinator(_ group: GroupID) -> Bool {
        streams.coordinators.contains(group)
            && !streams.observedCoordinators.contains { $0.group == group }
    }

    /// As a node holds them that has nothing of them.
    var streamsSeeds: [GroupSeed] {
        let coordinators = streams.coordinators
        return streams.groups.map { group in
            GroupSeed(
                id: group.group,
                source: coordinators.contains(group.group)
                    ? .coordinator(CoordinatorState()) : .partition(PartitionReplica()),
                configuration: GroupConfiguration(
                    voters: group.founders.sorted().map { ReplicaID($0.number) }
                )
            )
        }
    }

    /// Holds what a turn has changed of a node's replicas against the others'.
    func compareStreams(_ place: Int, _ running: RunningNode) throws(Violation) {
        for number in streams.world.partitions.indices {
            let group = streams.world.partitions[number].group
            guard running.hasNews(of: group) else { continue }
            try comparePartition(number, place, running)
        }
        for number in streams.observedCoordinators.indices {
            let group = streams.observedCoordinators[number].group
            guard running.hasNews(of: group), let index = running.comparedStreams[group],
                let state = running.shard.coordinator(group)
            else { continue }
            try streams.observedCoordinators[number].compare(state, at: index, on: nodes[place].id)
        }
    }

    private func comparePartition(
        _ number: Int,
        _ place: Int,
        _ running: RunningNode,
        isThorough: Bool = false
    ) throws(Violation) {
        let group = streams.world.partitions[number].group
        guard let partition = running.shard.partition(group),
            let status = running.shard.status(group)
        else { return }
        try streams.world.partitions[number].compare(
            partition,
            at: status.appliedIndex,
            on: nodes[place].id,
            boot: running.boot,
            isThorough: isThorough
        )
        try keepPromises(number)
    }

    private func keepPromises(_ number: Int, inTheEnd: Bool = false) throws(Violation) {
        let lostCount = try streams.world.partitions[number].keepPromises(
            deaths: streams.world.deaths,
            inTheEnd: inTheEnd
        )
        for _ in 0..<lostCount { mark(.promisedRecordsLost) }
    }

    /// Whether the node is to have a replica of the group.
    func holds(_ group: GroupID, _ node: SimulatedNode) -> Bool {
        streams.groups.first { $0.group == group }?.replicas.contains(node.id) ?? true
    }

    func isOfStreams(_ group: GroupID) -> Bool {
        streams.groups.contains { $0.group == group }
    }

    /// What clients have yet to do once everything is healed.
    var unfinishedStreams: String? {
        guard options.streams.isOn else { return nil }
        guard !streams.world.partitions.isEmpty else { return "the topic was never created" }
        return streams.clients.lazy.compactMap { $0.unfinished(in: self.streams.world) }.first
    }

    /// What still differs between replicas; nil if nothing.
    func streamsDifference() throws(Violation) -> Violation? {
        guard options.streams.isOn else { return nil }
        if let move = unfinishedMove { return move }
        for group in streams.groups {
            if let difference = replicaDifference(group.group) { return difference }
        }
        for place in nodes.indices where !nodes[place].isLeftBroken {
            guard let running = nodes[place].running else { continue }
            for number in streams.world.partitions.indices {
                try comparePartition(number, place, running, isThorough: true)
                let group = streams.world.partitions[number].group
                // Who is to leave may hear no more of it.
                guard holds(group, nodes[place]),
                    let open = running.shard.partition(group)?.openTransactions.first
                else { continue }
                return Violation(
                    .transactionAtomicity,
                    "nobody ends the transaction of producer \(open.producerID) in "
                        + "\(streams.world.partitions[number].log.name)"
                )
            }
        }
        return nil
    }

    func judgeStreams() throws(Violation) {
        guard options.streams.isOn else { return }
        for number in streams.world.partitions.indices { try keepPromises(number, inTheEnd: true) }
        try streams.world.transactions.check(streams.world.partitions.map(\.log))
    }
}

extension RunningNode {
    /// Whether something of the group was applied here since this was last asked.
    fileprivate func hasNews(of group: GroupID) -> Bool {
        guard let index = shard.status(group)?.appliedIndex, comparedStreams[group] != index else {
            return false
        }
        comparedStreams[group] = index
        return true
    }
}
