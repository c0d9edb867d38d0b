public import MartletModel
internal import MartletRaftCore

/// The requests that wait for one leadership transfer.
struct PendingTransfer {
    let successor: ReplicaID

    /// Ends the wait if the election never does.
    let deadline: Tick

    var waiters: [Waiter] = []
}

/// Transfers leadership (Raft thesis, section 3.10).
///
/// Proposals are queued until a transfer ends.
public final class LeadershipTransfers {
    private let context: ReplicationContext

    init(_ context: ReplicationContext) { self.context = context }

    /// Makes `node` the group's leader, if this node leads.
    ///
    /// The outcome is `.leadershipTransferred` once this node follows it, or at once if it is this node.
    /// `.notLeader`, `.notVoter` and `.tooManyRequests` come at once. `.notTransferred` means that the leader
    /// gave up, another replica won, a transfer to another node replaced this one, or the request timed out.
    public func transfer(_ replica: Replica, to node: NodeID, for waiter: Waiter = .none) {
        let successor = ReplicaID(node.number)
        switch replica.raft.transferLeadership(to: successor) {
        case .notLeader: return context.refuse(waiter, .notLeader)
        case .notVoter: return context.refuse(waiter, .notVoter)
        case .leadsAlready: context.complete(waiter, .leadershipTransferred)
        case .begun: add(waiter, for: successor, in: replica)
        }
        context.replicas.touch(replica)
    }

    /// Transfers every group that this shard leads to its most up-to-date voter.
    ///
    /// Returns false once nothing is left that a live voter could take. Call it at each tick until then.
    public func transferAll() -> Bool {
        var isInProgress = false
        for replica in context.replicas where replica.isLeader {
            if replica.raft.successor == nil {
                guard let successor = replica.raft.likelySuccessor else { continue }
                transfer(replica, to: NodeID(successor.number))
            }
            isInProgress = true
        }
        return isInProgress
    }

    /// How long a stopping node should call `transferAll`: two attempts of an election timeout each.
    public var shutdownTicks: Int {
        let attempts = 2 * context.settings.raft.electionTicks
        return min(
            max(ReplicationLimits.handoverTicksMin, attempts),
            ReplicationLimits.handoverTicksMax
        )
    }

    /// Answers the waiters once the outcome is known.
    ///
    /// While no leader is known, they keep waiting.
    func update(_ replica: Replica) {
        guard let transfer = replica.transfer else { return }
        if context.tick >= transfer.deadline { return finish(replica, .refused(.notTransferred)) }
        guard let leader = replica.raft.leader else { return }
        if leader == transfer.successor {
            finish(replica, .leadershipTransferred)
        } else if !replica.isLeader || replica.raft.successor != transfer.successor {
            finish(replica, .refused(.notTransferred))
        }
    }

    func finish(_ replica: Replica, _ outcome: ReplicationOutcome) {
        guard let transfer = replica.transfer.take() else { return }
        for waiter in transfer.waiters { context.complete(waiter, outcome) }
    }

    private func add(_ waiter: Waiter, for successor: ReplicaID, in replica: Replica) {
        if replica.transfer?.successor != successor { finish(replica, .refused(.notTransferred)) }
        var transfer =
            replica.transfer
            ?? PendingTransfer(successor: successor, deadline: context.requestDeadline)
        guard transfer.waiters.count < ReplicationLimits.transferWaitersMax else {
            return context.refuse(waiter, .tooManyRequests)
        }
        transfer.waiters.append(waiter)
        replica.transfer = transfer
    }
}
