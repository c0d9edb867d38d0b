internal import MartletModel

/// The leader's replication state for one follower.
///
/// Invariant: `matchIndex < nextIndex ≤ the leader's last index + 1`.
struct Progress: Sendable {
    enum Mode: Sendable, Equatable {
        /// The match point is unknown, so one append is sent at a time until one is accepted.
        case probe(isWaiting: Bool)

        /// The logs match at `matchIndex`, and appends are pipelined within the window.
        case replicate

        /// A snapshot at this index is in flight; appends pause until it arrives or fails.
        case snapshot(LogIndex)
    }

    let replica: ReplicaID

    /// The highest index known to be on this replica's disk and equal to the leader's.
    private(set) var matchIndex: LogIndex = .zero

    /// The highest index reported as in memory; entries above `matchIndex` may since have been
    /// lost.
    private var receivedIndex: LogIndex = .zero

    private(set) var nextIndex: LogIndex
    private(set) var mode = Mode.probe(isWaiting: false)
    private(set) var window: InflightWindow

    /// The highest commit index sent in an append, lowered when probing restarts.
    private(set) var toldCommitIndex: LogIndex = .zero

    /// The last entry that a client of this follower waits for.
    var awaitedIndex: LogIndex = .zero

    /// The highest read round that the follower has acknowledged.
    private(set) var confirmedRound: UInt64 = 0

    /// Whether the follower has replied since the last quorum check.
    ///
    /// The previous interval's value is in `wasRecentlyActive`.
    var isRecentlyActive = false
    private var wasRecentlyActive = false

    var isResponsive: Bool { isRecentlyActive || wasRecentlyActive }

    /// Whether the follower has declined a leadership transfer since the last quorum check.
    private(set) var hasDeclined = false

    /// Whether an append, even an empty one, is due in order to detect lost messages.
    private(set) var isOwedAppend = true

    /// The repair in progress, during which the follower's log counts towards no quorum.
    private(set) var repair: FollowersRepair?

    /// The highest repair ID that the follower has reported, or zero if none.
    private var lastRepair = RepairID(0)

    init(replica: ReplicaID, nextIndex: LogIndex, window: InflightWindow) {
        self.replica = replica
        self.nextIndex = nextIndex
        self.window = window
    }

    /// Whether the follower is intact, recently active and durable through `lastIndex`.
    ///
    /// Activity is required because a restarted node may have lost data without the leader knowing.
    func isSettled(at lastIndex: LogIndex) -> Bool {
        mode == .replicate && matchIndex == lastIndex && repairState.point == nil && isResponsive
    }

    var isWaiting: Bool {
        switch mode {
        case .probe(let isWaiting): isWaiting
        case .replicate: false
        case .snapshot: true
        }
    }
}

// Replies from the follower.
extension Progress {
    /// Handles an acknowledgement through `index`, ending a repair if it reaches the repair point.
    mutating func accepted(upTo index: LogIndex, firstIndex: LogIndex) {
        if let repair {
            // A lower index was acknowledged before the follower lost its data.
            guard index >= repair.point else { return }
            self.repair = nil
        }
        held(upTo: index, firstIndex: firstIndex)
    }

    /// Records that the follower's durable log matches through `index`, even during a repair.
    mutating func held(upTo index: LogIndex, firstIndex: LogIndex) {
        let isNews = index > matchIndex
        if isNews {
            matchIndex = index
            nextIndex = max(nextIndex, index.next)
        }
        switch mode {
        case .probe:
            // An acknowledgement below the match index is stale and does not end probing.
            if index == matchIndex { replicate() }
        case .replicate:
            window.free(upTo: index)
        case .snapshot:
            if isNews && matchIndex.next >= firstIndex { replicate() }
        }
    }

    /// Records that the follower's log matches through `index`, at least in memory.
    mutating func received(upTo index: LogIndex) { receivedIndex = max(receivedIndex, index) }

    /// Handles a rejection at `index` with a possible match at `hint`, ignoring stale ones.
    mutating func rejected(at index: LogIndex, hint: LogIndex) {
        switch mode {
        case .replicate:
            // Appends were lost, so probe again from the match index.
            if index > matchIndex { probe(from: matchIndex.next) }
        case .probe:
            guard nextIndex.previous == index else { return }
            probe(from: max(min(index, hint.next), matchIndex.next))
        case .snapshot:
            break
        }
    }

    /// Marks the follower inactive, so that it gets no snapshot and is not chosen as successor.
    mutating func isLost() {
        isRecentlyActive = false
        wasRecentlyActive = false
    }

