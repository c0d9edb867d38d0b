internal import Bytes
public import Controller
public import Model
internal import RaftCore

// Who belongs to the groups. The control group's log says whom the cluster wants; each group's leader
// brings its group there, step by step, and looks again every few ticks. Nothing of it is kept but the
// logs: a change that is interrupted, at whatever step, goes on under whoever leads next.
//
// Whoever is to vote joins as a learner, and votes once it has caught up; so a member that never
// starts costs nobody its quorum. Whoever is to leave stays until enough of those that are wanted
// can vote.
extension Shard {
    /// Proposes a change of the cluster's metadata; `.metadataChanged` says what came of it.
    public func propose(_ record: ClusterRecord, for waiter: Waiter) {
        let limited = supportsHandover ? metadata?.addingCapacities(to: record) : nil
        let record = addingLiveness(to: limited ?? record)
        propose(
            ControlRecordCodec.kind(of: record),
            body: ControlRecordCodec.encode(record),
            to: .control,
            for: waiter
        )
    }

    /// Whether this node only learns, in the group that clients ask about.
    public func isLearner(in group: GroupID) -> Bool {
        if let image = metadata, let member = image.member(node) { return member.isLearner }
        guard let place = place(of: group) else { return false }
        return groups[place].raft.configuration.learners.contains(ReplicaID(node.number))
    }

    /// Whether a former member's frames are refused: it belongs to no group any longer.
    public func refuses(_ node: NodeID) -> Bool { strangers.contains(node) }

    func passTickForMembers(_ group: Group, at place: Int) {
        guard group.isLeader, tick.number % UInt64(Limits.ticksBetweenMemberChecks) == 0,
            let control = controlMachine, control.controller.image.isFounded,
            group.membership.agreedVersion != control.membersVersion || !group.raft.isSettled,
            knowsMembers(group, at: place), group.raft.isSettled
        else { return }
        let image = control.controller.image
        let wanted = WantedMembers(
            image,
            replicas: group.placement.replicas,
            group.raft,
            departing: departing(from: group, image)
        )
        guard controlGroupHas(wanted, for: group) else { return }
        guard wanted.differ(from: group.raft.configuration) else {
            guard wanted.areComplete else { return }
            if let move = group.placement.move { return concludeMove(move, of: group, at: place) }
            group.membership.agreedVersion = control.membersVersion
            return
        }
        guard !handsOver(group, among: wanted.voters) else { return }
        _ = group.raft.changeMembers(voters: wanted.voters, learners: wanted.learners)
    }

    /// The cluster's metadata are to say that a group has moved; until they do, it is said again.
    ///
    /// With that everybody else deletes what he has. So this node first makes sure that it leads: after a
    /// pause it may not have heard of the next leader, under whom the group has gone elsewhere, and from
    /// there it may have been called back.
    ///
    /// And it waits for a voter that may have been away since the group began: afterwards that one could not
    /// tell that it never had a replica, and would have no voice when it is needed.
    /// A member's removal does not wait for a voter that is down, which may never return.
    private func concludeMove(_ move: UInt64, of group: Group, at place: Int) {
        let staying = metadata?.stayingVoters ?? []
        let isHandover = !group.placement.leaving.allSatisfy(staying.contains)
        let voters = group.raft.configuration.voters.filter {
            !isHandover || !isDown(NodeID($0.number))
        }
        guard voters.allSatisfy({ group.raft.heldIndex(of: $0) ?? .zero > .zero }) else { return }
        let last = group.membership.concludedAt
        guard last.map({ tick >= $0 + settings.requestTimeoutTicks }) ?? true else { return }
        group.membership.concludedAt = tick
        group.membership.concludedMove = move
        read(group.id, for: .move(of: place))
    }

    /// This node led the group after it had heard of the move.
    private func tellArrival(of group: Group) {
        let voters = group.placement.replicas?.map { ReplicaID($0.number) }.sorted()
        guard let move = group.placement.move, move == group.membership.concludedMove,
            group.isLeader, group.raft.isSettled, group.raft.configuration.replicas == voters
        else { return }
        propose(.moveConcluded(group.id, change: move), for: .none)
    }

