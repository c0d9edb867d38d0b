internal import MartletModel

/// The volatile state of a leader, created on election and discarded when it steps down.
struct Leadership: Sendable {
    private struct Transfer {
        let successor: ReplicaID

        /// The ticks since the transfer started; it is aborted at `electionTicks`.
        var ticks = 0

        /// Cleared at each heartbeat, so that a lost `timeoutNow` is resent.
        var isTimeoutNowSent = false
    }

    private let leader: ReplicaID

    /// The index of this leader's no-op, whose commitment also commits all earlier entries.
    let firstIndexOfTerm: LogIndex

    /// The other replicas, voters and learners, in order of their IDs.
    private(set) var followers: [Progress] = []

    /// The repair state of the followers removed in this term, in case they are added again.
    private var pastRepairs: [PastRepair] = []

    private(set) var reads = ReadQueue()

    /// The leadership transfer in progress, if any.
    private var transfer: Transfer?

    private(set) var uncommittedBytes: Int

    /// See `Raft.isBatching`.
    var isBatching = false

    /// The index of the last entry proposed with `wantsReceipt`.
    var receiptIndex = LogIndex.zero
    private var ticksSinceRequest: Int
    private var ticksSinceHeartbeat = 0
    private var isHeartbeatDue = true

    /// Whether the heartbeat that is due is the last before the group quiesces.
    private var isHeartbeatLast = false

    /// Whether there may be something to send.
    private(set) var hasWork = true

    /// Starts a term, before its no-op is appended to `log`.
    init(of leader: ReplicaID, log: RaftLog, commitIndex: LogIndex, settings: RaftSettings) {
        self.leader = leader
        firstIndexOfTerm = log.lastIndex.next
        uncommittedBytes = log.weight(from: commitIndex.next, through: log.lastIndex)
        ticksSinceRequest = settings.quiesceTicks
    }

    /// Schedules heartbeats, and repeats or aborts a leadership transfer.
    mutating func tick(_ settings: RaftSettings) {
        ticksSinceRequest += 1
        ticksSinceHeartbeat += 1
        transfer?.ticks += 1
        if ticksSinceHeartbeat >= settings.heartbeatTicks {
            dueHeartbeat()
            transfer?.isTimeoutNowSent = false
        }
        if let ticks = transfer?.ticks, ticks >= settings.electionTicks { abortTransfer() }
    }

    mutating func wake() { hasWork = true }

    mutating func dueHeartbeat() {
        isHeartbeatDue = true
        ticksSinceHeartbeat = 0
        isHeartbeatLast = false
        hasWork = true
    }

    mutating func dueLastHeartbeat() {
        dueHeartbeat()
        isHeartbeatLast = true
    }

    func matchIndex(of replica: ReplicaID) -> LogIndex {
        look(at: replica) { $0.countedIndex } ?? .zero
    }

    /// Returns a follower's `Progress.repairState`, or nil for an unknown replica.
    func repair(of replica: ReplicaID) -> (id: RepairID, point: LogIndex?)? {
        look(at: replica) { $0.repairState }
    }

    /// Reads from a follower's progress without copying it; returns nil for an unknown replica.
    private func look<Value>(at replica: ReplicaID, _ known: (Progress) -> Value) -> Value? {
        for position in followers.indices where followers[position].replica == replica {
            return known(followers[position])
        }
        return nil
    }

    /// The lowest match index among recently active followers, or nil if there are none.
    var lowestActiveMatchIndex: LogIndex? {
        followers.lazy.filter { $0.isResponsive }.map(\.matchIndex).min()
    }

    /// Returns whether a quorum has replied since the last check, and starts a new interval.
    mutating func checkQuorum(_ quorum: JointQuorum) -> Bool {
        let outcome = quorum.outcome {
            $0 == leader || look(at: $0) { $0.isRecentlyActive } == true
        }
        for position in followers.indices { followers[position].forgetActivity() }
        return outcome == .won
    }

    /// See `Raft.isCaughtUp`.
    func isCaughtUp(_ replica: ReplicaID, lastIndex: LogIndex) -> Bool {
        let needed = max(1, lastIndex.number - lastIndex.number / Limits.learnerLagShare)
        return look(at: replica) { $0.isResponsive && $0.countedIndex.number >= needed } ?? false
    }

    /// Tracks exactly the other replicas of `configuration`, keeping the progress of those that stay.
    mutating func follow(
        _ configuration: GroupConfiguration,
        nextIndex: LogIndex,
        _ settings: RaftSettings
    ) {
        let others = configuration.replicas.filter { $0 != leader }
        let window = InflightWindow(
            countMax: settings.inflightAppendsMax,
            weightMax: settings.inflightBytesMax
        )
        let known = followers
        followers = others.map { replica in
            if let staying = known.first(where: { $0.replica == replica }) { return staying }
            var new = Progress(replica: replica, nextIndex: nextIndex, window: window)
            if let past = pastRepairs.first(where: { $0.replica == replica }) { new.resume(past) }
            return new
        }
        pastRepairs += known.compactMap(\.pastRepair)
        pastRepairs.removeAll { others.contains($0.replica) }
        if let successor = transfer?.successor, !others.contains(successor) { transfer = nil }
        wake()
    }

