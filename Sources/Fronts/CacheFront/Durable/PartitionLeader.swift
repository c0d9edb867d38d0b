internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// Runs the jobs of one partition that may write in rounds, one at a time, so that many connections share a commit.
///
/// Safety does not depend on leading: a round counts only if the keyspace confirms the revision that it ran on.
final class PartitionLeader {
    /// The time between attempts to settle a transaction.
    private static let settlementNanoseconds: UInt64 = 2_000_000_000

    /// A sweep would fail the reads in its round while the disk is full.
    private static let sweepPauseNanoseconds: UInt64 = 1_000_000_000
    private static let jobsPerRound = 2_048

    /// A restore can rename the group's keyspace.
    var partition: DurablePartition

    private let tenant: TenantID
    private let group: GroupID
    private let host: PartitionHost
    private var queue: [WaitingJob] = []
    private var isScheduled = false
    private lazy var reads = ReadRounds(of: tenant, in: group, on: host) {
        [weak self, host, group] in
        self?.enqueue($0) ?? host.finish($0, of: group, with: .rejected)
    }

    /// The jobs that wait for a transaction to end.
    private var blocked: [WaitingJob] = []

    /// The jobs of the round in progress; nil if there is none.
    private var running: [WaitingJob]?
    private var memory: PartitionRound.Memory?
    private var wantsSweep = false
    private var sweepsFrom = Instant.zero

    /// A revision and its age, which is counted in ticks, so that a pause of the node expires no receipt.
    private var receiptMark = (revision: Revision.zero, nanoseconds: UInt64(0))
    private var expiredReceipts: Revision?

    /// The partition's records of transactions, and when to settle each.
    private var transactions: [(record: StagedTransaction, due: Instant)] = []

    private var shard: Shard { host.context.shard }

    init(
        _ partition: DurablePartition,
        of tenant: TenantID,
        in group: GroupID,
        on host: PartitionHost
    ) {
        self.partition = partition
        self.tenant = tenant
        self.group = group
        self.host = host
    }

    var isIdle: Bool { running == nil && queue.isEmpty && blocked.isEmpty }

    var transactionCount: Int { transactions.count }

    func submit(_ waiting: WaitingJob) {
        waiting.job.isPlainRead ? reads.submit(waiting) : enqueue(waiting)
    }

    /// Returns the settlements of the transactions that have become stale.
    func tick(at now: Instant) -> [Settlement] {
        let isLate = { (waiting: WaitingJob) in waiting.isLate(at: now) }
        let late = (blocked + queue).filter(isLate)
        if !late.isEmpty {
            (blocked, queue) = (blocked.filter { !isLate($0) }, queue.filter { !isLate($0) })
        }
        for waiting in late { finish(waiting, .rejected) }
        if now >= sweepsFrom, let revision = shard.keyspace(group)?.inspect({ $0.revision }) {
            ageReceipts(at: revision)
            let milliseconds = host.node.now().milliseconds
            wantsSweep =
                expiredReceipts != nil
                || memory?.needsSweep(at: milliseconds, revision: revision) ?? true
        }
        beginRound()
        return transactions.indices.filter { now >= transactions[$0].due }.map { index in
            transactions[index].due = now + Self.settlementNanoseconds
            host.settlementCount += 1
            return Settlement(of: transactions[index].record, in: partition, of: tenant)
        }
    }

    private func enqueue(_ waiting: WaitingJob) {
        queue.append(waiting)
        guard running == nil, !exchange(&isScheduled, with: true) else { return }
        host.schedule { [self] in
            isScheduled = false
            beginRound()
        }
    }

    private func ageReceipts(at revision: Revision) {
        receiptMark.nanoseconds += shard.tickNanoseconds
        guard receiptMark.nanoseconds >= Delivery.retentionNanoseconds else { return }
        expiredReceipts = receiptMark.revision
        receiptMark = (revision, 0)
    }

    private func beginRound() {
        guard running == nil else { return }
        guard shard.servingTerm(group) != nil, let machine = shard.keyspace(group),
            !machine.isImporting
        else {
            // A new leader first applies its predecessor's entries.
            if shard.leader(of: group)?.node == shard.node, shard.servingTerm(group) == nil {
                return
            }
            let jobs = exchange(&blocked, with: []) + exchange(&queue, with: [])
            for waiting in jobs { finish(waiting, .rejected) }
            return
        }
        // Until its promotion, a copy's keys expire and its transactions end only on the source.
        guard !machine.keyspace.isMirror else {
            for waiting in exchange(&queue, with: []) {
                let count: Int = max(1, waiting.job.batch.operations.count)
                finish(waiting, .failure(.mirrored, count: count))
            }
            return
        }
        guard !queue.isEmpty || wantsSweep, var round = host.makeRound(of: tenant, after: memory)
        else { return }
        let count = queue.first?.runsAlone == true ? 1 : min(queue.count, Self.jobsPerRound)
        (round.jobs, round.sweeps) = (
            queue[..<count].map(\.job), exchange(&wantsSweep, with: false)
        )
        if round.sweeps { round.expiredReceipts = expiredReceipts.take() }
        running = Array(queue[..<count])
        queue.removeFirst(count)
        let outcome = host.run(round, of: group, in: machine)
        guard outcome == nil else { return confirm(outcome) }
        let keyspace = machine.readable()
        let mayBeShort = keyspace.evictedByteCount > 0 && !round.jobs.contains(where: \.hasScripts)
        offload(round, on: keyspace, to: mayBeShort ? .readers : .longRounds)
    }