    /// Whether who is to join the group is in the control group already, which is where all join first.
    ///
    /// A node that came to lead a group without it would never hear whom the cluster wants there.
    private func controlGroupHas(_ wanted: WantedMembers, for group: Group) -> Bool {
        guard group.id != .control, let place = place(of: .control) else { return true }
        let present = group.raft.configuration.replicas
        let known = groups[place].raft.committedConfiguration.replicas
        return (wanted.voters + wanted.learners).allSatisfy {
            present.contains($0) || known.contains($0)
        }
    }

    /// Former members that another group may still have: they stay in the control group, as learners.
    ///
    /// Whoever leads that group must hear that it is to leave, and nobody else changes the group. So who
    /// was taken into one by a leader that had not heard of his removal is called back.
    private func departing(from group: Group, _ image: MetadataImage) -> [ReplicaID] {
        guard group.id == .control else { return [] }
        let others = groups.filter { $0.id != .control && !$0.isVacant }
        var departing = group.raft.configuration.replicas.filter { replica in
            image.member(NodeID(replica.number)) == nil
                && others.contains { $0.mayHave(replica) }
        }
        for other in others {
            for replica in other.raft.committedConfiguration.replicas
            where image.member(NodeID(replica.number)) == nil && !departing.contains(replica) {
                departing.append(replica)
            }
        }
        return departing
    }

    /// A group has other members: the control group is to have those of them who are to leave.
    private func noteOutsiders(in configuration: GroupConfiguration) {
        guard let place = place(of: .control), groups[place].isLeader, let image = metadata,
            configuration.replicas.contains(where: { image.member(NodeID($0.number)) == nil })
        else { return }
        groups[place].membership.agreedVersion = nil
        touch(place)
    }

    /// Whether there is nothing to do for the leader of a group that has other members than it should.
    func hasWantedMembers(_ group: Group) -> Bool {
        guard let control = controlMachine, control.controller.image.isFounded else { return true }
        return group.membership.agreedVersion == control.membersVersion && group.raft.isSettled
    }

    /// A leader that is to leave has another take over first, if there is one; asked once a term.
    ///
    /// True while that is under way.
    private func handsOver(_ group: Group, among voters: [ReplicaID]) -> Bool {
        if group.raft.successor != nil { return true }
        guard !voters.contains(ReplicaID(node.number)),
            group.membership.handedOverTerm != group.raft.term,
            let successor = group.raft.likelySuccessor(among: voters)
        else { return false }
        group.membership.handedOverTerm = group.raft.term
        transferLeadership(of: group.id, to: NodeID(successor.number), for: .none)
        return true
    }
}

extension Group {
    /// Whether the replica belongs to the group, or this node cannot know that it does not.
    fileprivate func mayHave(_ replica: ReplicaID) -> Bool {
        let latest = raft.configuration
        let committed = raft.committedConfiguration
        return latest.replicas.contains(replica) || committed.replicas.contains(replica)
            || hasUnknownMembers
    }

    /// Whether the group may depend on a former member that this node cannot name.
    ///
    /// A moving group does not: its holders stay members for as long as it needs them.
    fileprivate var hasUnknownMembers: Bool {
        !isVacant && placement.move == nil && (raft.configuration.voters.isEmpty || !hasKnownLeader)
    }
}

// A new leader may have applied less of the control group's log than the one before it had when it
// changed the group. Not to undo that, it first makes sure, by a linearizable read, that it knows all.
extension Shard {
    private func knowsMembers(_ group: Group, at place: Int) -> Bool {
        #if MARTLET_MUTANTS
        if settings.mutant == .staleMembersAreWanted { return true }
        #endif
        if group.membership.knownTerm == group.raft.term { return true }
        let isAsking =
            group.membership.askedTerm == group.raft.term
            && tick < group.membership.askedAt + settings.requestTimeoutTicks
        if !isAsking {
            group.membership.askedTerm = group.raft.term
            group.membership.askedAt = tick
            read(.control, for: .members(of: place))
        }
        return false
    }

