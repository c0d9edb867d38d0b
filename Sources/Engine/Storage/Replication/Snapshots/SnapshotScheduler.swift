internal import DequeModule
public import MartletModel
public import MartletRaftCore

/// Decides when replicas take snapshots, and tells the journal what they cover.
///
/// A snapshot is written from a copy of the state, off the shard. Each replica has at most one in progress.
public final class SnapshotScheduler {
    /// The payload bytes that all replicas have applied since the start; the journal grows by as much.
    public private(set) var appliedBytes = 0

    private let context: ReplicationContext
    private let journal: JournalWriter
    private var logs: LogBudget?

    /// The groups that wait to be unpinned, each once, and the journal's latest sizes.
    private var unpinQueue: Deque<GroupID> = []
    private var queuedGroups: Set<GroupID> = []
    private var pinnedBytes = (journal: 0, bulk: 0)

    private static let unpinnedAtOnceMax = 512
    private static let unpinnedPerTick = 64

    init(_ context: ReplicationContext, journal: JournalWriter) {
        self.context = context
        self.journal = journal
        logs = context.settings.logBudgetBytes.map {
            LogBudget(bytesMax: $0, in: context.settings.pools.unflushed)
        }
    }

    /// Has the replica take a snapshot as soon as it can.
    public func request(_ replica: Replica) {
        replica.snapshots.isSnapshotRequested = true
        context.replicas.touch(replica)
    }

    /// Lets the next snapshot go ahead of followers that are catching up, which may then need another transfer.
    public func stopWaitingForFollowers(of replica: Replica) { replica.snapshots.catchingUp = [] }

    /// Has a bulk machine write its data to its files, with or without a snapshot.
    public func requestFlush(_ replica: Replica) {
        replica.snapshots.isFlushRequested = true
        context.replicas.touch(replica)
    }

    /// Like `unpin`, but spreads a long list over ticks, because each of its replicas wakes.
    public func scheduleUnpin(_ groups: [GroupID], journalBytes: Int, bulkJournalBytes: Int) {
        pinnedBytes = (journalBytes, bulkJournalBytes)
        guard groups.count > Self.unpinnedAtOnceMax else {
            (unpinQueue, queuedGroups) = ([], [])
            return unpin(groups, journalBytes: journalBytes, bulkJournalBytes: bulkJournalBytes)
        }
        for group in groups where queuedGroups.insert(group).inserted { unpinQueue.append(group) }
    }

    func tick() {
        guard !unpinQueue.isEmpty else { return }
        let groups = Array(unpinQueue.prefix(Self.unpinnedPerTick))
        unpinQueue.removeFirst(groups.count)
        queuedGroups.subtract(groups)
        unpin(groups, journalBytes: pinnedBytes.journal, bulkJournalBytes: pinnedBytes.bulk)
    }

    /// Requests snapshots of groups whose entries keep a journal of `journalBytes` from shrinking.
    ///
    /// A snapshot larger than the journal is skipped, or two large groups would trigger each other forever.
    /// Bulk machines are skipped up to `bulkJournalBytes`, the length that their regular flushes cause.
    public func unpin(_ groups: [GroupID], journalBytes: Int, bulkJournalBytes: Int) {
        let isLong = journalBytes > bulkJournalBytes
        for id in groups {
            guard let replica = context.replicas[id] else { continue }
            context.replicas.touch(replica)
            guard isLong || replica.bulkMachine == nil, !replica.snapshots.isSaving else {
                continue
            }
            let hasUnsaved = replica.hasUnsavedEntries
            if hasUnsaved, replica.snapshots.lastBytes <= journalBytes { request(replica) }
            if isLong, !hasUnsaved || replica.snapshots.isReceiving { carryForward(replica) }
        }
    }

    /// A snapshot is durable.
    public func didSave(_ metadata: SnapshotMetadata, byteCount: Int, in replica: Replica) {
        replica.snapshots.saving = nil
        replica.snapshots.hasFailed = false
        replica.snapshots.lastBytes = byteCount
        replica.snapshots.savedIndex = max(replica.snapshots.savedIndex, metadata.index)
        replica.raft.snapshotTaken(metadata)
        logs?.didSave(replica)
        journal.add(metadata, replacesLog: false, of: replica)
        context.replicas.touch(replica)
    }

    /// A flush is durable.
    ///
    /// Raft's log is compacted, but the journal keeps the entries.
    public func didFlush(_ metadata: SnapshotMetadata, in replica: Replica) {
        replica.snapshots.hasFailed = false
        precondition(replica.snapshots.saving?.metadata == metadata, "no such flush is in progress")
        replica.snapshots.saving = nil
        replica.raft.snapshotTaken(metadata)
        context.replicas.touch(replica)
    }

    /// A snapshot or flush failed.
    ///
    /// Returns false if it belonged to an earlier replica of the group.
    public func didFail(_ metadata: SnapshotMetadata, in replica: Replica) -> Bool {
        context.replicas.touch(replica)
        guard replica.snapshots.saving?.metadata == metadata else { return false }
        replica.snapshots.saving = nil
        replica.snapshots.hasFailed = true
        replica.snapshots.savedAt = nil
        replica.snapshots.retryAt = context.tick + context.settings.storageRetryTicks
        let unflushed = replica.bulkMachine?.unflushedByteCount ?? 0
        replica.snapshots.bytesSince = max(replica.snapshots.bytesSince, unflushed)
        // The entries that the save would have freed are still in memory.
        let kept = replica.bulkMachine == nil ? replica.logMemoryBytes : unflushed
        replica.snapshots.unsavedLogBytes = max(replica.snapshots.unsavedLogBytes, kept)
        return true
    }

