internal import MartletCacheStore
internal import MartletController
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// Serves the plain reads of one partition from its committed rows, so that they wait for no write.
///
/// Each first passes a linearizable read of the group, after which any later revision may answer it. A job that
/// needs the disk or much time continues on another thread, and delays no other.
final class ReadRounds {
    /// With this many long jobs, the shard spends little on finding out whether another is long.
    private static let backlogMin = 2

    private let tenant: TenantID
    private let group: GroupID
    private let host: PartitionHost

    /// Takes a job that has met a lock, or must delete an expired key.
    private let handOver: (WaitingJob) -> Void
    private var confirmed: [WaitingJob] = []
    private var longCount = 0

    init(
        of tenant: TenantID,
        in group: GroupID,
        on host: PartitionHost,
        handOver: @escaping (WaitingJob) -> Void
    ) {
        (self.tenant, self.group, self.host, self.handOver) = (tenant, group, host, handOver)
    }

    func submit(_ waiting: WaitingJob) {
        let waiter = host.waiters.waiter { [self] result in
            guard case .readable = result else { return reject([waiting]) }
            if confirmed.isEmpty { host.afterCompletions(run) }
            confirmed.append(waiting)
        }
        host.context.shard.read(group, for: waiter)
        host.context.host.requestTurn()
    }

    private func run() {
        guard let machine = host.context.shard.keyspace(group), !machine.isImporting else {
            return reject(exchange(&confirmed, with: []))
        }
        guard var round = host.makeRound(of: tenant, after: nil) else {
            // The senders try again when the tenant's time has come.
            return reject(exchange(&confirmed, with: []))
        }
        let jobs = exchange(&confirmed, with: [])
        (round.jobs, round.isReadOnly) = (jobs.map(\.job), true)
        round.isBrief = longCount >= Self.backlogMin
        let (slow, rest) = conclude(jobs, with: host.run(round, of: group, in: machine))
        if !rest.isEmpty {
            if confirmed.isEmpty { host.schedule(run) }
            confirmed += rest
        }
        guard !slow.isEmpty else { return }
        let keyspace = machine.readable()
        let mayBeShort = { (waiting: WaitingJob) in
            keyspace.evictedByteCount > 0 && !waiting.job.hasScripts
        }
        offload(slow.filter(mayBeShort), in: round, on: keyspace, to: .readers)
        for waiting in slow where !mayBeShort(waiting) {
            offload([waiting], in: round, on: keyspace, to: .longRounds)
        }
    }

    private func offload(
        _ jobs: [WaitingJob],
        in template: PartitionRound,
        on keyspace: Keyspace,
        to pool: RoundThreads.Pool
    ) {
        guard !jobs.isEmpty else { return }
        var round = template
        round.jobs = jobs.map(\.job)
        if pool == .longRounds { longCount += 1 }
        host.threads.run(round, on: keyspace, in: pool) { [self] outcome in
            if pool == .longRounds { longCount -= 1 }
            let (slow, rest) = conclude(jobs, with: outcome)
            guard pool == .readers else { return reject(slow) }
            offload(rest, in: template, on: keyspace, to: .readers)
            for waiting in slow { offload([waiting], in: template, on: keyspace, to: .longRounds) }
        }
    }

    /// Returns the jobs that need another thread, and those that did not fit.
    private func conclude(
        _ jobs: [WaitingJob],
        with outcome: PartitionRound.Outcome?
    ) -> (slow: [WaitingJob], rest: [WaitingJob]) {
        guard let outcome else { return (jobs, []) }
        host.count(.read)
        host.count(outcome.counts, of: tenant)
        var slow: [WaitingJob] = []
        for (waiting, progress) in zip(jobs, outcome.jobs) {
            switch progress {
            case .done(let result): host.finish(waiting, of: group, with: result)
            case .blocked: handOver(waiting)
            case .needsThread: slow.append(waiting)
            }
        }
        return (slow, Array(jobs[outcome.jobs.count...]))
    }

    private func reject(_ jobs: [WaitingJob]) {
        for waiting in jobs { host.finish(waiting, of: group, with: .rejected) }
    }
}