    /// Mutates a follower's progress in place; does nothing for an unknown replica.
    mutating func update(_ replica: ReplicaID, _ change: (inout Progress) -> Void) {
        guard let position = followers.firstIndex(where: { $0.replica == replica }) else { return }
        change(&followers[position])
        hasWork = true
    }
}

// Replication.
extension Leadership {
    mutating func didAppend(weight: Int) {
        uncommittedBytes += weight
        wake()
    }

    /// Handles a reply to an append; returns whether more entries may now be committed.
    mutating func receive(_ reply: AppendReply, from follower: ReplicaID, log: RaftLog) -> Bool {
        switch reply {
        case .accepted(let matchIndex):
            // A correct follower cannot match beyond the end of the leader's log.
            guard matchIndex <= log.lastIndex else { return false }
            update(follower) {
                $0.isRecentlyActive = true
                $0.accepted(upTo: matchIndex, firstIndex: log.firstIndex)
            }
            return true
        case .received(let lastIndex):
            guard lastIndex <= log.lastIndex else { return false }
            update(follower) {
                $0.isRecentlyActive = true
                $0.received(upTo: lastIndex)
            }
        case .rejected(let previousIndex, let hintIndex, let hintTerm):
            // Use the hint's term to skip the leader's own entries that cannot match.
            let hint = log.lastPossibleAgreement(at: hintIndex, term: hintTerm)
            update(follower) {
                $0.isRecentlyActive = true
                $0.rejected(at: previousIndex, hint: hint.index)
            }
        }
        return false
    }

    mutating func receive(_ reply: HeartbeatReply, from follower: ReplicaID, lastIndex: LogIndex) {
        let lastRound = reads.lastNumber
        update(follower) {
            $0.isRecentlyActive = true
            $0.answeredHeartbeat(lastIndex: lastIndex)
            if let round = reply.round, round.number <= lastRound { $0.confirmed(round.number) }
        }
    }

    /// Commits the highest entry of this term that is durable on a quorum (Raft §5.4.2).
    ///
    /// Returns its index if it is new. The leader counts itself only as far as its log is synced.
    mutating func commit(after old: LogIndex, of log: RaftLog, by quorum: JointQuorum) -> LogIndex?
    {
        let own = log.durableIndex.number
        let agreed = LogIndex(quorum.reached { $0 == leader ? own : matchIndex(of: $0).number })
        guard agreed > old, agreed >= firstIndexOfTerm else { return nil }
        uncommittedBytes -= log.weight(from: old.next, through: agreed)
        wake()
        return agreed
    }

    /// See `Raft.replicatedIndex`.
    func replicatedIndex(lastIndex: LogIndex, in quorum: JointQuorum) -> LogIndex? {
        let agreed = quorum.reached {
            $0 == leader ? lastIndex.number : look(at: $0) { $0.countedReceivedIndex.number } ?? 0
        }
        return agreed >= firstIndexOfTerm.number ? LogIndex(agreed) : nil
    }
}

// Reads (thesis §6.4).
extension Leadership {
    mutating func add(_ request: ReadRequest) {
        reads.add(request)
        wake()
    }

    /// Starts a heartbeat round for the waiting reads, once an entry of this term is committed.
    mutating func beginReadRound(
        at commitIndex: LogIndex,
        by quorum: JointQuorum,
        into readable: inout [ReadableRound]
    ) {
        guard reads.canOpenRound, commitIndex >= firstIndexOfTerm else { return }
        reads.beginRound(at: commitIndex)
        dueHeartbeat()
        confirmReads(by: quorum, into: &readable)
    }

    /// Releases the reads of all rounds through the latest one that a quorum has acknowledged.
    ///
    /// The leader counts itself, so a sole voter needs no messages.
    mutating func confirmReads(by quorum: JointQuorum, into readable: inout [ReadableRound]) {
        let lastRound = reads.lastNumber
        guard lastRound > 0 else { return }
        let confirmed = quorum.reached {
            $0 == leader ? lastRound : look(at: $0) { $0.confirmedRound } ?? 0
        }
        reads.confirm(upTo: min(confirmed, lastRound), into: &readable)
        wake()
    }
}

// Quiescence.
extension Leadership {
    mutating func didReceiveRequest() { ticksSinceRequest = 0 }

    /// Whether no request has come for `ticks`, and no read or leadership transfer is pending.
    func isIdle(for ticks: Int) -> Bool {
        ticksSinceRequest >= ticks && transfer == nil && reads.isIdle
    }

    /// Whether the replicas that are not silent form a quorum and are all up to date.
    func areFollowersSettled(
        at lastIndex: LogIndex,
        in quorum: JointQuorum,
        excusing isSilent: (ReplicaID) -> Bool
    ) -> Bool {
        let outcome = quorum.outcome { $0 == leader || !isSilent($0) }
        guard outcome == .won else { return false }
        return followers.allSatisfy { $0.isSettled(at: lastIndex) || isSilent($0.replica) }
    }
}

