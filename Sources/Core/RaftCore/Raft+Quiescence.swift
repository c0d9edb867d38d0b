public import MartletModel

// Quiescence lets an idle group run without ticks or messages, so that a node can host thousands
// (like CockroachDB's quiesced ranges and TiKV's hibernated regions).
//
// When its followers are up to date, a leader sends a final heartbeat, and they all stop their
// timers. Node-level heartbeats take over failure detection: the host reports when a node becomes
// unreachable or returns.
//
// Quiescence affects liveness only, because election and commit rules are unchanged. Every message
// wakes its receiver, except the final heartbeat and late heartbeat replies. A deposed quiescent
// leader cannot serve stale reads, because every read needs a quorum round.
extension Raft {
    /// Whether this replica is a leader with no pending work and up-to-date followers.
    ///
    /// Replicas for which `isSilent` is true are ignored as long as a quorum remains, so that an
    /// unreachable node does not keep groups awake. The host must wake them when it returns.
    public func canQuiesce(excusing isSilent: (ReplicaID) -> Bool) -> Bool {
        guard let leadership, !hasReady, leadership.isAtRest,
            quietTicks >= settings.quiesceTicks,
            commitIndex >= leadership.firstIndexOfTerm, commitIndex == log.lastIndex,
            log.durableIndex == log.lastIndex, appliedIndex == commitIndex,
            configuration.outgoingVoters.isEmpty
        else { return false }
        let isHeard = quorum.outcome { $0 == replica || !isSilent($0) }
        guard isHeard == .won else { return false }
        return leadership.followers.allSatisfy {
            $0.isSettled(at: log.lastIndex) || isSilent($0.replica)
        }
    }

    /// Schedules the final heartbeat and stops the timer; `canQuiesce` must be true.
    public mutating func quiesce() {
        leadership?.dueLastHeartbeat()
        isQuiescent = true
        ticksElapsed = 0
    }

    /// Whether `message` is a late heartbeat reply from an up-to-date follower to a quiescent
    /// leader.
    ///
    /// Waking for these would prevent groups on high-latency links from ever quiescing.
    func isLateAnswer(_ message: Message) -> Bool {
        guard isQuiescent, message.term == state.term, case .heartbeatReply = message.body else {
            return false
        }
        return leadership?.matchIndex(of: message.source) == log.lastIndex
    }

    /// Leaves quiescence; a leader also schedules a heartbeat, which wakes its followers.
    public mutating func wake() {
        guard isQuiescent else { return }
        isQuiescent = false
        ticksElapsed = 0
        leadership?.dueHeartbeat()
    }

    /// Wakes the leader for a request, whose own messages will wake the followers.
    mutating func noteRequest() {
        quietTicks = 0
        guard isQuiescent else { return }
        isQuiescent = false
        ticksElapsed = 0
    }

    /// Reports that the node of `peer` became unreachable or restarted.
    ///
    /// Detecting that already took an election timeout, so a quiescent follower of `peer` waits
    /// only the random part of its timeout.
    public mutating func lost(_ peer: ReplicaID) {
        leadership?.update(peer) { $0.isLost() }
        guard isQuiescent else { return }
        wake()
        if leader == peer { ticksElapsed = settings.electionTicks }
    }
}

extension Leadership {
    /// Whether no read or leadership transfer is pending.
    var isAtRest: Bool { transfer == nil && reads.isIdle }
}

extension Progress {
    /// Whether the follower is intact, recently active and durable through `lastIndex`.
    ///
    /// Activity is required because a restarted node may have lost data without the leader knowing.
    func isSettled(at lastIndex: LogIndex) -> Bool {
        mode == .replicate && matchIndex == lastIndex && repairState.point == nil
            && (isRecentlyActive || wasRecentlyActive)
    }
}
