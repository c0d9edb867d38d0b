internal import MartletModel

// The placement records.
extension Controller {
    /// The first such record enables placement rules.
    mutating func locate(_ node: NodeID, in region: String, down: [NodeID]) -> MetadataDelta {
        guard image.member(node) != nil else { return .refused(.memberNotFound(node)) }
        let voters = image.controlVoters
        if !image.isPlacementEnabled { image.enablePlacement(down: down) }
        image.placement?.locations.put(.init(node: node, region: region), by: \.node)
        return image.controlVoters == voters ? .policyChanged : .members
    }

    mutating func drain(_ node: NodeID, _ isDrained: Bool) -> MetadataDelta {
        guard let drained = image.placement?.drained else {
            return .refused(.placement(.notEnabled))
        }
        guard image.member(node) != nil else { return .refused(.memberNotFound(node)) }
        guard drained.contains(node) != isDrained else { return .unchanged }
        guard
            !isDrained
                || image.stayingVoters.contains(where: { $0 != node && !drained.contains($0) })
        else { return .refused(.placement(.lastUndrainedNode)) }
        image.placement?.drained =
            isDrained ? (drained + [node]).sorted() : drained.filter { $0 != node }
        return .members
    }

    /// The planner moves the keyspace afterwards.
    mutating func setPolicy(_ policy: PlacementPolicy, ofKeyspace name: String) -> MetadataDelta {
        guard var keyspace = image.keyspace(named: name) else {
            return .refused(.keyspaceNotFound(name))
        }
        var policy = policy
        if let error = image.confine(&policy, of: name) { return .refused(.tenancy(error)) }
        if let problem = image.problem(with: policy, ofKeyspace: name) {
            return .refused(.placement(problem))
        }
        keyspace.policy = policy
        image.put(keyspace)
        return .policyChanged
    }

    /// A choice that was planned for other members changes nothing.
    mutating func chooseControlVoters(_ voters: [NodeID]) -> MetadataDelta {
        let (chosen, voting) = (Set(voters).sorted(), image.votingMembers)
        guard image.isPlacementEnabled, !BalancerSettings(image).isPaused,
            chosen != image.controlVoters, chosen.count == image.controlVoters.count,
            chosen.allSatisfy(voting.contains)
        else { return .unchanged }
        image.placement?.controlVoters = chosen
        return .members
    }

    /// Skips the moves that the metadata has overtaken since they were planned.
    mutating func startMoves(_ moves: [ReplicaMove]) -> MetadataDelta {
        guard image.isPlacementEnabled, !BalancerSettings(image).isPaused else { return .unchanged }
        let staying = image.stayingVoters
        var started: [GroupID] = []
        for move in moves where image.isCurrent(move) {
            let regions = image.policy(of: move.group).regions
            // A move that cannot finish may return to a node that still has its copy.
            let holders = image.replicatedGroup(move.group)?.holders ?? []
            let keepsPin =
                regions.isEmpty
                || move.arriving.allSatisfy {
                    holders.contains($0) || regions.contains(image.region(of: $0) ?? "")
                }
            // A removal moves only the groups that were placed when it began.
            let staysEverywhere =
                image.keyspace(of: move.group).map { $0.placed == nil && !image.needsPlacement($0) }
                ?? false
            guard keepsPin, staysEverywhere || move.to.allSatisfy(staying.contains),
                !move.to.isEmpty,
                Set(move.to).count == move.to.count
            else { continue }
            image.start(move)
            started.append(move.group)
        }
        return started.isEmpty ? .unchanged : .groupsMoved(started)
    }
}

extension MetadataImage {
    /// Whether the group is still as it was when the move was planned.
    func isCurrent(_ move: ReplicaMove) -> Bool {
        guard move.group != .defaultKeyspace,
            let group = replicatedGroup(move.group) ?? keyspace(of: move.group).map(assignment)
        else { return false }
        return group.replicas == move.from && group.moves.changes == move.changes
            && (group.assignedCount != nil) == move.isManual
    }