    /// What this node has of the group is not older than the question; false if a client asked.
    func completeOwnRead(_ waiter: Waiter) -> Bool {
        if waiter == .nodes {
            noteNodesKnown()
            return true
        }
        if let read = waiter.leavingRead {
            leaving.completeRead(read)
            return true
        }
        if let place = waiter.movePlace {
            tellArrival(of: groups[place])
            return true
        }
        guard let place = waiter.membersPlace else { return false }
        groups[place].membership.knownTerm = groups[place].membership.askedTerm
        return true
    }

    var controlMachine: ControlMachine? {
        guard let place = place(of: .control), case .control(let machine) = groups[place].machine
        else { return nil }
        return machine
    }
}

// Whom this node talks to.
extension Shard {
    /// Something changed that decides who the peers are.
    func notePeers() { arePeersStale = true }

    /// The cluster has other members: who leads a group may have to change those of the group.
    func noteMembers() {
        notePeers()
        wakeLeaders()
    }

    /// Tells of a group whose configuration has changed, and that the peers may be others.
    func tellConfiguration(_ group: Group) {
        // In each step of each group: so no more than a number is looked at, as long as that tells enough.
        let latest = group.raft.configurationIndex
        guard latest != group.membership.observedIndex else { return }
        if group.raft.commitIndex >= latest { group.membership.observedIndex = latest }
        let index = group.raft.committedConfiguration
        guard index != group.membership.observed else { return }
        let isFirst = group.membership.observed == nil
        group.membership.observed = index
        if group.id != .control { noteOutsiders(in: index) }
        // A new group among known nodes: to look at all others for it would be much for many of them.
        if !isFirst || !isAmongPeers(index) { notePeers() }
        // What a node finds when it starts is no change.
        guard !isFirst, !index.isJoint else { return }
        effects.facts.append(
            .membersChanged(
                group.id,
                voters: index.voters.map { NodeID($0.number) },
                learners: index.learners.map { NodeID($0.number) }
            )
        )
    }

    private func isAmongPeers(_ configuration: GroupConfiguration) -> Bool {
        configuration.replicas.allSatisfy {
            $0.number == node.number || peers.contains(NodeID($0.number))
        }
    }

    /// All members, and whoever is still in a group, by the latest configuration or the last that is
    /// committed: until then its vote may be needed.
    func refreshPeers() {
        guard arePeersStale else { return }
        arePeersStale = false
        let image = metadata ?? MetadataImage()
        var nodes = image.isFounded ? image.members.map(\.id) : firstPeers
        for group in groups {
            let raft = group.raft
            nodes += raft.configuration.replicas.map { NodeID($0.number) }
            nodes += raft.committedConfiguration.replicas.map { NodeID($0.number) }
            if let leader = group.leaderNode { nodes.append(leader) }
        }
        // Nobody is let go while one cannot know.
        let isSure = knowsWhoBelongs
        if !isSure { nodes += peers }
        let found = Set(nodes).subtracting([node]).sorted()
        strangers =
            isSure ? image.removed.map(\.id).filter { $0 != node && !found.contains($0) } : []
        guard found != peers else { return }
        peers = found
        noteLevels()
        liveness.follow(found, at: tick)
        outboxes.removeAll { !found.contains($0.target) }
    }
}

extension Shard {
    /// Whether this node knows of each group who is in it, as far as one can know that.
    ///
    /// Who joins hears in the control group's log that a member is removed before it hears of the
    /// members that the groups have had, while that member may be the leader that tells it all this.
    /// So may whoever leads next where no leader is known.
    private var knowsWhoBelongs: Bool {
        !groups.contains(where: \.hasUnknownMembers)
    }
}

