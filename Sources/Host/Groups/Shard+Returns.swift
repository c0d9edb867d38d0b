internal import Controller
internal import Model
internal import RaftCore

// Leaderships go back to whom they were planned for: after a restart of all nodes most groups are led
// by who came up first. Which ones, and how often it is tried, `LeadershipReturns` decides.
extension Shard {
    /// Looks at all groups that are led here; those at rest, too, have no ticks of their own.
    func passTickForReturns() {
        guard takesOffice else { return }
        switch tick.number % Limits.ticksBetweenReturns {
        case 0: offerLeaderships(urgent: [])
        case Limits.ticksBetweenReturns - Limits.ticksToKeepUp:
            for group in groups where group.isLeader {
                group.successorsIndex = group.raft.commitIndex
            }
        case _: return
        }
    }

    /// Hands over what others should lead and can: they vote, keep up, and were not long ago started.
    ///
    /// A leader takes no proposals until its successor's disk has the whole log: with one that is slow,
    /// or is repaired, clients would wait.
    func offerLeaderships(urgent: Set<GroupID>) {
        var successors: [GroupID: ReplicaID] = [:]
        var ready: [GroupID] = []
        for group in groups where group.isLeader && group.raft.successor == nil {
            guard let planned = group.placement.plannedLeader, planned != node,
                case let successor = ReplicaID(planned.number),
                group.raft.configuration.voters.contains(successor),
                group.raft.isCaughtUp(successor),
                group.raft.heldIndex(of: successor) ?? .zero >= group.successorsIndex,
                liveness.isSteady(planned, at: tick, for: Limits.ticksUntilSteady)
            else { continue }
            ready.append(group.id)
            successors[group.id] = successor
        }
        // What is asked for goes first.
        let ordered = ready.filter(urgent.contains) + ready.filter { !urgent.contains($0) }
        for group in returns.choose(among: ordered, urgent: urgent, at: tick) {
            guard let successor = successors[group] else { continue }
            transferLeadership(of: group, to: NodeID(successor.number), for: .none)
        }
    }
}
