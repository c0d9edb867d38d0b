internal import MartletGroups
internal import MartletModel
internal import MartletMonitoring
internal import MartletNodeRuntime
internal import MartletStorage
internal import MartletSystemEnvironment

/// A shard's two storage threads: one syncs the journal, one reads and writes snapshots.
struct StorageThreads: Sendable {
    /// Nil until it is recovered; nothing is submitted before.
    private let journal: IOThread<JournalThread<SystemDisk>?>
    private let snapshots: IOThread<SnapshotThread<GroupsDisk>?>
    private let shard: ShardID
    private let concurrentSaves: Int
    private let watermarks: JournalWatermarks
    private let scheduler: DiskScheduler
    private let clock = SystemClock()

    /// Nil if the shard's files are not encrypted.
    let cipher: DataCipher?
    let syncs = SyncLatencyTracker()

    init(
        journal: IOThread<JournalThread<SystemDisk>?>,
        snapshots: IOThread<SnapshotThread<GroupsDisk>?>,
        of shard: ShardID,
        plan: RecoveryPlan
    ) {
        self.shard = shard
        concurrentSaves = Descriptors.budget.withShards(plan.shardCount).concurrentSaves
        watermarks = plan.watermarks
        scheduler = plan.scheduler
        cipher = plan.cipher
        self.journal = journal
        self.snapshots = snapshots
    }

    private static let bytesWrittenInHaste: UInt64 = 256 << 10

    func carryOut(_ jobs: [JournalJob], for mailbox: ShardMailbox) {
        journal.submit { thread in
            guard let thread else { return }
            let start = thread.writtenByteCount
            for job in jobs {
                if case .append(let batch) = job, !batch.isEmpty {
                    append(batch, on: thread, for: mailbox)
                } else if let completion = thread.run(job) {
                    mailbox.post(.storage(completion))
                }
            }
            watermarks.record(thread.durableBatchNumber, of: shard, at: clock.now)
            // Nobody waits now: the file that the journal will roll to can be made ready. Behind much that
            // was written more is to come, and gains little by it.
            guard thread.writtenByteCount - start < Self.bytesWrittenInHaste else { return }
            if let completion = thread.rest() { mailbox.post(.storage(completion)) }
        }
    }

    func carryOut(_ jobs: [SnapshotJob], for mailbox: ShardMailbox) {
        for part in SnapshotJob.parted(jobs).flatMap(split) {
            snapshots.submit { thread in
                guard let thread else { return }
                let start = clock.now
                let completions = thread.run(part)
                let spent = clock.now.number - start.number
                for completion in completions {
                    if case .snapshotSaved = completion {
                        mailbox.post(.snapshotTiming(nanoseconds: spent))
                    }
                    mailbox.post(.storage(completion))
                }
            }
        }
    }

    /// Splits jobs that run together, and keep their files open meanwhile, to fit the descriptor budget.
    private func split(_ jobs: [SnapshotJob]) -> [[SnapshotJob]] {
        stride(from: 0, to: jobs.count, by: concurrentSaves).map {
            Array(jobs[$0...].prefix(concurrentSaves))
        }
    }

    /// Writes and syncs the batch; its timing and its completion share one wake-up of the shard.
    private func append(
        _ batch: JournalBatch,
        on thread: JournalThread<SystemDisk>,
        for mailbox: ShardMailbox
    ) {
        let (start, bytesBefore) = (clock.now, thread.writtenByteCount)
        syncs.beginWrite(at: start)
        if let failure = thread.begin(.append(batch)) {
            syncs.endWrite(syncNanoseconds: nil, at: start)
            return mailbox.post(.storage(failure))
        }
        let written = clock.now
        let completion = thread.finish(.append(batch))
        let synced = clock.now
        let byteCount = Int(thread.writtenByteCount - bytesBefore)
        // A direct write waits for the disk, and without a write cache that is all of a sync's latency.
        let syncStart = byteCount <= DiskScheduler.smallCommitBytes ? start : written
        let timing = AppendTiming(
            entryCount: batch.entries.count,
            writtenBytes: thread.writtenByteCount,
            writeNanoseconds: written.number - start.number,
            syncNanoseconds: synced.number - syncStart.number
        )
        mailbox.post(.appendTiming(timing))
        if let completion { mailbox.post(.storage(completion)) }
        syncs.endWrite(syncNanoseconds: synced.number - syncStart.number, at: synced)
        let spent = synced.number - start.number
        scheduler.noteCommit(byteCount: byteCount, nanoseconds: spent, at: synced)
    }

    /// Nobody has written for a while: from now on damage to the last batch is known as damage.
    func seal(for mailbox: ShardMailbox) {
        journal.submit { thread in
            watermarks.flush()
            guard let completion = thread?.seal() else { return }
            mailbox.post(.storage(completion))
        }
    }

    /// Measures on the journal's thread, so that the result reflects every append submitted so far.
    func measureSpace(at path: String, for mailbox: ShardMailbox) {
        journal.submit { _ in
            mailbox.post(.diskSpace(availableBytes: DiskStatistics(of: path)?.usableBytes))
        }
    }

    /// Runs one job before the shard starts.
    func run(_ job: SnapshotJob) async -> StorageCompletion? {
        try? await snapshots.open { $0?.run(job) }
    }

    func run(_ job: JournalJob) async -> StorageCompletion? {
        try? await journal.open { $0?.run(job) }
    }

    /// Waits for what was submitted.
    func stop() {
        // Whether it could be sealed or not, there is nobody left to tell.
        journal.submit { thread in _ = thread?.seal() }
        journal.stop()
        snapshots.stop()
    }
}