// Leadership transfer.
extension Leadership {
    var successor: ReplicaID? { transfer?.successor }

    /// Returns the most up-to-date eligible follower that is responsive, intact and has not declined.
    func likelySuccessor(where isEligible: (ReplicaID) -> Bool) -> ReplicaID? {
        followers.filter {
            isEligible($0.replica) && $0.isResponsive && $0.repair == nil && !$0.hasDeclined
        }
        .max { $0.matchIndex < $1.matchIndex }?.replica
    }

    mutating func beginTransfer(to successor: ReplicaID) {
        transfer = Transfer(successor: successor)
        wake()
    }

    mutating func abortTransfer() { transfer = nil }

    /// Aborts the transfer if the successor rejects a vote after it was sent `timeoutNow`.
    ///
    /// Rejections from the original election arrive earlier, before the successor has caught up.
    mutating func endTransfer(refusedBy replica: ReplicaID) {
        guard let transfer, transfer.successor == replica, transfer.isTimeoutNowSent else { return }
        self.transfer = nil
        update(replica) { $0.declined() }
    }

    /// Sends `timeoutNow` once the leader's entire log is durable on the successor.
    private mutating func sendTimeoutNow(of log: RaftLog, into broadcast: inout Broadcast) {
        guard let transfer, !transfer.isTimeoutNowSent,
            matchIndex(of: transfer.successor) == log.lastIndex
        else { return }
        self.transfer?.isTimeoutNowSent = true
        broadcast.send(.timeoutNow, to: transfer.successor)
    }
}

// Sending.
extension Leadership {
    /// Emits all due heartbeats, appends and snapshots, followed by any `timeoutNow`.
    mutating func emit(
        from log: RaftLog,
        snapshot: SnapshotMetadata,
        into broadcast: inout Broadcast
    ) {
        guard hasWork else { return }
        hasWork = false
        broadcast.receiptIndex = receiptIndex
        broadcast.lastIndex = isBatching ? log.writtenIndex : log.lastIndex
        for position in followers.indices {
            if isHeartbeatDue {
                let isLast = isHeartbeatLast && followers[position].isSettled(at: log.lastIndex)
                sendHeartbeat(to: followers[position], isLast: isLast, into: &broadcast)
            }
            followers[position].emit(from: log, snapshot: snapshot, into: &broadcast)
        }
        isHeartbeatDue = false
        isHeartbeatLast = false
        sendTimeoutNow(of: log, into: &broadcast)
    }

    /// Sends a voter or learner a heartbeat that carries the newest open read round.
    private func sendHeartbeat(
        to follower: Progress,
        isLast: Bool,
        into broadcast: inout Broadcast
    ) {
        let heartbeat = Heartbeat(
            commitIndex: min(follower.matchIndex, broadcast.commitIndex),
            round: reads.openRound,
            isLast: isLast
        )
        broadcast.send(.heartbeat(heartbeat), to: follower.replica)
    }
}

extension Progress {
    /// Sends what the mode and the window allow.
    mutating func emit(
        from log: RaftLog,
        snapshot: SnapshotMetadata,
        into broadcast: inout Broadcast
    ) {
        while !isWaiting {
            guard let previousTerm = log.term(at: nextIndex.previous) else {
                return emitSnapshot(snapshot, into: &broadcast)
            }
            let hasEntries = nextIndex <= broadcast.lastIndex && !window.isFull
            let canWaitForBatch =
                broadcast.lastIndex < log.lastIndex && awaitedIndex <= toldCommitIndex
            // An empty append can carry the commit index despite a full window, but only for sent
            // entries.
            let hasCommit =
                broadcast.tellsCommits && !canWaitForBatch
                && min(broadcast.commitIndex, nextIndex.previous) > toldCommitIndex
            guard hasEntries || hasCommit || isOwedAppend else { return }
            let batch =
                hasEntries
                ? broadcast.entries(from: nextIndex, of: log) : EntryBatch(first: nextIndex)
            emitAppend(batch, after: previousTerm, into: &broadcast)
        }
    }

    private mutating func emitAppend(
        _ batch: EntryBatch,
        after previousTerm: Term,
        into broadcast: inout Broadcast
    ) {
        let previous = nextIndex.previous
        let append = AppendEntries(
            previousIndex: previous,
            previousTerm: previousTerm,
            entries: batch.entries,
            commitIndex: broadcast.commitIndex,
            wantsReceipt: !batch.entries.isEmpty && batch.first <= broadcast.receiptIndex
        )
        broadcast.send(.append(append), to: replica)
        let lastIndex = previous + batch.entries.count
        sentAppend(batch, commitIndex: min(broadcast.commitIndex, lastIndex))
    }

    /// Sends a snapshot in place of compacted entries, unless the follower is inactive.
    private mutating func emitSnapshot(
        _ metadata: SnapshotMetadata,
        into broadcast: inout Broadcast
    ) {
        guard isRecentlyActive else { return }
        broadcast.send(.installSnapshot(metadata), to: replica)
        sentSnapshot(at: metadata.index)
    }
}
