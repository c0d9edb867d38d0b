internal import MartletController
public import MartletModel
internal import MartletRaftCore
internal import MartletStorage

/// Answers, on the home shard, which nodes the groups of all shards depend on.
///
/// Other shards send summaries. One that predates the latest change of the members counts as unknown, which
/// delays a removal or promotion but never allows one early.
public final class MemberCensus {
    private let engine: ReplicationEngine
    private let cluster: ClusterState
    private let output: any ControlPlaneOutput

    /// The peers from the node's settings, which apply until the control group has founded its members.
    private let initialPeers: [NodeID]

    /// On the home shard, the latest summary of each shard from 1 on.
    private var summaries: [MembershipSummary?]

    /// On other shards, the summary that was last sent.
    private var sent: MembershipSummary?

    /// Whether a configuration, a leader or the members changed since the last census.
    private var isStale = true

    /// Whether a group has changed in a way that adds no peer, which can wait until `nextCensusAt`.
    private var hasGroupChanges = false
    private var nextCensusAt = Tick.zero

    /// A census visits every group, so the next one waits a tick for each this many.
    private static let groupsPerTick = 1_000

    /// How many more such pauses a summary waits while no member change needs it.
    private static let routinePauses = 9

    init(_ engine: ReplicationEngine, cluster: ClusterState, output: any ControlPlaneOutput) {
        self.engine = engine
        self.cluster = cluster
        self.output = output
        initialPeers = cluster.peers
        summaries = cluster.isHome ? Array(repeating: nil, count: cluster.map.count - 1) : []
    }

    /// The number of this node's groups in which the member should vote, but does not yet.
    public func groupsWithout(voteOf member: NodeID) -> Int {
        currentSummaries.reduce(votesMissing(of: member)) { sum, summary in
            sum + (summary.map { $0.votesMissing[member] ?? 0 } ?? 1)
        }
    }

    /// The number of this node's groups that still need the vote of a removed member.
    ///
    /// Moving groups are tracked in the metadata instead, and halted groups cannot drop a voter.
    public func groupsWith(voteOf member: NodeID) -> Int {
        currentSummaries.reduce(votesHeld(by: member)) { sum, summary in
            sum + (summary.map { $0.votesHeld[member] ?? 0 } ?? 1)
        }
    }

    /// Applies etcd's rule that a learner needs nine tenths of the leader's log.
    ///
    /// For groups that other nodes lead, it only checks that the learner belongs to them.
    func isReadyForPromotion(_ learner: NodeID) -> Bool {
        isCaughtUp(learner)
            && currentSummaries.allSatisfy { $0?.readyLearners.contains(learner) == true }
    }

    /// The former members that another group may still have, which stay in the control group as learners.
    ///
    /// Such a node may lead that group, and must then hear that it is to leave. One that a leader with old
    /// metadata has added to a group is therefore added to the control group again.
    func departingMembers(of control: Replica) -> [ReplicaID] {
        let references = nodeReferences
        let image = cluster.image
        let kept = control.raft.configuration.replicas.map { NodeID($0.number) }.filter {
            references.isIncomplete || references.configured.contains($0)
        }
        return (kept + references.committed.filter { !kept.contains($0) })
            .filter { image.member($0) == nil }.map { ReplicaID($0.number) }
    }

    /// Whether this is another shard whose summary predates the current members.
    var owesReport: Bool {
        !cluster.isHome && cluster.isReady && sent?.membersVersion != cluster.membersVersion
    }

    func invalidate() { isStale = true }

    func noteGroupChange() { hasGroupChanges = true }

    func receive(_ summary: MembershipSummary, from shard: ShardID) {
        let former = summaries[shard.number - 1]
        summaries[shard.number - 1] = summary
        // Vote counts change with every new group, but do not affect the peers.
        if former?.references != summary.references
            || former?.membersVersion != summary.membersVersion
        {
            isStale = true
        }
    }

    /// On the home shard, recomputes the peers and the removed nodes.
    ///
    /// Returns true if the peers changed.
    ///
    /// Peers are the members and every node in a latest or committed configuration, whose vote may be needed.
    func refreshPeers() -> Bool {
        guard isStale || hasGroupChanges && engine.context.tick >= nextCensusAt else {
            return false
        }
        beginCensus()
        let image = cluster.image
        var references = nodeReferences
        if let control = cluster.controlReplica { references.add(control) }
        var nodes = image.isFounded ? image.members.map(\.id) : initialPeers
        nodes += references.configured + references.leaders + cluster.local.announcedVoters
        // A joining node may learn of a removal from the removed member itself, before its groups name it.
        if references.isIncomplete { nodes += cluster.peers }
        let own = engine.context.node
        let current = Set(nodes).subtracting([own]).sorted()
        let removed = references.isIncomplete ? [] : image.removed.map(\.id)
        cluster.local.removedNodes = removed.filter { $0 != own && !current.contains($0) }
        engine.peers.removedNodes = cluster.removedNodes
        defer { cluster.local.peers = current }
        return current != cluster.peers
    }

