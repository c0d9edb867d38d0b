internal import MartletBytes
public import MartletJournal
internal import MartletModel
internal import MartletRaftCore

/// Group commit: collects what all replicas must persist, and keeps one append in flight.
///
/// While a sync is in progress the next batch accumulates, so the cost of durability does not grow with
/// the number of groups.
public final class JournalWriter {
    private let context: ReplicationContext
    private var queue = JournalQueue()
    private var lag = DiskLag()
    private var commits = UnrecordedCommits()

    /// The latest snapshot index of each replica that the next batch marks, and that the current one does.
    private var queuedMarks: [(replica: Replica, index: LogIndex)] = []
    private var writingMarks: [(replica: Replica, index: LogIndex)] = []

    init(_ context: ReplicationContext) { self.context = context }

    /// Whether the last append failed for lack of space.
    ///
    /// Proposals are rejected until one succeeds.
    public var isFull: Bool { queue.isFull }

    /// The payload bytes that wait for the next append.
    public var queuedBytes: Int { queue.gatheredBytes }

    var hasWork: Bool { queue.canAppend }

    /// Whether the disk is full, hangs, or is much slower than the other nodes' disks.
    var isSlow: Bool {
        let settings = context.settings
        let lagMax = UInt64(settings.appendLagTicks) * settings.tickNanoseconds
        return queue.isStuck(at: context.tick, after: settings.appendStallTicks)
            || lag.nanoseconds(at: context.now) >= lagMax
    }

    /// Records that groups have left the disk.
    ///
    /// Returns false, doing nothing, while an append is in flight.
    ///
    /// That append may hold entries of the groups, and may be retried after the drop.
    public func drop(_ groups: @autoclosure () -> [DroppedGroup]) -> Bool {
        guard !queue.isBusy else { return false }
        context.output.submit(.drop(groups()))
        return true
    }

    /// The append in flight failed for lack of space; it is retried later.
    public func didFindDiskFull(at path: String) {
        if !isFull { context.report(.storageIsFull(path)) }
        queue.retryLater(at: context.tick + context.settings.storageRetryTicks)
    }

    /// Writes the commit indexes that have advanced, without waiting for the journal to be idle.
    public func recordCommits() { queue.gather(commits: commits.take(), isUrgent: true) }

    func noteCommit(of replica: Replica) { commits.note(replica) }

    func add(_ persist: Persist, of replica: Replica) {
        if let state = persist.hardState { replica.recordedCommit = state.commitIndex }
        queue.gather(persist, of: replica.id, at: replica.slot, context.settings.knownChecksum)
    }

    /// Writes entries again; they replace the group's entries in the journal from the first of them on.
    func rewrite(_ entries: [Entry], of group: GroupID) {
        queue.gather(entries, of: group, context.settings.knownChecksum)
    }

    func add(_ cut: JournalCut, _ state: JournalState) { queue.gather(cut, state) }

    func add(_ standing: JournalStanding) { queue.gather(standing) }

    /// Marks a durable snapshot.
    ///
    /// Once the mark is durable too, the entries that it covers are released.
    func add(_ mark: SnapshotMark, replacesLog: Bool, of replica: Replica) {
        queue.gather(
            JournalMark(
                group: replica.id,
                index: mark.index,
                term: mark.term,
                replacesLog: replacesLog
            )
        )
        queuedMarks.append((replica, mark.index))
    }

    func dropEntries(of group: GroupID, upTo index: LogIndex) {
        queue.dropEntries(of: group, upTo: index)
    }

    func forget(_ replica: Replica) { queue.forget(replica.id, at: replica.slot) }

    /// Notes that other nodes have committed something that this disk has not synced.
    func noteOvertaken() { lag.noteOvertaken(at: context.now) }

    func tick() {
        queue.gather(commits: commits.take(), isUrgent: false)
        queue.passTick(context.tick)
    }

    /// Starts the next append, if there is one and none is in flight.
    func flush() {
        let isRetry = queue.isBusy
        guard !context.isStopped, let batch = queue.beginAppend(at: context.tick) else { return }
        if !isRetry {
            precondition(writingMarks.isEmpty, "the previous append has not finished")
            swap(&queuedMarks, &writingMarks)
        }
        lag.beginAppend(at: context.now)
        context.output.submit(.append(batch))
    }

    /// The append in flight is durable: passes each write to `acknowledge`, then releases marked entries.
    func didAppend(acknowledge: (Replica, JournalQueue.Receipt) -> Void) {
        if isFull { context.report(.storageHasSpaceAgain) }
        lag.endAppend(at: context.now)
        for receipt in queue.finishAppend() {
            if let replica = context.replicas[slot: receipt.slot] { acknowledge(replica, receipt) }
        }
        for (replica, index) in writingMarks where !replica.isClosed {
            context.output.submit(.release(replica.id, upTo: index))
        }
        writingMarks.removeAll(keepingCapacity: true)
    }
}
