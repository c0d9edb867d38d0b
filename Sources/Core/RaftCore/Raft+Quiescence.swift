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
        guard let leadership, !hasReady, leadership.isIdle(for: settings.quiesceTicks),
            commitIndex >= leadership.firstIndexOfTerm, commitIndex == log.lastIndex,
            log.durableIndex == log.lastIndex, appliedIndex == commitIndex, !configuration.isJoint
        else { return false }
        return leadership.areFollowersSettled(at: log.lastIndex, in: quorum, excusing: isSilent)
    }

    /// Schedules the final heartbeat and stops the timer; `canQuiesce` must be true.
    public mutating func quiesce() {
        leadership?.dueLastHeartbeat()
        isQuiescent = true
        timer.restart()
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
        timer.restart()
        leadership?.dueHeartbeat()
    }

    /// Wakes the leader for a request, whose own messages will wake the followers.
    mutating func wakeForRequest() {
        leadership?.didReceiveRequest()
        guard isQuiescent else { return }
        isQuiescent = false
        timer.restart()
    }

    /// Keeps a leader from counting on `peer` until it replies again, without waking the group.
    public mutating func markInactive(_ peer: ReplicaID) {
        leadership?.update(peer) { $0.isLost() }
    }

    /// Reports that the node of `peer` became unreachable or restarted.
    ///
    /// Detecting that already took an election timeout, so a quiescent follower of `peer` waits
    /// only the random part of its timeout.
    public mutating func lost(_ peer: ReplicaID) {
        markInactive(peer)
        guard isQuiescent else { return }
        wake()
        if leader == peer { timer.skipMinimum() }
    }
}