    /// On other shards, sends a summary if it may have changed: at once for new members, else periodically.
    func report(isPeriodic: Bool) {
        guard owesReport || isPeriodic && sent.map(mayHaveChanged) == true else { return }
        beginCensus()
        let image = cluster.image
        var summary = summarizeGroups()
        summary.readyLearners = image.learningMembers.filter(isCaughtUp)
        guard summary != sent else { return }
        sent = summary
        output.send(.membership(summary), to: .home)
    }

    /// Visits each replica once; this is not the home shard, so none belongs to the control group.
    private func summarizeGroups() -> MembershipSummary {
        var summary = MembershipSummary(
            membersVersion: cluster.membersVersion,
            references: NodeReferences()
        )
        let members = cluster.image.members.map {
            (id: $0.id, isControlVoter: isControlVoter($0.id))
        }
        for replica in engine.replicas {
            summary.references.add(replica)
            let committed = replica.raft.committedConfiguration
            for node in summary.references.configured where holdsVote(node, in: replica, committed)
            {
                summary.votesHeld[node, default: 0] += 1
            }
            for member in members
            where lacksVote(
                member.id,
                in: replica,
                committed,
                isControlVoter: member.isControlVoter
            ) {
                summary.votesMissing[member.id, default: 0] += 1
            }
        }
        return summary
    }

    private func beginCensus() {
        (isStale, hasGroupChanges) = (false, false)
        nextCensusAt = engine.context.tick + engine.replicas.count / Self.groupsPerTick
    }

    private func mayHaveChanged(_ summary: MembershipSummary) -> Bool {
        guard !isStale else { return true }
        // An incomplete summary, and one during a member change, can change without an event.
        let isAwaited = isInTransition(summary)
        let delay = isAwaited ? 0 : engine.replicas.count / Self.groupsPerTick * Self.routinePauses
        return engine.context.tick >= nextCensusAt + delay
            && (hasGroupChanges || isAwaited || summary.references.isIncomplete)
    }

    /// Whether a promotion or removal may be waiting for the next summary.
    private func isInTransition(_ summary: MembershipSummary) -> Bool {
        let image = cluster.image
        return summary.references.isIncomplete && !image.removed.isEmpty
            || !summary.votesMissing.isEmpty
            || !image.learningMembers.isEmpty || !image.leavingMembers.isEmpty
            || summary.references.configured.contains { image.member($0) == nil }
    }

    private var currentSummaries: [MembershipSummary?] {
        summaries.map { $0?.membersVersion == cluster.membersVersion ? $0 : nil }
    }

    /// The references of all groups but the control group: this shard's, and on the home shard the node's.
    private var nodeReferences: NodeReferences {
        var references = NodeReferences()
        for replica in engine.replicas where replica.id != .control { references.add(replica) }
        for summary in currentSummaries { references.add(summary?.references ?? .unknown) }
        return references
    }

    private func isCaughtUp(_ learner: NodeID) -> Bool {
        let id = ReplicaID(learner.number)
        return engine.replicas.allSatisfy {
            $0.placement.replicas != nil
                || $0.raft.configuration.includes(id)
                    && (!$0.isLeader || $0.raft.isCaughtUp(id))
        }
    }

    private func isControlVoter(_ member: NodeID) -> Bool {
        !cluster.image.isPlacementEnabled || cluster.image.controlVoters.contains(member)
    }

    private func votesMissing(of member: NodeID) -> Int {
        let isVoter = isControlVoter(member)
        return engine.replicas.count {
            lacksVote(member, in: $0, $0.raft.committedConfiguration, isControlVoter: isVoter)
        }
    }

    private func votesHeld(by member: NodeID) -> Int {
        engine.replicas.count { holdsVote(member, in: $0, $0.raft.committedConfiguration) }
    }

    private func lacksVote(
        _ member: NodeID,
        in replica: Replica,
        _ committed: GroupConfiguration,
        isControlVoter: Bool
    ) -> Bool {
        // A move is not part of a promotion, and may take hours.
        guard replica.placement.move == nil,
            replica.placement.replicas?.contains(member) ?? isControlVoter
        else { return false }
        return committed.isJoint || !committed.voters.contains(ReplicaID(member.number))
    }

    private func holdsVote(
        _ member: NodeID,
        in replica: Replica,
        _ committed: GroupConfiguration
    ) -> Bool {
        let id = ReplicaID(member.number)
        // A keyspace's first move does not list the members that were removed before it.
        let isTracked =
            replica.placement.move != nil
            && (replica.placement.leaving.contains(member)
                || cluster.image.keyspace(of: replica.id) == nil)
        guard !isTracked, !engine.repair.isHalted(replica) else { return false }
        let (didVote, willVote) = (
            committed.isVoter(id), replica.raft.configuration.voters.contains(id)
        )
        // A follower is never told that its own removal was committed. It has done its part once the
        // entry that starts the change is on its disk.
        if didVote != willVote, member == engine.context.node, !replica.isLeader,
            replica.raft.heldIndex(of: id) ?? .zero >= replica.raft.configurationIndex
        {
            return willVote
        }
        return didVote
    }
}
