internal import Bytes
internal import Checkers
internal import Groups
internal import Journal
internal import Model

/// The journal and snapshot threads of one shard.
///
/// A journal job is written at one moment and becomes durable at a later one, so a crash can fall
/// between the two. The power can also fail in the middle of either step.
final class StorageModel: SimulationComponent {
    let context: SimulationContext
    private unowned let host: ShardHost
    private let journal: JournalThread<SimulatedDisk>
    private let snapshots: SnapshotThread<SimulatedDisk>
    /// The first job is running while `isJournalBusy`.
    private var journalJobs: [JournalJob] = []
    private var isJournalBusy = false
    private var snapshotJobs: [SnapshotJob] = []
    /// Whether the next append repeats the previous one, which found the disk full.
    private var isAppendRetried = false
    /// Whether the shard waits for an append, behind which it may be collecting more entries.
    private(set) var isAppending = false

    init(
        host: ShardHost,
        journal: JournalThread<SimulatedDisk>,
        snapshots: SnapshotThread<SimulatedDisk>
    ) {
        context = host.context
        self.host = host
        self.journal = journal
        self.snapshots = snapshots
    }

    /// The number of the last journal batch that is on disk.
    var durableBatchNumber: UInt64 { journal.durableBatchNumber }

    private var node: SimulatedNode { host.node }
    private var nodeHost: NodeHost { host.nodeHost }

    func submit(_ job: JournalJob) throws(Violation) {
        host.observed.isStorageChanged = true
        if case .append(let batch) = job {
            log("\(host) appends \(batch.summary)")
            if !isAppendRetried { try nodeHost.monitors.raft.wrote(batch, on: node.id) }
            try nodeHost.monitors.keyspaces.wrote(batch, on: host.shard)
            isAppending = true
        }
        journalJobs.append(job)
        guard !isJournalBusy else { return }
        isJournalBusy = true
        host.run(after: 5_000) { self.beginJournalJob() }
    }

    private func beginJournalJob() {
        guard let job = journalJobs.first else { return }
        let completion = journal.begin(job)
        guard !crashIfPowerFailed(), !crashBeforeSync(job) else { return }
        if let completion { return finishJournalJob(completion) }
        host.run(after: nextLatency()) { self.sync(job) }
    }

    private func sync(_ job: JournalJob) {
        let completion = journal.finish(job)
        guard !crashIfPowerFailed() else { return }
        if case .append(let batch) = job, case .appended = completion {
            nodeHost.monitors.raft.synced(batch, on: node.id)
        }
        finishJournalJob(completion)
    }

    private func finishJournalJob(_ completion: StorageCompletion?) {
        journalJobs.removeFirst()
        if let completion { deliver(completion) }
        guard journalJobs.isEmpty else { return host.run(after: 1_000) { self.beginJournalJob() } }
        isJournalBusy = false
        // Production seals the journal after an idle period. Here any pause may count as one.
        let isIdle = context.delayRandom.happens(permille: 300)
        if let completion = journal.rest() ?? (isIdle ? journal.seal() : nil) {
            deliver(completion)
        }
        _ = crashIfPowerFailed()
    }

    func submit(_ job: SnapshotJob) {
        snapshotJobs.append(corrupting(job))
        if snapshotJobs.count > 2 { mark(.snapshotsCrossed) }
        if snapshotJobs.count == 1 { scheduleSnapshotJobs() }
    }

    /// Flips a bit of some received chunks where no frame checksum covers it, as bad memory would.
    private func corrupting(_ job: SnapshotJob) -> SnapshotJob {
        guard isFaulty, options.has(.garbledChunks),
            case .receive(let group, let snapshot, let offset, let total, let bytes) = job,
            !bytes.isEmpty, faultRandom.happens(permille: 150)
        else { return job }
        mark(.chunkGarbled)
        let corrupted = faultRandom.flippingOneBit(of: bytes)
        return .receive(group, snapshot, offset: offset, totalBytes: total, bytes: corrupted)
    }

    private func scheduleSnapshotJobs() {
        host.run(after: 2 * nextLatency()) { try self.runSnapshotJobs() }
    }

    private func runSnapshotJobs() throws(Violation) {
        guard let jobs = SnapshotJob.parted(snapshotJobs).first else { return }
        snapshotJobs.removeFirst(jobs.count)
        if jobs.count > 1, case .save = jobs[0] { mark(.snapshotsSavedTogether) }
        let completions = snapshots.run(jobs)
        for (job, completion) in zip(jobs, completions) {
            log("\(host) \(job.summary): \(completion.summary)")
        }
        guard !crashIfPowerFailed() else { return }
        for completion in completions {
            try nodeHost.monitors.raft.completed(completion, on: node.id)
            deliver(completion)
        }
        if !snapshotJobs.isEmpty { scheduleSnapshotJobs() }
    }

    private func deliver(_ completion: StorageCompletion) {
        host.run(after: 10_000) { [self] in
            host.observed.isStorageChanged = true
            if case .appended = completion { (isAppending, isAppendRetried) = (false, false) }
            if case .full = completion { isAppendRetried = true }
            host.complete(completion)
        }
    }

    private func nextLatency() -> UInt64 {
        guard isFaulty else { return min(options.diskLatency, 200_000) }
        // A sync from the heavy tail would exceed the bound on lease expiry by itself.
        guard options.leaseLatenessMax == nil else { return options.diskLatency }
        let volume = host.volume
        let latency = context.delayRandom.heavyTailed(options.diskLatency) * volume.slowdown
        defer { volume.stall = 0 }
        return min(latency + volume.stall, SimulationOptions.diskLatencyMax)
    }

    /// Crashes the node if its disk was switched off during a job, and returns whether it did.
    private func crashIfPowerFailed() -> Bool {
        let disk = host.volume.disk
        guard disk.isOff else { return false }
        if let point = disk.struck {
            nodeHost.crash(node, at: point)
        } else {
            nodeHost.crashAndRestart(node, losesPower: true, as: .poweredOffWithinWrite)
        }
        return true
    }

    /// Cuts the power before some syncs, most often those of votes and terms.
    private func crashBeforeSync(_ job: JournalJob) -> Bool {
        guard isFaulty, options.has(.powerLossBeforeSync), case .append(let batch) = job,
            faultRandom.happens(permille: batch.states.isEmpty ? 3 : 40),
            nodeHost.budget.mayLose(node)
        else { return false }
        nodeHost.crashAndRestart(node, losesPower: true, as: .poweredOffBeforeSync)
        return true
    }
}
