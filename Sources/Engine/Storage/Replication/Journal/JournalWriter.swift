internal import DequeModule
internal import MartletEnvironment
public import MartletModel
internal import MartletRaftCore

/// Group commit: collects what all replicas must persist, and keeps one append in flight.
///
/// While a sync is in progress the next batch accumulates, so the cost of durability does not grow with
/// the number of groups. Partitions' records may wait for a later batch, so that they do not delay other
/// groups' commits (`AppendPlanner`).
public final class JournalWriter {
    private let context: ReplicationContext
    private var queue = JournalQueue()
    private var backlog = BulkBacklog()
    private var planner = AppendPlanner()
    private var lag = DiskLag()
    private var load = WriteLoad()
    private var commits = UnrecordedCommits()

    /// The bulk bytes that the next batch has taken without their waiting in `backlog`.
    private var directBytes = 0

    /// The latest snapshot index of each replica that the next batch records, and that the current one does.
    private var queuedMarkers: [(replica: Replica, index: LogIndex)] = []
    private var writingMarkers: [(replica: Replica, index: LogIndex)] = []

    init(_ context: ReplicationContext) { self.context = context }

    /// Whether the last append failed for lack of space.
    ///
    /// Proposals are rejected until one succeeds.
    public var isFull: Bool { queue.isFull }

    /// The payload bytes that wait for an append.
    public var queuedBytes: Int { queue.gatheredBytes + backlog.byteCount }

    /// `queuedBytes` without the backlog of groups that other nodes lead.
    ///
    /// Local writers are admitted by this, or the other leaders' traffic would shut them out.
    public var localQueuedBytes: Int { queuedBytes - backlog.followerByteCount }

    /// Each group's part of `queuedBytes`, counted anew with each call.
    public var queuedBytesByGroup: [GroupID: Int] {
        queue.gatheredEntries.reduce(into: backlog.bytesByGroup) {
            $0[$1.group, default: 0] += $1.payload.count
        }
    }

    /// Whether any shard of the node has just written to a keyspace or the metadata.
    public var isCoordinationActive: Bool { planner.isCoordinationActive(at: context.now) }

    /// Whether a saved snapshot has yet to release the entries that it covers.
    public var hasPendingMarkers: Bool { !queuedMarkers.isEmpty || !writingMarkers.isEmpty }

    var hasWork: Bool { queue.canAppend || !backlog.isEmpty && !queue.isBusy }

    /// Makes this journal yield to the coordination writes of all journals that share `activity`.
    public func share(_ activity: CoordinationActivity) { planner.activity = activity }

    /// Makes this journal count as loaded together with all that share `load`.
    public func share(_ load: WriteLoad) { self.load = load }

    /// Sets the range within which the bulk bytes of one append adapt.
    public func boundBulk(to bounds: ClosedRange<Int>) { planner.slice = BulkSlice(bounds: bounds) }

    /// Whether the disk is full or hangs.
    var isStuck: Bool { queue.isStuck(at: context.tick, after: context.settings.appendStallTicks) }

    /// See `WriteLoad`.
    var isLoaded: Bool { load.explainsDelays(at: context.now) }

    /// Nil unless the disk is full, hangs, or is much slower than the other nodes' disks.
    var impairment: StepDownReason? {
        if isStuck { return isFull ? .diskFull : .diskStalled }
        let isSlow = lag.nanoseconds(at: context.now) >= lagNanosecondsMax + lag.excusedNanoseconds
        return isSlow && !isLoaded ? .diskSlow : nil
    }

    /// Whether appends keep lagging behind the other nodes', whatever the cause.
    var isLagging: Bool { lag.nanoseconds(at: context.now) >= lagNanosecondsMax }

    private var lagNanosecondsMax: UInt64 {
        UInt64(context.settings.appendLagTicks) * context.settings.tickNanoseconds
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
        var persist = persist
        if let state = persist.hardState {
            precondition(state.term >= persist.receipt.lastTerm, "an entry is from a future term")
            precondition(
                state.commitIndex <= replica.raft.durableIndex,
                "a stored commit index must cover only durable entries"
            )
            replica.recordedCommit = replica.catchUp.recordable(state.commitIndex)
            persist.hardState?.commitIndex = replica.recordedCommit
        }
        guard replica.bulkMachine == nil else {
            return add(BulkBacklog.Write(persist, of: replica))
        }
        // Coordinators' commits accompany every stream, which would otherwise always be sliced.
        if replica.traits.isReadOnFollowers { planner.hasCoordination = true }
        queue.gather(persist, of: replica.id, at: replica.slot, context.settings.knownChecksum)
    }

