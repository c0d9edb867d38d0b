public import MartletController
public import MartletKeyspace
public import MartletModel

/// Executes the batches that wait for a partition on one revision of its keyspace (docs/design/durable.md).
///
/// It changes nothing. Its results are true only if its writes are committed on top of that revision, or if
/// it has none and a linearizable read finds that revision still current.
public struct PartitionRound: Sendable {
    /// A class, because it passes through several queues.
    public final class Job: Sendable {
        public let batch: Batch
        let step: DurableStep

        /// Whether the job's outcome matters if the round's is unknown.
        public let mayWrite: Bool

        /// Whether a round that only reads may try it; it neither waits for writes nor uses a leader's `Memory`.
        public let isPlainRead: Bool

        /// The transactions that a listing found when it first ran; any may have been acknowledged.
        let awaited: [LockID]?

        /// Set once the keyspace has refused the job's writes; the reply to each unit that needs room.
        let shortage: CommandError?

        /// Whether `shortage` is also the reply to each unit that adds rows from the reserve.
        let lacksReserve: Bool

        /// Nil if the batch is malformed.
        public convenience init?(_ batch: Batch) {
            guard let step = batch.durable, batch.operations.isEmpty != step.action.hasOperations
            else { return nil }
            self.init(batch, step, awaited: nil, shortage: nil, lacksReserve: false)
        }

        private init(
            _ batch: Batch,
            _ step: DurableStep,
            awaited: [LockID]?,
            shortage: CommandError?,
            lacksReserve: Bool
        ) {
            (self.batch, self.step, mayWrite) = (batch, step, batch.mayWriteRows)
            (self.awaited, self.shortage, self.lacksReserve) = (awaited, shortage, lacksReserve)
            isPlainRead =
                !mayWrite && batch.wait == nil && step.delivery == nil
                && !batch.operations.contains {
                    $0.command == .keyversion || $0.command == .checkversion
                }
        }

        public var hasScripts: Bool { batch.operations.contains(where: \.isScript) }

        public func lacking(_ shortage: CommandError, andReserve: Bool = false) -> Job {
            Job(batch, step, awaited: awaited, shortage: shortage, lacksReserve: andReserve)
        }

        func awaiting(_ awaited: [LockID]?) -> Job {
            Job(batch, step, awaited: awaited, shortage: shortage, lacksReserve: lacksReserve)
        }
    }

    /// What a leader keeps between its rounds; it starts anew if another has written meanwhile.
    public struct Memory: Sendable {
        fileprivate(set) var revision: Revision
        var versions = KeyVersions()
        var sweep = Sweep()
        var watchSweep = WatchSweep()
        var history = HistoryRows()

        /// Whether a round that sweeps has anything to do.
        public func needsSweep(at now: Int64, revision current: Revision) -> Bool {
            revision != current || sweep.isDue(at: now) || watchSweep.isDue(at: now)
        }
    }

    public enum Progress: Sendable {
        case done(BatchResult)

        /// A transaction has locked a key, or the round may not write, so the job must run again later.
        case blocked(Job)

        /// A round that only reads leaves such a job out, where any other would have no outcome.
        case needsThread
    }

    public struct Outcome: Sendable {
        /// For the first jobs; the others did not fit.
        public let jobs: [Progress]
        public let writes: RowWrites

        /// The memory that the writes take from the reserve; zero if they need room.
        public let reserveBytes: Int

        /// These two are the state after the writes.
        public let memory: Memory
        public let transactions: [StagedTransaction]

        /// Whether a job that was blocked may be able to run now.
        public let hasReleasedLocks: Bool
        public let counts: KeyCounts
    }

    public var jobs: [Job] = []
    public var sweeps = false

    /// Has the sweep begin to delete the receipts that were written up to this revision.
    public var expiredReceipts: Revision?

    /// The results of such a round are true of its revision, and need no confirmation.
    public var isReadOnly = false

    /// Whether a round that writes also keeps the partition's `HistoryRows`.
    public var recordsHistory: Bool = false

    /// Makes a unit count as long much sooner.
    public var isBrief = false
    public var replyBytesMax = Batch.replyBytesMax
    public var stringBytesMax = Store.valueBytesMax
    public var audience: Audience?
    public var scripts: ScriptEngine
    public let tenant: TenantID

    private let memory: Memory?
    private let now: Int64
    private let seed: UInt64

