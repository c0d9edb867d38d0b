internal import DequeModule
internal import MartletCheckers
internal import MartletGroups
internal import MartletModel
internal import MartletNode
internal import MartletNodeRuntime
internal import MartletStorage
internal import MartletSystemEnvironment

/// The journal and snapshot threads of one shard.
///
/// A journal job is written at one moment and becomes durable at a later one, so a crash can fall
/// between the two. The power can also fail in the middle of either step.
final class StorageModel: SimulationComponent, ShardStorage {
    let context: SimulationContext
    private unowned let host: ShardHost
    private let journal: JournalThread<SimulatedDisk>
    private let snapshots: SnapshotThread<GroupsDisk>
    private let valueJobs: ValueJobs
    /// The first job is running while `isJournalBusy`.
    private var journalJobs = Deque<JournalJob>()
    private var isJournalBusy = false
    private var snapshotJobs: [SnapshotJob] = []
    /// Completions in the mailbox.
    private var posted: [StorageCompletion] = []
    /// Whether the next append repeats the previous one, which found the disk full.
    private var isAppendRetried = false
    /// Whether the journal is to be sealed after the queued jobs.
    private var isSealRequested = false
    /// Whether the shard waits for an append, behind which it may be collecting more entries.
    private var isAppending = false

    init(_ host: ShardHost) {
        context = host.context
        self.host = host
        journal = host.recovery.journal
        snapshots = host.recovery.snapshots
        valueJobs = ValueJobs(host)
    }

    private var node: SimulatedNode { host.node }
    private var nodeHost: NodeHost { host.nodeHost }

    /// Shows a turn's journal jobs to the monitors, before the turn's frames are checked.
    func observe(_ jobs: [JournalJob]) throws(Violation) {
        noteCompletions()
        host.observed.wasAppending = isAppending
        if !jobs.isEmpty { host.observed.isStorageChanged = true }
        for case .append(let batch) in jobs {
            log("\(host) appends \(batch.summary)")
            if !isAppendRetried { try nodeHost.monitors.raft.wrote(batch, on: node.id) }
            try nodeHost.monitors.keyspaces.wrote(batch, on: host.shard)
            nodeHost.monitors.streams.wrote(batch)
            isAppending = true
        }
    }

    func submit(_ jobs: [JournalJob]) {
        journalJobs += jobs
        guard !isJournalBusy else { return }
        isJournalBusy = true
        host.runInBackground(after: 5_000) { self.beginJournalJob() }
    }

    func sealJournal() {
        isSealRequested = true
        host.runInBackground(after: 5_000) { if !self.isJournalBusy { self.rest() } }
    }

    func submit(_ read: RecordRead) -> Bool {
        guard !isFaulty || !context.delayRandom.happens(permille: 10) else { return false }
        host.runInBackground(after: options.diskLatency) { [self] in
            mark(.recordsReadFromDisk)
            let reader = LocalRecordReader(on: node.groupsDisk(on: host.volume), in: "groups")
            host.mailbox.post(.records(reader.run(read)))
        }
        return true
    }

    func measureDiskSpace() {
        host.runInBackground(after: 100_000) { [self] in
            let free = node.volumes.map(\.disk).compactMap { disk in
                disk.faults.capacity.map { $0 - disk.usedBytes }
            }
            host.mailbox.post(.diskSpace(availableBytes: UInt64(max(0, free.min() ?? 1 << 40))))
        }
    }

    private func beginJournalJob() {
        guard let job = journalJobs.first else { return }
        let completion = journal.begin(job)
        guard !crashIfPowerFailed(), !crashBeforeSync(job) else { return }
        if let completion { return finishJournalJob(completion) }
        let transfer = context.costs?.diskTime(of: job, on: node) ?? 0
        host.runInBackground(after: nextLatency() + transfer) { self.sync(job) }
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
        // Without watermarks, other runs leave it to the peers to detect a rolled-back journal.
        if options.disruptsStarts {
            node.process?.stored.watermarks.record(
                journal.durableBatchNumber,
                of: host.id,
                at: node.clock.reading(at: now)
            )
        }
        if let completion { deliver(completion) }
        guard journalJobs.isEmpty else {
            return host.runInBackground(after: 1_000) { self.beginJournalJob() }
        }
        isJournalBusy = false
        rest()
    }

    private func rest() {
        // The runtime asks for a seal after an idle period. Here any pause may count as one.
        let isIdle = isSealRequested || context.delayRandom.happens(permille: 300)
        isSealRequested = false
        if let completion = journal.rest() ?? (isIdle ? journal.seal() : nil) {
            deliver(completion)
        }
        _ = crashIfPowerFailed()
    }

    func submit(_ jobs: [SnapshotJob]) {
        let wasIdle = snapshotJobs.isEmpty
        snapshotJobs += jobs.map(corrupting)
        if snapshotJobs.count > 2 { mark(.snapshotsCrossed) }
        if wasIdle { scheduleSnapshotJobs() }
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
        host.runInBackground(after: 2 * nextLatency()) { try self.runSnapshotJobs() }
    }

    private func runSnapshotJobs() throws(Violation) {
        guard let jobs = SnapshotJob.parted(snapshotJobs).first else { return }
        snapshotJobs.removeFirst(jobs.count)
        if jobs.count > 1, case .save = jobs[0] { mark(.snapshotsSavedTogether) }
        let holes = host.volume.disk.holes
        jobs.forEach(valueJobs.willRun)
        let completions = snapshots.run(jobs)
        if host.volume.disk.holes > holes { mark(.referencedFileTrimmed) }
        for (job, completion) in zip(jobs, completions) {
            log("\(host) \(job.summary): \(completion.summary)")
            valueJobs.didRun(job, completion)
        }
        guard !crashIfPowerFailed() else { return }
        for completion in completions {
            try nodeHost.monitors.raft.completed(completion, on: node.id)
            deliver(completion)
        }
        if !snapshotJobs.isEmpty { scheduleSnapshotJobs() }
    }

    private func deliver(_ completion: StorageCompletion) {
        host.mailbox.post(.storage(completion))
        // The monitors must learn of the completion in the same turn as the shard.
        posted.append(completion)
    }

    /// Notes the completions that the shard has read from its mailbox before the current turn.
    private func noteCompletions() {
        guard !posted.isEmpty, host.hasReadMailbox else { return }
        host.observed.isStorageChanged = true
        for completion in posted {
            if case .appended = completion { (isAppending, isAppendRetried) = (false, false) }
            if case .full = completion { isAppendRetried = true }
        }
        posted.removeAll(keepingCapacity: true)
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