    mutating func declined() { hasDeclined = true }

    /// Schedules an append to a responsive but lagging follower, to detect lost messages.
    mutating func heard(lastIndex: LogIndex) {
        switch mode {
        case .probe:
            mode = .probe(isWaiting: false)
            isOwedAppend = true
        case .replicate:
            isOwedAppend = isOwedAppend || matchIndex < lastIndex
        case .snapshot:
            break
        }
    }

    /// The follower answered a heartbeat with an ordinary reply, which a damaged replica never sends.
    ///
    /// If a repair is still recorded, the acknowledgement that ended it was lost. An empty append asks
    /// for another; without one, an idle group would never count or promote the follower.
    mutating func answeredHeartbeat(lastIndex: LogIndex) {
        heard(lastIndex: lastIndex)
        if repair != nil, mode == .replicate { isOwedAppend = true }
    }

    /// Starts a new activity interval after a quorum check.
    mutating func forgetActivity() {
        wasRecentlyActive = isRecentlyActive
        isRecentlyActive = false
        hasDeclined = false
    }

    mutating func confirmed(_ round: UInt64) { confirmedRound = max(confirmedRound, round) }

    /// Returns to probing after a snapshot transfer has finished or failed.
    mutating func snapshotEnded(isDelivered: Bool) {
        guard case .snapshot(let index) = mode else { return }
        probe(from: isDelivered ? max(matchIndex, index).next : matchIndex.next)
        // Wait for the acknowledgement or, after a failure, for the next heartbeat reply.
        mode = .probe(isWaiting: true)
        isOwedAppend = false
    }

    private mutating func probe(from index: LogIndex) {
        mode = .probe(isWaiting: false)
        nextIndex = index
        receivedIndex = matchIndex
        toldCommitIndex = min(toldCommitIndex, index.previous)
        window.clear()
        isOwedAppend = true
    }

    private mutating func replicate() {
        mode = .replicate
        nextIndex = matchIndex.next
        window.clear()
        isOwedAppend = false
    }
}

// Repair.
extension Progress {
    /// The match index for quorum purposes, which is zero during a repair.
    var countedIndex: LogIndex { repair == nil ? matchIndex : .zero }

    /// Like `countedIndex`, but including entries that may be only in memory.
    var countedReceivedIndex: LogIndex {
        repair == nil ? max(matchIndex, receivedIndex) : .zero
    }

    /// The latest repair ID, with its repair point if that repair is still in progress.
    var repairState: (id: RepairID, point: LogIndex?) { (lastRepair, repair?.point) }

    /// The state to retain if the follower is removed, or nil if it never reported a repair.
    var pastRepair: PastRepair? {
        guard lastRepair != RepairID(0) else { return nil }
        return PastRepair(replica: replica, id: lastRepair, remainder: repair)
    }

    /// Restores the repair state of a follower that was removed and added again.
    ///
    /// It may already know the old repair point, and its acknowledgements would be ignored if the
    /// leader chose a later one.
    mutating func resume(_ past: PastRepair) {
        lastRepair = past.id
        repair = past.remainder
    }

    /// Starts a repair and resets the match index to `heldIndex`, the only way it can decrease.
    mutating func beginRepair(_ id: RepairID, upTo point: LogIndex, heldIndex: LogIndex) {
        lastRepair = id
        repair = FollowersRepair(point: point)
        isRecentlyActive = true
        matchIndex = heldIndex
        probe(from: heldIndex.next)
    }
}

/// The leader's record of a follower's repair.
struct FollowersRepair: Sendable {
    /// The index of the entry that completes the repair.
    let point: LogIndex
}

/// The last repair of a follower that has left.
struct PastRepair: Sendable {
    let replica: ReplicaID
    let id: RepairID

    /// The unfinished repair, or nil if it had completed.
    let remainder: FollowersRepair?
}

// Messages sent to the follower.
extension Progress {
    mutating func sentAppend(_ entries: EntryBatch, commitIndex: LogIndex) {
        isOwedAppend = false
        toldCommitIndex = max(toldCommitIndex, commitIndex)
        switch mode {
        case .probe:
            mode = .probe(isWaiting: true)
        case .replicate:
            guard let last = entries.entries.last?.index else { return }
            nextIndex = last.next
            window.add(upTo: last, weight: entries.weight)
        case .snapshot:
            break
        }
    }

    mutating func sentSnapshot(at index: LogIndex) {
        mode = .snapshot(index)
        window.clear()
        isOwedAppend = false
    }
}