    public init(
        after memory: Memory?,
        of tenant: TenantID,
        scripts: ScriptEngine,
        now: Int64,
        seed: UInt64
    ) {
        self.memory = memory
        self.tenant = tenant
        self.scripts = scripts
        self.now = now
        self.seed = seed
    }

    /// Returns nil if it needs an evicted value that the keyspace has no source for, or is long and may not be.
    ///
    /// It also returns nil after more than `stepsMax` searches, reads and changes of rows, which bounds its memory.
    public func run(on keyspace: Keyspace, mayTakeLong: Bool, stepsMax: Int = .max) -> Outcome? {
        let revision = keyspace.revision
        var memory =
            memory.flatMap { $0.revision == revision ? $0 : nil } ?? Memory(revision: revision)
        let operationCount = isReadOnly ? 0 : jobs.reduce(0) { $0 + $1.batch.operations.count }
        let rows = RowSet(
            keyspace.rowTable,
            expectedChanges: min(1_024, operationCount),
            mayTakeLong: mayTakeLong
        )
        let keys = DurableKeys(rows, of: tenant, now: now, seed: seed)
        (rows.isReadOnly, keys.audience) = (isReadOnly, audience)
        (rows.replyBytesMax, rows.stringBytesMax) = (replyBytesMax, stringBytesMax)
        rows.roundStepsMax = stepsMax
        if isBrief { rows.shortStepsMax = RowSet.stepsOnShardMax / 32 }
        let scope = DurableScope(keys, versions: memory.versions, byteCount: keyspace.byteCount)
        var runner = JobRunner(in: keys, scope: scope, scripts: scripts)
        var progress: [Progress] = []
        progress.reserveCapacity(jobs.count)
        if case .error(let error) = rows.failure {
            // Without the records of transactions, nothing is known to be unlocked. A sweep tries again.
            memory.sweep = Sweep()
            progress = jobs.map { $0.failing(with: error) }
        }
        if sweeps, rows.failure == nil { sweep(&memory, in: keys, scope, during: runner.move) }
        guard rows.failure != .needsThread else { return nil }
        var isQuiet: Bool = true
        while progress.count < jobs.count, progress.isEmpty || !runner.isFull {
            let job: Job = jobs[progress.count]
            let count: Int = rows.changeCount
            progress.append(runner.run(job))
            isQuiet = isQuiet && !rows.hasVisibleChanges(after: count, byRead: !job.mayWrite)
            guard isReadOnly || rows.failure != .needsThread, !rows.exceedsRound else { return nil }
        }
        rows.roundStepsMax = .max
        runner.move.log()
        if recordsHistory { memory.history.record(in: rows, isQuiet: isQuiet, random: seed) }
        let writes = RowWrites(base: revision, changes: rows.changes, needsRoom: runner.needsRoom)
        memory.versions = scope.versions
        for change in writes.changes {
            memory.sweep.note(change)
            if change.key[0] == RowTag.watch.rawValue {
                memory.watchSweep.noteRegistration(at: now)
            }
            guard change.value == nil, change.key[0] == RowTag.key.rawValue else { continue }
            memory.versions.noteDeletion(of: change.key, at: revision.next)
        }
        if !writes.changes.isEmpty { memory.revision = revision.next }
        return Outcome(
            jobs: progress,
            writes: writes,
            reserveBytes: runner.needsRoom ? 0 : runner.reserveBytes,
            memory: memory,
            transactions: runner.transactions.records,
            hasReleasedLocks: runner.transactions.hasReleasedLocks,
            counts: keys.counts
        )
    }

    /// A step that meets an unreadable value is skipped, and a later pass returns to its keys.
    private func sweep(
        _ memory: inout Memory,
        in keys: DurableKeys,
        _ scope: DurableScope,
        during move: PartitionMove
    ) {
        keys.beginUnit()
        memory.watchSweep.step(in: WatchRows(rows: keys.rows), now: now)
        memory.sweep.expiredReceipts = expiredReceipts ?? memory.sweep.expiredReceipts
        memory.sweep.step(in: keys, sparing: move.isStaging)
        scope.noteChanges()
        if case .error = keys.rows.failure { keys.rows.rollBack() }
    }
}

extension PartitionRound.Job {
    /// An error would tell the sender of a repeated batch that it has not run.
    fileprivate func failing(with error: CommandError) -> PartitionRound.Progress {
        guard step.delivery?.isRepeated != true else { return .done(.rejected) }
        return .done(.failure(error, count: max(1, batch.operations.count)))
    }
}
