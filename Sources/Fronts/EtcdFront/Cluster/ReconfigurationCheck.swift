internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Checks on the home shard that a membership change cannot cost the cluster its quorum.
///
/// These are the rules of etcd's `--strict-reconfig-check`, which is on by default.
struct ReconfigurationCheck {
    private let context: ShardContext

    init(_ context: ShardContext) { self.context = context }

    private var shard: Shard { context.shard }
    private var node: NodeID { shard.node }
    private var image: MetadataImage { shard.metadata ?? MetadataImage() }

    /// A closed connection reveals a killed node seconds before its missing heartbeats do.
    var downMembers: [NodeID] {
        image.members.map(\.id).filter {
            $0 != node && (shard.isDown($0) || !context.isConnected(to: $0))
        }
    }

    /// This node counts as started even before it has registered, because it already serves.
    private func startedCount(of members: [NodeID]) -> Int {
        members.count { $0 == node || image.hasStarted($0) }
    }

    private func connectedCount(of members: [NodeID]) -> Int {
        members.count { $0 == node || context.isConnected(to: $0) }
    }

    /// The control group compares whole URLs, but peers ignore the scheme when they connect.
    private func isTakenUnderOtherScheme(_ url: String) -> Bool {
        image.members.flatMap(\.peerURLs).contains { $0 != url && PeerURL($0) == PeerURL(url) }
    }

    private var noPeerListener: GRPCStatus {
        let name = context.members.first { $0.id == node }?.name ?? "NAME"
        return GRPCStatus(
            .failedPrecondition,
            "martlet: this node has no peer address, so a new member could not reach it; restart it "
                + "on the same --data-dir with --name \(name) --cluster \(name)=HOST:PORT instead of "
                + "--dev, then add the member again; see docs/operations/bootstrap.md"
        )
    }

    /// Adding needs a quorum of started members in the new configuration, and all voters reachable.
    ///
    /// A learner that replaces a failed member is exempt. Under etcd's rule the failed member would have
    /// to be removed first, which shrinks the cluster until the replacement has caught up.
    func error(adding request: MemberAddRequest) -> GRPCStatus? {
        guard context.settings.hasPeerListener else { return noPeerListener }
        if let url = request.peerURLs.first(where: isTakenUnderOtherScheme) {
            return ErrorMapping.status(of: MetadataRefusal.peerURLTaken(url))
        }
        guard !request.isLearner || !request.isReplacement else { return nil }
        let voting = image.controlVoters
        // A member beyond the control voters changes no quorum, and may be the spare that a repair needs.
        guard !image.isPlacementEnabled || voting.count < image.controlVoterLimit else {
            return nil
        }
        if !request.isLearner {
            let started = startedCount(of: voting)
            // A single member may grow to two, which is how a restored cluster begins.
            let isFirst = started == 1 && voting.count == 1
            guard isFirst || started >= (voting.count + 1) / 2 + 1 else {
                return ErrorMapping.notEnoughStarted
            }
        }
        return connectedCount(of: voting) == voting.count ? nil : ErrorMapping.unhealthy
    }

    /// Removing needs a quorum of started members among the rest, and of reachable ones.
    ///
    /// The second condition does not apply when the member itself is unreachable.
    func error(removing id: NodeID) -> GRPCStatus? {
        guard let member = image.member(id), !member.isLearner else { return nil }
        let voting = image.controlVoters
        guard voting.contains(id) else { return nil }
        let staying = voting.filter { $0 != id }
        guard startedCount(of: staying) >= staying.count / 2 + 1 else {
            return ErrorMapping.notEnoughStarted
        }
        guard id == node || context.isConnected(to: id) else { return nil }
        let active = connectedCount(of: voting)
        return active - 1 >= 1 + (voting.count - 1) / 2 ? nil : ErrorMapping.unhealthy
    }

    /// The record that starts a member's removal.
    func record(removing id: NodeID, force: Bool) -> ClusterRecord {
        .withLiveness(down: downMembers, .memberRemoval(id, force ? .force : .begin))
    }

    /// Promoting needs a quorum of started members including the new voter, and no halted keyspace.
    ///
    /// A halted keyspace cannot add a voter, so the promotion would never finish. Nor would that of a
    /// member without memory for the keyspaces.
    func error(promoting id: NodeID, halted: [GroupID]) -> GRPCStatus? {
        guard let member = image.member(id), member.isLearner || isBeingPromoted(id) else {
            return nil
        }
        if let keyspace = image.keyspaces.first(where: { halted.contains($0.group) }) {
            return ErrorMapping.standsStill(keyspace)
        }
        if let name = image.node(id)?.name, let budget = shard.keyspaces.memory?.budget(in: image),
            budget.isTooSmall(id), shard.keyspaces.memory?.blocked.members.contains(id) == true
        {
            return GRPCStatus(
                .failedPrecondition,
                "martlet: every member holds \(budget.everywhereBytes >> 20) MiB of keys, but \(name) "
                    + "has room for \(budget.limit(of: id) >> 20) MiB; restart it with more memory "
                    + "(--memory or its cgroup limit), or delete keys and compact"
            )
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
        var number = UInt64(context.randomID())
        while image.member(NodeID(number)) != nil || image.isRemoved(NodeID(number)) {
            number = max(1, (number + 1) & (.max >> 1))
        }
        return NodeID(number)
    }

    /// Whether the member is already promoted but does not vote in every group yet.
    func isBeingPromoted(_ member: NodeID) -> Bool {
        image.member(member)?.isLearner == false && shard.groupsWithout(voteOf: member) > 0
    }
}