    private func offload(_ round: PartitionRound, on keyspace: Keyspace, to pool: RoundThreads.Pool)
    {
        host.threads.run(round, on: keyspace, in: pool) { [weak self] outcome in
            guard let self else { return }
            guard outcome == nil, pool == .readers else { return confirm(outcome) }
            offload(round, on: keyspace, to: .longRounds)
        }
    }

    /// Has the keyspace commit the round's writes, or confirm that it has read the latest revision.
    private func confirm(_ outcome: PartitionRound.Outcome?) {
        guard let outcome, let jobs = running else { return fail { _ in .rejected } }
        queue.insert(contentsOf: jobs[outcome.jobs.count...], at: 0)
        running = Array(jobs[..<outcome.jobs.count])
        let writes = outcome.writes
        guard !jobs.isEmpty || !writes.changes.isEmpty else { return accept(outcome) }
        if outcome.reserveBytes > 0,
            shard.keyspace(group)?.takeReserve(outcome.reserveBytes) == false
        {
            return repeatWithoutRoom(.noMemoryForKeys, andReserve: true)
        }
        let waiter = host.waiters.waiter { [weak self] in self?.conclude(outcome, with: $0) }
        guard !writes.changes.isEmpty else { return shard.read(group, for: waiter) }
        let kind: CommandKind = writes.needsRoom ? .addRows : .changeRows
        shard.propose(kind, body: RowCodec.encode(writes), to: group, for: waiter)
    }

    private func conclude(_ outcome: PartitionRound.Outcome, with result: CompletionResult) {
        switch result {
        case .applied(.success(.txn(let response))) where response.succeeded:
            host.count(.committed)
            accept(outcome)
        case .readable where isCurrent(outcome.writes.base):
            host.count(.read)
            accept(outcome)
        case .applied(.success), .readable: repeatRound { _ in }
        case .refused(.memoryFull) where outcome.writes.needsRoom:
            repeatWithoutRoom(.noMemoryForKeys)
        case .refused(.storageFull) where outcome.writes.needsRoom: repeatWithoutRoom(.noDiskSpace)
        // A replica that is closed may have proposed the writes.
        case .refused(.timedOut), .refused(.unknownGroup), .refused(.groupDamaged):
            fail { $0.mayWrite && !outcome.writes.changes.isEmpty ? .unknown : .rejected }
        default: fail { _ in .rejected }
        }
    }

    private func isCurrent(_ revision: Revision) -> Bool {
        shard.keyspace(group).map { !$0.isImporting && $0.inspect { $0.revision } == revision }
            == true
    }

    private func accept(_ outcome: PartitionRound.Outcome) {
        memory = outcome.memory
        host.count(outcome.counts, of: tenant)
        let now = host.context.clock.now
        let former = Dictionary(transactions.map { ($0.record.id, $0.due) }, uniquingKeysWith: min)
        transactions = outcome.transactions.map {
            ($0, former[$0.id] ?? now + UInt64($0.seconds) * 1_000_000_000)
        }
        var done: [(WaitingJob, BatchResult)] = []
        for (waiting, progress) in zip(running.take() ?? [], outcome.jobs) {
            switch progress {
            case .done(let result): done.append((waiting, result))
            case .blocked(let job):
                waiting.job = job
                blocked.append(waiting)
            case .needsThread:
                preconditionFailure("a round that may write needs a thread as a whole")
            }
        }
        if outcome.hasReleasedLocks || transactions.isEmpty {
            queue.insert(contentsOf: exchange(&blocked, with: []), at: 0)
        }
        // The disk need not wait for the replies.
        beginRound()
        for (waiting, result) in done { finish(waiting, result) }
    }

    /// Runs each job alone, and one that was alone without the units that need room.
    private func repeatWithoutRoom(_ shortage: CommandError, andReserve: Bool = false) {
        let isAlone = running?.count == 1
        repeatRound { waiting in
            waiting.runsAlone = true
            if isAlone { waiting.job = waiting.job.lacking(shortage, andReserve: andReserve) }
        }
    }

    private func repeatRound(_ change: (WaitingJob) -> Void) {
        host.count(.repeated)
        let jobs = running.take() ?? []
        for waiting in jobs { change(waiting) }
        queue.insert(contentsOf: jobs, at: 0)
        beginRound()
    }

    private func fail(_ result: (PartitionRound.Job) -> BatchResult) {
        host.count(.failed)
        sweepsFrom = host.context.clock.now + Self.sweepPauseNanoseconds
        let jobs = running.take() ?? []
        wantsSweep = false
        beginRound()
        for waiting in jobs { finish(waiting, result(waiting.job)) }
    }

    private func finish(_ waiting: WaitingJob, _ result: BatchResult) {
        host.finish(waiting, of: group, with: result)
    }
}

extension CommandError {
    fileprivate static let mirrored = CommandError(
        "READONLY the keys are a mirror's copy: use its source, or run 'martlet mirror promote'"
    )
    fileprivate static let noMemoryForKeys = CommandError(
        "OOM a node of the key's partition has no memory for more keys: delete some, or add memory or nodes"
    )
    fileprivate static let noDiskSpace = CommandError(
        "OOM the disks of the key's partition are full: delete keys, or add disk space or nodes"
    )
}
