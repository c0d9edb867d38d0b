internal import Controller
internal import EtcdWire
internal import Groups
internal import KeyspaceModel
internal import Model

// What etcd's server checks before a change of the members is proposed (`--strict-reconfig-check`,
// on by default): that the change cannot cost the cluster its quorum, as things are now.
extension EtcdFront {
    private var image: MetadataImage { shard.metadata ?? MetadataImage() }

    /// This node is among them before the cluster has heard of it: unlike etcd's, it serves meanwhile.
    private func startedCount(of members: [NodeID]) -> Int {
        members.count { $0 == node || image.hasStarted($0) }
    }

    private func connectedCount(of members: [NodeID]) -> Int {
        members.count { $0 == node || isConnected($0) }
    }

    /// The control group compares whole URLs, but peers ignore the scheme when they connect.
    private func isTakenUnderOtherScheme(_ url: String) -> Bool {
        image.members.flatMap(\.peerURLs).contains { $0 != url && PeerURL($0) == PeerURL(url) }
    }

    /// Enough members have started for a quorum of those there will be; all others can be reached.
    ///
    /// A learner costs nobody the quorum. Etcd wants all others to be up for one, too; but where it is to
    /// replace who is down, that one would have to go first, and the cluster be smaller until it is ready.
    func objection(toAdding request: MemberAddRequest) -> GRPCStatus? {
        if let url = request.peerURLs.first(where: isTakenUnderOtherScheme) {
            return ErrorMapping.status(of: MetadataRefusal.peerURLTaken(url))
        }
        guard !request.isLearner || !request.isReplacement else { return nil }
        let voting = image.votingMembers
        if !request.isLearner {
            let started = startedCount(of: voting)
            // One alone may become two: so a cluster begins that was restored from one member.
            let isFirst = started == 1 && voting.count == 1
            guard isFirst || started >= (voting.count + 1) / 2 + 1 else {
                return ErrorMapping.notEnoughStarted
            }
        }
        return connectedCount(of: voting) == voting.count ? nil : ErrorMapping.unhealthy
    }

    /// Those that stay have a quorum of started members, and of members that can be reached; who
    /// cannot be reached may go in any case.
    func objection(toRemoving id: NodeID) -> GRPCStatus? {
        guard let member = image.member(id), !member.isLearner else { return nil }
        let voting = image.votingMembers
        let staying = voting.filter { $0 != id }
        guard startedCount(of: staying) >= staying.count / 2 + 1 else {
            return ErrorMapping.notEnoughStarted
        }
        guard id == node || isConnected(id) else { return nil }
        let active = connectedCount(of: voting)
        return active - 1 >= 1 + (voting.count - 1) / 2 ? nil : ErrorMapping.unhealthy
    }

    /// The record that starts a member's removal.
    ///
    /// A cluster with older nodes cannot track a handover. It removes a member that holds replicas only
    /// if the member is down and they all survive, or by force.
    func record(removing id: NodeID, force: Bool) -> Result<ClusterRecord, GRPCStatus> {
        let image = image
        // A closed connection reveals a killed node seconds before its missing heartbeats do.
        let down = image.members.map(\.id).filter {
            $0 != node && (shard.isDown($0) || !isConnected($0))
        }
        if shard.supportsHandover {
            return .success(.withLiveness(down: down, .memberRemoval(id, force ? .force : .begin)))
        }
        guard !force, !image.placedGroups(on: id).isEmpty else {
            return .success(.memberRemoved(id))
        }
        guard down.contains(id) else { return .failure(ErrorMapping.handoverNeedsUpgrade) }
        let lost = image.groupsWithoutMajority(on: id, down: down)
        return lost.isEmpty
            ? .success(.memberRemoved(id)) : .failure(ErrorMapping.removalLoses(lost))
    }

    /// Enough members have started for a quorum with the new voter among them, and each keyspace can take
    /// it in.
    ///
    /// Ours alone is the keyspace that stands still: whoever is to vote would wait for it without end.
    func objection(toPromoting id: NodeID) -> GRPCStatus? {
        guard let member = image.member(id), member.isLearner || isBeingPromoted(id) else {
            return nil
        }
        if let halted = image.keyspaces.first(where: { shard.isHalted($0.group) }) {
            return ErrorMapping.standsStill(halted)
        }
        guard member.isLearner else { return nil }
        let voting = image.votingMembers
        guard startedCount(of: voting) + 1 >= (voting.count + 1) / 2 + 1 else {
            return ErrorMapping.notEnoughStarted
        }
        return nil
    }

    /// A number that no member has or had; below 2⁶³, as some clients take it for signed.
    func chooseMemberID() -> NodeID {
        let image = image
        var number = UInt64(chooseLeaseID())
        while image.member(NodeID(number)) != nil || image.isRemoved(NodeID(number)) {
            number = max(1, (number + 1) & (.max >> 1))
        }
        return NodeID(number)
    }

    /// Why a learner does not serve a call; a range it serves if that need not be linearizable.
    func learnerRefusal(of method: EtcdMethod) -> GRPCStatus? {
        guard isLearner else { return nil }
        switch method {
        case .range, .status, .snapshot: return nil
        case _: return ErrorMapping.learner
        }
    }
}