    private func add(_ write: BulkBacklog.Write) {
        let limit = planner.directByteCount(hasBacklog: !backlog.isEmpty, at: context.now)
        let fits = write.byteCount == 0 || directBytes + write.byteCount <= limit
        if let term = backlog.lastTerm(of: write.group) {
            // A new leader's entries end a failover, and may replace those that wait.
            guard term == write.persist.receipt.lastTerm else {
                gatherBacklog(of: write.group)
                return gather(write)
            }
        } else if fits {
            directBytes += write.byteCount
            return gather(write)
        }
        // A state that waited could overwrite a later one from `commits`.
        var write = write
        if let state = write.persist.hardState.take() { queue.gather(state, of: write.group) }
        backlog.append(write)
        // Only the queue can merge the receipts that pile up on a stalled disk.
        if backlog.count >= ReplicationLimits.receiptsGatheredMax { gatherBacklog(upTo: .max) }
    }

    private func gather(_ write: BulkBacklog.Write) {
        queue.gather(write.persist, of: write.group, at: write.slot, context.settings.knownChecksum)
    }

    private func gatherBacklog(upTo byteCount: Int) {
        var room = byteCount
        while room > 0, let write = backlog.next() {
            gather(write)
            room -= write.byteCount
        }
    }

    /// Keeps the group's waiting entries from being written after a record that changes its log.
    private func gatherBacklog(of group: GroupID) { backlog.remove(group).forEach(gather) }

    /// Writes entries again; they replace the group's entries in the journal from the first of them on.
    func rewrite(_ entries: [Entry], of group: GroupID) {
        if !entries.isEmpty { gatherBacklog(of: group) }
        queue.gather(entries, of: group, context.settings.knownChecksum)
    }

    func add(_ truncation: JournalTruncation, _ state: JournalState) {
        gatherBacklog(of: truncation.group)
        queue.gather(truncation, state)
    }

    func add(_ status: DamageStatus) {
        gatherBacklog(of: status.group)
        queue.gather(status)
    }

    /// Marks a durable snapshot.
    ///
    /// Once the marker is durable too, the entries that it covers are released.
    func add(_ metadata: SnapshotMetadata, replacesLog: Bool, of replica: Replica) {
        precondition(
            metadata.index <= replica.raft.snapshot.index,
            "a marker must not release entries beyond the snapshot"
        )
        queue.gather(
            SnapshotMarker(
                group: replica.id,
                index: metadata.index,
                term: metadata.term,
                replacesLog: replacesLog
            )
        )
        queuedMarkers.append((replica, metadata.index))
    }

    func dropEntries(of group: GroupID, upTo index: LogIndex) {
        gatherBacklog(of: group)
        queue.dropEntries(of: group, upTo: index)
    }

    func forget(_ replica: Replica) {
        backlog.remove(replica.id)
        queue.forget(replica.id, at: replica.slot)
    }

    /// Notes that other nodes have committed something that this disk has not synced.
    func noteOvertaken(_ replica: Replica) {
        // Records that were held back for other commits say nothing about the disk.
        if replica.bulkMachine != nil, !backlog.isEmpty, isCoordinationActive { return }
        lag.noteOvertaken(at: context.now)
    }

    /// Notes that a leader's log no longer has what the replica needs.
    func noteLeftBehind(_ replica: Replica) {
        // A new or damaged replica needs a snapshot however fast its disk is.
        guard replica.raft.role == .follower, !replica.raft.isDamaged else { return }
        load.noteLeftBehind(at: context.now)
    }

    func tick() {
        queue.gather(commits: commits.take(), isUrgent: false)
        queue.passTick(context.tick)
    }

    /// Starts the next append, if there is one and none is in flight.
    func flush() {
        let isRetry = queue.isBusy
        if !isRetry, !backlog.isEmpty {
            gatherBacklog(upTo: planner.allowance(forBacklogOf: backlog.byteCount, at: context.now))
        }
        let byteCount = queue.gatheredBytes
        guard !context.isStopped, var batch = queue.beginAppend(at: context.tick) else { return }
        if !isRetry {
            precondition(writingMarkers.isEmpty, "the previous append has not finished")
            swap(&queuedMarkers, &writingMarkers)
            directBytes = 0
            planner.beginAppend(byteCount: byteCount, at: context.now)
            load.beginAppend(byteCount: byteCount, at: context.now, context.settings)
        }
        batch.isUnderLoad = load.isSustained(at: context.now)
        lag.beginAppend(at: context.now)
        context.output.submit(.append(batch))
    }

    /// The append in flight is durable: passes each write to `acknowledge`, then releases marked entries.
    func didAppend(acknowledge: (Replica, JournalQueue.Receipt) -> Void) {
        planner.endAppend(at: context.now)
        if isFull { context.report(.storageHasSpaceAgain) }
        lag.endAppend(at: context.now)
        if isLoaded { lag.excuse() }
        for receipt in queue.finishAppend() {
            if let replica = context.replicas[slot: receipt.slot] { acknowledge(replica, receipt) }
        }
        for (replica, index) in writingMarkers where !replica.isClosed {
            context.output.submit(.release(replica.id, upTo: index))
        }
        writingMarkers.removeAll(keepingCapacity: true)
    }
}