    func noteApplied(entryCount: Int, byteCount: Int, in replica: Replica) {
        replica.snapshots.entriesSince += entryCount
        replica.snapshots.bytesSince += byteCount
        appliedBytes += byteCount
        let memoryBytes = byteCount + entryCount * ReplicationLimits.entryOverheadBytes
        replica.snapshots.unsavedLogBytes += memoryBytes
        logs?.noteApplied(memoryBytes, in: replica)
    }

    /// Starts a snapshot or flush if one is due or was requested.
    func saveIfNeeded(_ replica: Replica) {
        if let longest = logs?.enforce(on: context.replicas) {
            for other in longest where context.tick >= other.snapshots.retryAt { request(other) }
        }
        let didAwaitSync = replica.raft.awaitsSync
        replica.raft.awaitsSync = didAwaitSync && keepsAwaitingSync(replica)
        defer { if didAwaitSync, !replica.raft.awaitsSync { context.replicas.touch(replica) } }
        guard !replica.snapshots.isSaving, !replica.snapshots.isReceiving,
            !replica.snapshots.isFileInUse, replica.snapshots.catchingUp.isEmpty,
            !replica.isRestoring
        else { return }
        let isRequired =
            replica.snapshots.isSnapshotRequested || isDue(replica) || needsFirstSnapshot(replica)
        guard isRequired || replica.snapshots.isFlushRequested else { return }
        guard let metadata = metadata(for: replica) else {
            // Under steady writes, the last disk of a group never reaches the applied index by itself.
            replica.raft.awaitsSync = !journal.isStuck
            return
        }
        let kind =
            replica.bulkMachine?.prepareSave(
                at: metadata,
                isSnapshotRequired: isRequired,
                in: replica
            )
            ?? .snapshot
        precondition(kind == .snapshot || !isRequired, "a flush cannot replace a required snapshot")
        replica.snapshots.saving = (metadata, kind)
        replica.snapshots.isSnapshotRequested = false
        replica.snapshots.isFlushRequested = false
        replica.snapshots.bytesSince = 0
        let graceTicks = replica.snapshots.hasFailed ? 0 : context.settings.snapshotStallTicks
        replica.snapshots.savingLog = (replica.snapshots.unsavedLogBytes, context.tick + graceTicks)
        replica.snapshots.unsavedLogBytes = 0
        guard kind == .snapshot else { return }
        replica.snapshots.entriesSince = 0
        replica.snapshots.savedAt = appliedBytes
        context.output.submit(.save(replica.id, metadata, replica.machine.snapshot()))
    }

    /// Whether a follower still applies only synced entries after its save has begun.
    ///
    /// Its backlog would otherwise refill the record memory at once with records that no flush can free, and
    /// this node's producers would pause for as long as other leaders keep its disk busy.
    private func keepsAwaitingSync(_ replica: Replica) -> Bool {
        replica.bulkMachine != nil && !replica.isLeader && !journal.isStuck
            && replica.raft.durableIndex < replica.raft.commitIndex
    }

    /// Nil while the applied index is beyond the synced log: such a snapshot would leave a gap behind it.
    private func metadata(for replica: Replica) -> SnapshotMetadata? {
        let index = replica.raft.appliedIndex
        guard index <= replica.raft.durableIndex, let term = replica.raft.term(at: index) else {
            return nil
        }
        let configuration = replica.raft.configuration(at: index)
        return SnapshotMetadata(index: index, term: term, configuration: configuration)
    }

    /// A snapshot writes the whole state, so a large one waits for a proportionate amount of log.
    private func isDue(_ replica: Replica) -> Bool {
        let (entries, bytes) = (replica.snapshots.entriesSince, replica.snapshots.bytesSince)
        guard entries >= context.settings.snapshotEntries || bytes >= context.settings.snapshotBytes
        else { return false }
        let logged = bytes + entries * ReplicationLimits.entryOverheadBytes
        return logged >= replica.snapshots.lastBytes / ReplicationLimits.snapshotStateShare
    }

    /// A bulk machine's first snapshot creates its directories, which costs as much as several flushes.
    ///
    /// Left to the first flush, it would be due for all partitions of a topic at once, when memory is short.
    private func needsFirstSnapshot(_ replica: Replica) -> Bool {
        replica.bulkMachine != nil && replica.raft.snapshot.index == .zero
            && replica.raft.appliedIndex > .zero && !replica.isMarkedDamaged
            && context.tick >= replica.snapshots.retryAt
    }

    /// Writes the entries after a replica's snapshot again, so that the files that hold them can be deleted.
    ///
    /// No snapshot covers uncommitted entries, and none is taken while one arrives; either may last for
    /// hours. All entries go into one batch or none do, because an entry replaces those after it.
    private func carryForward(_ replica: Replica) {
        guard !replica.isMarkedDamaged else { return }
        let entries = replica.raft.durableTail(
            upTo: ReplicationLimits.carriedBytesMax - journal.queuedBytes
        )
        journal.rewrite(entries, of: replica.id)
        context.counters.entriesCarried += UInt64(entries.count)
    }
}
