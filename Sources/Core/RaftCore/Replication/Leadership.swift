internal import MartletModel

/// The volatile state of a leader, created on election and discarded when it steps down.
struct Leadership: Sendable {
    /// The index of this leader's no-op, whose commitment also commits all earlier entries.
    let firstIndexOfTerm: LogIndex

    /// The other replicas, voters and learners, in order of their IDs.
    private(set) var followers: [Progress]

    /// The repair state of the followers removed in this term, in case they are added again.
    private var pastRepairs: [PastRepair] = []

    var reads = ReadQueue()

    /// The leadership transfer in progress, if any.
    var transfer: LeadershipTransfer?

    var uncommittedBytes: Int

    /// See `Raft.isBatching`.
    var isBatching = false

    /// The index of the last entry proposed with `wantsReceipt`.
    var receiptIndex = LogIndex.zero
    var ticksSinceHeartbeat = 0
    private var isHeartbeatDue = true

    /// Whether the heartbeat that is due is the last before the group quiesces.
    private var isHeartbeatLast = false

    /// Whether there may be something to send.
    private(set) var hasWork = true

    init(
        firstIndexOfTerm: LogIndex,
        followers: [Progress],
        uncommittedBytes: Int
    ) {
        self.firstIndexOfTerm = firstIndexOfTerm
        self.followers = followers
        self.uncommittedBytes = uncommittedBytes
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

    /// Returns the last index that a follower holds at least in memory; zero if unknown or damaged.
    func receivedIndex(of replica: ReplicaID) -> LogIndex {
        look(at: replica) { $0.countedReceivedIndex } ?? .zero
    }

    /// Returns a follower's `Progress.repairState`, or nil for an unknown replica.
    func repair(of replica: ReplicaID) -> (id: RepairID, point: LogIndex?)? {
        look(at: replica) { $0.repairState }
    }

    func confirmedRound(of replica: ReplicaID) -> UInt64 {
        look(at: replica) { $0.confirmedRound } ?? 0
    }

    /// Reads from a follower's progress without copying it; returns nil for an unknown replica.
    private func look<Value>(at replica: ReplicaID, _ known: (Progress) -> Value) -> Value? {
        for position in followers.indices where followers[position].replica == replica {
            return known(followers[position])
        }
        return nil
    }

    func isRecentlyActive(_ replica: ReplicaID) -> Bool {
        followers.contains { $0.replica == replica && $0.isRecentlyActive }
    }

    /// The lowest match index among recently active followers, or nil if there are none.
    var lowestActiveMatchIndex: LogIndex? {
        followers.lazy.filter { $0.isRecentlyActive || $0.wasRecentlyActive }
            .map(\.matchIndex).min()
    }

    mutating func forgetActivity() {
        for position in followers.indices { followers[position].forgetActivity() }
    }

    /// Replaces the followers with the sorted list `others`, keeping the progress of those that
    /// stay.
    mutating func follow(_ others: [ReplicaID], _ beginning: (ReplicaID) -> Progress) {
        let known = followers
        followers = others.map { replica in
            if let staying = known.first(where: { $0.replica == replica }) { return staying }
            var new = beginning(replica)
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
        summonSuccessor(of: log, into: &broadcast)
    }

    /// Sends a voter or learner a heartbeat that carries the newest open read round.
    private func sendHeartbeat(
        to follower: Progress,
        isLast: Bool,
        into broadcast: inout Broadcast
    ) {
        let heartbeat = Heartbeat(
            commitIndex: broadcast.commitIndex(heldBy: follower),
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
    private mutating func emitSnapshot(_ mark: SnapshotMetadata, into broadcast: inout Broadcast) {
        guard isRecentlyActive else { return }
        broadcast.send(.installSnapshot(mark), to: replica)
        sentSnapshot(at: mark.index)
    }
}
