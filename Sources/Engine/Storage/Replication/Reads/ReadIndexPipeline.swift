internal import MartletModel
internal import MartletPeerWire
internal import MartletRaftCore

/// Linearizable reads by ReadIndex (Raft thesis, section 6.4), on leaders and followers.
///
/// All reads of a group that arrive in one turn share a round.
public final class ReadIndexPipeline {
    private let context: ReplicationContext
    private let peers: PeerMessenger
    private let repair: ReplicaRepair
    private let readiness: ReadinessTracker

    init(
        _ context: ReplicationContext,
        peers: PeerMessenger,
        repair: ReplicaRepair,
        readiness: ReadinessTracker
    ) {
        self.readiness = readiness
        self.context = context
        self.peers = peers
        self.repair = repair
    }

    /// Completes `waiter` with `.readable` once the replica has applied all that is committed now.
    public func read(_ replica: Replica, for waiter: Waiter) {
        guard !repair.isHalted(replica) else { return fail(waiter, .groupDamaged) }
        guard replica.reads.waitingCount < ReplicationLimits.readsWaitingMax else {
            return fail(waiter, .tooManyRequests)
        }
        replica.reads.append(waiter, deadline: context.requestDeadline)
        context.replicas.touch(replica)
    }

    /// Opens one round for the waiting reads: in Raft on the leader, and otherwise with the leader.
    func openRound(_ replica: Replica) {
        guard replica.reads.hasWaiting || readiness.needsRound(replica),
            let leader = replica.leaderNode
        else { return }
        if replica.isLeader {
            submit(replica.reads.openRound(at: context.tick), in: replica)
        } else if replica.reads.mayAskLeader(at: context.tick) {
            let number = replica.reads.openRound(at: context.tick)
            let isWitness = replica.raft.mayWitnessReads
            peers.send(.read(replica.id, sequence: number, isWitness: isWitness), to: leader)
        }
    }

    /// Opens a round on behalf of a follower, unless the follower itself can confirm this leader.
    func receiveRequest(_ sequence: UInt64, from node: NodeID, isWitness: Bool, in replica: Replica)
    {
        if isWitness, let index = replica.raft.readIndex(witnessedBy: ReplicaID(node.number)) {
            let (id, term) = (replica.id, replica.raft.term)
            let reply = PeerItem.witnessedReadReply(
                id,
                sequence: sequence,
                index: index,
                term: term
            )
            return peers.send(reply, to: node)
        }
        guard replica.isLeader, replica.reads.roundCount < ReplicationLimits.readRoundsMax else {
            return peers.send(.readReply(replica.id, sequence: sequence, index: nil), to: node)
        }
        let number = replica.reads.openRemoteRound(node, sequence: sequence, at: context.tick)
        submit(number, in: replica)
    }

    /// Ends a round with its read index, or with nil if the leader could not confirm it.
    func finishRound(_ number: UInt64, at index: LogIndex?, in replica: Replica) {
        if let index { readiness.didConfirm(round: number, at: index, in: replica) }
        let follower =
            if let index {
                replica.reads.confirm(number, at: index)
            } else {
                replica.reads.drop(number, at: context.tick)
            }
        guard let (node, sequence) = follower else { return }
        peers.send(.readReply(replica.id, sequence: sequence, index: index), to: node)
    }

    /// Completes the reads whose index has been applied.
    func serve(_ replica: Replica) {
        replica.reads.serve(applied: replica.raft.appliedIndex) { context.complete($0, .readable) }
    }

    func tick(_ replica: Replica) {
        guard !replica.reads.isIdle else { return }
        replica.reads.expire(at: context.tick) { waiter in
            guard replica.hasKnownLeader else {
                return fail(waiter, repair.refusalWithoutLeader(replica))
            }
            context.counters.readsTimedOut += 1
            fail(waiter, .timedOut)
        }
        let retryTicks = UInt64(context.settings.readRetryTicks)
        if context.tick.number > retryTicks {
            replica.reads.retryRounds(askedBefore: Tick(context.tick.number - retryTicks))
        }
    }

    func failAll(in replica: Replica, with refusal: Refusal) {
        replica.reads.expire(at: Tick(.max)) { context.refuse($0, refusal) }
    }

    private func submit(_ number: UInt64, in replica: Replica) {
        if replica.raft.read(ReadRequest(number)) != .accepted {
            finishRound(number, at: nil, in: replica)
        }
    }

    private func fail(_ waiter: Waiter, _ refusal: Refusal) {
        context.counters.readsFailed += 1
        context.refuse(waiter, refusal)
    }
}
