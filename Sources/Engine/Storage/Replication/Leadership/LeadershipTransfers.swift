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
    /// The number of groups with a transfer in progress.
    public private(set) var inFlightCount = 0

    private let context: ReplicationContext

    /// The quiescent groups that `transferAll` has yet to start on.
    private var backlog: [GroupID] = []
    private var resignationReason = StepDownReason.requested

    /// The transfers that have failed since one succeeded.
    private var failureCount = 0

    init(_ context: ReplicationContext) { self.context = context }

    /// Makes `node` the group's leader, if this node leads.
    ///
    /// The outcome is `.leadershipTransferred` once this node follows it, or at once if it is this node.
    /// `.notLeader`, `.notVoter` and `.tooManyRequests` come at once. `.notTransferred` means that the leader
    /// gave up, another replica won, a transfer to another node replaced this one, or the request timed out.
    public func transfer(
        _ replica: Replica,
        to node: NodeID,
        reason: StepDownReason,
        for waiter: Waiter = .none
    ) {
        let successor = ReplicaID(node.number)
        switch replica.raft.transferLeadership(to: successor) {
        case .notLeader: return context.refuse(waiter, .notLeader)
        case .notVoter: return context.refuse(waiter, .notVoter)
        case .leadsAlready: context.complete(waiter, .leadershipTransferred)
        case .begun:
            replica.lastTransfer = (reason, context.requestDeadline)
            add(waiter, for: successor, in: replica)
        }
        context.replicas.touch(replica)
    }

    /// Offers a leader's group to its likely successor, at most once per request timeout.
    public func yield(_ replica: Replica, reason: StepDownReason) {
        guard replica.isLeader, context.tick >= replica.lastTransfer?.deadline ?? .zero,
            let successor = replica.raft.likelySuccessor
        else { return }
        transfer(replica, to: NodeID(successor.number), reason: reason)
    }

    /// Transfers every group that this shard leads to its most up-to-date voter.
    ///
    /// Returns false once nothing is left that a live voter could take. Call it at each tick until then.
    /// With many groups, those in use go at once, and the quiescent ones as earlier transfers end.
    public func transferAll(reason: StepDownReason) -> Bool {
        resignationReason = reason
        var isInProgress = !backlog.isEmpty
        if backlog.isEmpty {
            for replica in context.replicas where replica.isLeader {
                if context.isPaced, replica.raft.isQuiescent, replica.id > .lastReserved {
                    backlog.append(replica.id)
                } else if transferAway(replica) {
                    isInProgress = true
                }
            }
        }
        return startBacklog() || isInProgress
    }

    /// How long a stopping node should call `transferAll`.
    ///
    /// That is two attempts of an election timeout each, and another timeout for each window of groups.
    public var shutdownTicks: Int {
        let windows = context.replicas.count / context.settings.electionsInFlightMax
        let attempts = (2 + windows) * context.settings.raft.electionTicks
        return min(
            max(ReplicationLimits.handoverTicksMin, attempts),
            ReplicationLimits.handoverTicksMax
        )
    }

    /// Continues `transferAll` for as long as the shard should not lead.
    func tick(isResigning: Bool) {
        if isResigning { _ = startBacklog() } else { (backlog, failureCount) = ([], 0) }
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

    /// Reports that the replica no longer leads, and why.
    func reportStepDown(of replica: Replica, from term: Term) {
        let transfer = replica.lastTransfer.take()
        let reason: StepDownReason =
            if !replica.raft.configuration.isVoter(context.replicaID) {
                .membership
            } else if replica.raft.term == term {
                .quorumLost
            } else if let transfer, context.tick < transfer.deadline {
                transfer.reason
            } else {
                .election
            }
        context.report(.lostLeadership(replica.id, term, reason))
    }

    func finish(_ replica: Replica, _ outcome: ReplicationOutcome) {
        guard let transfer = replica.transfer.take() else { return }
        inFlightCount -= 1
        failureCount = outcome == .leadershipTransferred ? 0 : failureCount + 1
        for waiter in transfer.waiters { context.complete(waiter, outcome) }
    }

    /// Returns whether a transfer has started or still waits.
    private func startBacklog() -> Bool {
        let window = context.settings.electionsInFlightMax
        // The peers are slow or stopping too, and would decline the other groups as well.
        if failureCount >= 4 * window { backlog = [] }
        var hasStarted = false
        while inFlightCount < window, let group = backlog.popLast() {
            if context.replicas[group].map(transferAway) == true { hasStarted = true }
        }
        return hasStarted || !backlog.isEmpty
    }

    /// Returns whether the group is being transferred.
    private func transferAway(_ replica: Replica) -> Bool {
        guard replica.raft.successor == nil else { return true }
        guard let successor = replica.raft.likelySuccessor else { return false }
        transfer(replica, to: NodeID(successor.number), reason: resignationReason)
        return true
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
        if replica.transfer == nil { inFlightCount += 1 }
        replica.transfer = transfer
    }
}
