internal import MartletModel
internal import MartletRaftCore

/// What gathers for the journal while an append is under way.
///
/// One append is under way at a time. Its batch is kept until it is durable, so that it can be
/// tried again after a full disk.
struct JournalQueue {
    struct Receipt {
        var slot: Int
        var receipt: PersistReceipt
        var messages: [Message]
    }

    private enum State {
        /// Nothing is under way; becomes `appending`.
        case idle

        /// Becomes `idle` when durable, `waitingForSpace` when the disk is full.
        case appending(since: Tick)

        /// The disk was full; becomes `retryDue` at the tick.
        case waitingForSpace(retryAt: Tick)

        /// Becomes `retrying` with the next turn.
        case retryDue

        /// As `appending`, but writes are still refused.
        case retrying
    }

    private var state = State.idle
    private var batch = JournalBatch()
    private(set) var gatheredReceipts: [Receipt] = []
    /// Bytes of payloads that wait for the append under way.
    private(set) var gatheredBytes = 0

    /// Whether states that nothing waits for get an append of their own.
    private var areCommitsDue = false
    private var hasAppendedSinceTick = false

    private var underWay = JournalBatch()
    private var underWayReceipts: [Receipt] = []

    /// Whether the disk had no space when last tried.
    var isFull: Bool {
        switch state {
        case .idle, .appending: false
        case .waitingForSpace, .retryDue, .retrying: true
        }
    }

    /// Whether the disk takes nothing: it is full, or an append has been under way for so long.
    func isStuck(at now: Tick, after ticks: Int) -> Bool {
        switch state {
        case .idle: false
        case .appending(let since): now >= since + ticks
        case .waitingForSpace, .retryDue, .retrying: true
        }
    }

    var canAppend: Bool {
        switch state {
        case .idle:
            !gatheredReceipts.isEmpty || !batch.markers.isEmpty || !batch.truncations.isEmpty
                || !batch.damageStatuses.isEmpty || !batch.entries.isEmpty
                || areCommitsDue && !batch.states.isEmpty
        case .retryDue: true
        case .appending, .waitingForSpace, .retrying: false
        }
    }

    mutating func gather(
        _ persist: Persist,
        of group: GroupID,
        at slot: Int,
        _ knownChecksum: (ByteSlice) -> UInt32?
    ) {
        if let state = persist.hardState { gather(state, of: group) }
        gather(persist.entries, of: group, knownChecksum)
        gatheredReceipts.append(
            Receipt(slot: slot, receipt: persist.receipt, messages: persist.messages)
        )
        if gatheredReceipts.count >= ReplicationLimits.receiptsGatheredMax { forgetMessages() }
    }

    mutating func gather(_ state: HardState, of group: GroupID) {
        let stored = JournalState(
            term: state.term,
            votedFor: state.votedFor?.number ?? 0,
            commitIndex: state.commitIndex
        )
        batch.states.append(JournalGroupState(group: group, state: stored))
    }

    var gatheredEntries: [JournalEntry] { batch.entries }

    /// They replace whatever the journal has of the group from the first of them on.
    mutating func gather(
        _ entries: [Entry],
        of group: GroupID,
        _ knownChecksum: (ByteSlice) -> UInt32?
    ) {
        var (index, term) = (entries.first?.index ?? .zero, Term.zero)
        for entry in entries {
            precondition(entry.index == index && entry.term >= term, "recovery rejects such a log")
            (index, term) = (index.next, entry.term)
            batch.entries.append(
                JournalEntry(
                    group: group,
                    index: entry.index,
                    term: entry.term,
                    kind: entry.kind.rawValue,
                    payload: entry.payload,
                    payloadChecksum: entry.kind == .command ? knownChecksum(entry.payload) : nil
                )
            )
            gatheredBytes += entry.payload.count
        }
    }

    /// A disk that takes nothing for long: what was to be said then is stale, and a group's last
    /// receipt covers those before it.
    private mutating func forgetMessages() {
        var newest: [Int: PersistReceipt] = [:]
        for receipt in gatheredReceipts { newest[receipt.slot] = receipt.receipt }
        gatheredReceipts = newest.keys.sorted().compactMap { slot in
            newest[slot].map { Receipt(slot: slot, receipt: $0, messages: []) }
        }
    }

    mutating func gather(_ marker: SnapshotMarker) { batch.markers.append(marker) }

    /// A truncation counts together with the group's term and vote.
    mutating func gather(_ truncation: JournalTruncation, _ state: JournalState) {
        batch.states.append(JournalGroupState(group: truncation.group, state: state))
        batch.truncations.append(truncation)
    }

    mutating func gather(_ status: DamageStatus) { batch.damageStatuses.append(status) }

    /// Entries that a snapshot has replaced before they were written: markers come first in a batch,
    /// so these would seem to follow the snapshot.
    mutating func dropEntries(of group: GroupID, upTo index: LogIndex) {
        batch.entries.removeAll { $0.group == group && $0.index <= index }
        gatheredBytes = batch.entries.reduce(0) { $0 + $1.payload.count }
    }

    /// Adds states that only advance commit indexes.
    ///
    /// They go with the next append. Unless urgent, they start one only after a whole tick without any, so
    /// that a stream of writes never waits for their sync.
    mutating func gather(commits: [JournalGroupState], isUrgent: Bool) {
        batch.states += commits
        if isUrgent, !batch.states.isEmpty { areCommitsDue = true }
    }

    /// What gathers of a group that is no more; what is under way is told of as before.
    mutating func forget(_ group: GroupID, at slot: Int) {
        batch.entries.removeAll { $0.group == group }
        batch.states.removeAll { $0.group == group }
        batch.markers.removeAll { $0.group == group }
        batch.truncations.removeAll { $0.group == group }
        batch.damageStatuses.removeAll { $0.group == group }
        gatheredReceipts.removeAll { $0.slot == slot }
        gatheredBytes = batch.entries.reduce(0) { $0 + $1.payload.count }
    }

    /// Whether an append is under way, whose batch may be tried again.
    var isBusy: Bool {
        if case .idle = state { return false }
        return true
    }

    /// The next batch to append, if one waits and none is under way.
    mutating func beginAppend(at now: Tick) -> JournalBatch? {
        guard canAppend else { return nil }
        if case .retryDue = state {
            state = .retrying
            return underWay
        }
        underWay = batch
        underWayReceipts = gatheredReceipts
        batch = JournalBatch()
        gatheredReceipts = []
        gatheredBytes = 0
        areCommitsDue = false
        hasAppendedSinceTick = true
        state = .appending(since: now)
        return underWay
    }

    /// The batch under way is durable.
    mutating func finishAppend() -> [Receipt] {
        state = .idle
        defer { underWayReceipts = [] }
        underWay = JournalBatch()
        return underWayReceipts
    }

    mutating func retryLater(at tick: Tick) { state = .waitingForSpace(retryAt: tick) }

    mutating func passTick(_ now: Tick) {
        if !hasAppendedSinceTick, !batch.states.isEmpty { areCommitsDue = true }
        hasAppendedSinceTick = false
        if case .waitingForSpace(let retryAt) = state, retryAt <= now { state = .retryDue }
    }
}