// What a leader of the control group does not take, though it would be sound.
extension Shard {
    func objection(to payload: ByteSlice, in group: Group) -> Refusal? {
        guard group.id == .control, group.isLeader, let image = metadata,
            let header = try? CommandHeader(decoding: payload),
            header.kind == .promoteMember || header.kind == .registerNode,
            let record = try? ControlRecordCodec.decode(
                header.kind,
                CommandHeader.body(of: payload)
            )
        else { return nil }
        switch record {
        case .memberPromoted(let id): return objection(toPromoting: id, in: image)
        case .nodeRegistered(let node):
            return image.takes(node.level, of: node.id) ? nil : .olderNodes
        case _: return nil
        }
    }

    /// Etcd's rule: a learner is promoted once it has nine tenths of what the leader has.
    ///
    /// Of groups that others lead, this node knows only whether the learner is in them.
    private func objection(toPromoting id: NodeID, in image: MetadataImage) -> Refusal? {
        guard image.member(id)?.isLearner ?? false else { return nil }
        let replica = ReplicaID(id.number)
        let isReady = groups.allSatisfy {
            $0.isVacant || $0.placement.replicas != nil
                || $0.raft.configuration.replicas.contains(replica)
                    && (!$0.isLeader || $0.raft.isCaughtUp(replica))
        }
        return isReady ? nil : .learnerNotReady
    }
}

/// Who belongs to a group, as its replica here has it in its log.
public struct GroupMembers: Sendable, Equatable {
    public var voters: [NodeID]

    /// Who votes, too, until a change is concluded.
    public var outgoingVoters: [NodeID]
    public var learners: [NodeID]

    /// Whether it is committed, and no change is half done.
    public var isSettled: Bool
}

extension Shard {
    /// Up to where a node's disk has the group's log, as far as this one knows.
    public func heldIndex(of group: GroupID, on node: NodeID) -> LogIndex? {
        place(of: group).flatMap { groups[$0].raft.heldIndex(of: ReplicaID(node.number)) }
    }

    /// Whether a node was heard of lately and has nearly all of the group's log; false if this one does
    /// not lead.
    public func isCaughtUp(_ node: NodeID, with group: GroupID) -> Bool {
        place(of: group).map { groups[$0].raft.isCaughtUp(ReplicaID(node.number)) } ?? false
    }

    /// How many groups of this node the member is to vote in and does not yet, as far as is committed.
    public func groupsWithout(voteOf member: NodeID) -> Int {
        groups.count { group in
            // A move is not part of a promotion, and may take hours.
            guard !group.isVacant, group.placement.move == nil,
                group.placement.replicas?.contains(member) ?? true
            else { return false }
            let configuration = group.raft.committedConfiguration
            return configuration.isJoint
                || !configuration.voters.contains(ReplicaID(member.number))
        }
    }

    /// The number of this node's groups that still need the vote of a removed member.
    ///
    /// Moving groups are tracked in the metadata instead, and halted groups cannot drop a voter.
    public func groupsWith(voteOf member: NodeID) -> Int {
        let replica = ReplicaID(member.number)
        return groups.count { group in
            guard !group.isVacant, group.placement.move == nil, !isHalted(group) else {
                return false
            }
            // A follower is never told that its own removal was committed. It has done its part once the
            // entry that starts the change is on its disk.
            if member == node, !group.isLeader,
                group.raft.heldIndex(of: replica) ?? .zero >= group.raft.configurationIndex
            {
                return group.raft.configuration.voters.contains(replica)
            }
            let configuration = group.raft.committedConfiguration
            return configuration.voters.contains(replica)
                || configuration.outgoingVoters.contains(replica)
        }
    }

    public func members(_ group: GroupID) -> GroupMembers? {
        guard let place = place(of: group) else { return nil }
        let raft = groups[place].raft
        return GroupMembers(
            voters: raft.configuration.voters.map { NodeID($0.number) },
            outgoingVoters: raft.configuration.outgoingVoters.map { NodeID($0.number) },
            learners: raft.configuration.learners.map { NodeID($0.number) },
            isSettled: raft.isSettled
        )
    }
}