    /// Nil if the policy can be met with the current members.
    func problem(with policy: PlacementPolicy, for kind: GroupKind) -> PlacementProblem? {
        guard isPlacementEnabled else { return .notEnabled }
        guard policy.regions.count <= PlacementPolicy.regionsMax,
            (policy.regions + [policy.leaderRegion].compactMap(\.self)).allSatisfy(
                RegionName.isValid
            )
        else { return .invalidRegions }
        let topology = Topology(self)
        let rule = GroupRule(kind, policy, in: topology)
        let needed = requiredNodes(for: policy)
        guard rule.eligibleCount >= needed else {
            return .tooFewNodes(regions: policy.regions, found: rule.eligibleCount, needed: needed)
        }
        guard let region = policy.leaderRegion else { return nil }
        guard policy.regions.isEmpty || policy.regions.contains(region) else {
            return .leaderRegionExcluded(region)
        }
        let hasNode = topology.nodes.indices.contains {
            topology.nodes[$0].isStaying && rule.isAllowed[$0] && rule.mayLead[$0]
        }
        return hasNode ? nil : .leaderRegionEmpty(region)
    }

    func problem(with policy: PlacementPolicy, ofKeyspace name: String) -> PlacementProblem? {
        guard name != KeyspaceName.ofDefault else { return .defaultKeyspace }
        if let count = policy.replicas, count != 3, count != 5 {
            return .invalidKeyspaceReplicas(count)
        }
        return problem(with: policy, for: .keyspace)
    }

    /// Nil unless a manual assignment names a node outside the policy's regions.
    func problem(assigning nodes: [NodeID], under policy: PlacementPolicy) -> PlacementProblem? {
        guard !policy.regions.isEmpty else { return nil }
        return nodes.first { !policy.regions.contains(region(of: $0) ?? "") }.map {
            .outsideRegions(node: node($0)?.name ?? $0.hex)
        }
    }

    /// A pin must not silently cost a group the replicas that it would have without it.
    func requiredNodes(for policy: PlacementPolicy) -> Int {
        policy.replicas
            ?? (policy.regions.isEmpty ? 1 : min(Limits.defaultReplicas, stayingVoters.count))
    }

    func policy(of group: GroupID) -> PlacementPolicy {
        partition(of: group)?.topic.policy ?? keyspace(of: group)?.policy ?? PlacementPolicy()
    }

    fileprivate mutating func start(_ move: ReplicaMove) {
        guard var keyspace = keyspace(of: move.group), keyspace.placed == nil else {
            return update(move.group) { $0.move(to: move.to) }
        }
        if needsPlacement(keyspace) {
            var group = ReplicatedGroup(
                group: move.group,
                founders: keyspace.founders,
                replicas: move.to
            )
            group.moves.changes = 1
            group.moves.origin = move.from
            group.moves.leaving = members.map(\.id).filter { !move.to.contains($0) }
            keyspace.placed = group
            keyspace.preferredLeader = nil
        } else {
            keyspace.preferredLeader = move.to.first
        }
        put(keyspace)
    }

    /// Derives what earlier levels did not record from where the partitions are.
    ///
    /// Only an operator moved partitions then. A topic on all of fewer than three nodes could not ask for more.
    fileprivate mutating func enablePlacement(down: [NodeID]) {
        placement = PlacementState()
        updateControlVoters(down: down)
        let voters = stayingVoters.count
        for var topic in topics {
            var factor: Int?
            for index in topic.partitions.indices {
                let group = topic.partitions[index]
                if group.moves.changes > 0 {
                    topic.partitions[index].assignedCount = group.replicas.count
                } else {
                    factor = max(factor ?? 1, group.replicas.count, group.founders.count)
                }
            }
            let count = factor ?? max(1, topic.partitions.first?.replicas.count ?? 1)
            topic.replicationFactor =
                count == voters && count < Limits.defaultReplicas ? nil : count
            topicTable.update(topic)
        }
    }
}
