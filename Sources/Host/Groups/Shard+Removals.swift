internal import Controller
public import Model
internal import RaftCore

// Liveness as an input to placement, and the control leader's part in removing members.
extension Shard {
    /// Whether a node has sent no heartbeat for `Limits.electionTimeoutsUntilDown`, or is not a peer.
    public func isDown(_ peer: NodeID) -> Bool {
        let election = settings.raft.electionTicks
        let ticks = min(
            election * Limits.electionTimeoutsUntilDown,
            election + Limits.ticksFromSilentToDownMax
        )
        return peer != node && liveness.isSilent(peer, at: tick, for: ticks)
    }

    /// The members that `isDown`, sorted by ID.
    public var downMembers: [NodeID] { metadata?.members.map(\.id).filter(isDown) ?? [] }

    /// Whether a majority of the voters is up; if not, this node may be the one that is cut off.
    public var reachesMajority: Bool {
        let voters = metadata?.votingMembers ?? []
        return voters.count { !isDown($0) } > voters.count / 2
    }

    /// Whether every registered node understands `ClusterRecord.memberRemoval` and `withLiveness`.
    public var supportsHandover: Bool { commonLevel >= .lifecycle }

    func addingLiveness(to record: ClusterRecord) -> ClusterRecord {
        guard record.dependsOnLiveness, knowsNodes, supportsHandover, reachesMajority else {
            return record
        }
        let down = downMembers
        return down.isEmpty ? record : .withLiveness(down: down, record)
    }

    /// On the control leader, removes a leaving member that has finished its handover.
    func passTickForRemovals() {
        guard tick.number % UInt64(Limits.ticksBetweenMemberChecks) == 0,
            let control = place(of: .control).map({ groups[$0] }), control.isLeader,
            control.raft.isSettled, let image = metadata
        else { return }
        for member in image.leavingMembers {
            #if MARTLET_MUTANTS
            if settings.mutant == .removalSkipsHandover {
                return propose(.memberRemoved(member.id))
            }
            #endif
            guard image.canFinishRemoval(of: member, down: downMembers) else { continue }
            // Live nodes may have damaged replicas. Only a leader proves that a group has a majority.
            let survives =
                !isDown(member.id)
                || image.placedGroups(on: member.id).allSatisfy { leader(of: $0.group) != nil }
            if survives { return propose(.memberRemoval(member.id, .finish)) }
        }
    }
}
