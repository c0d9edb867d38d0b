internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// A job in a queue of its partition's leader.
final class WaitingJob {
    /// How long a job waits for its round or for a lock, before its sender has to authorize it again.
    private static let waitNanoseconds: UInt64 = 2_500_000_000

    var job: PartitionRound.Job
    let arrivedAt: Instant
    let completion: (BatchResult) -> Void

    /// Set after a refused round, to find out whose writes do not fit.
    var runsAlone = false

    init(_ job: PartitionRound.Job, at now: Instant, completion: @escaping (BatchResult) -> Void) {
        (self.job, arrivedAt, self.completion) = (job, now, completion)
    }

    func isLate(at now: Instant) -> Bool { now >= arrivedAt + Self.waitNanoseconds }
}

/// What the partitions of a shard share.
final class PartitionHost {
    enum RoundResult: Int, CaseIterable {
        case committed, read, repeated, failed
    }

    private static let waiterClient: UInt32 = 1 << 19

    let context: FrontContext
    let node: CacheNode
    let threads: RoundThreads
    private(set) var waiters = WaiterTable(client: PartitionHost.waiterClient)
    var traffic = TrafficTable()
    private(set) var rounds = RoundResult.allCases.map { _ in UInt64(0) }
    var settlementCount: UInt64 = 0

    /// The time that each partition's rounds have taken on the shard since the last survey.
    var busyNanoseconds: [GroupID: UInt64] = [:]

    private var scheduled: [() -> Void] = []
    private var due: [() -> Void] = []

    init(_ context: FrontContext, node: CacheNode, router: Router<CacheFront>) {
        (self.context, self.node) = (context, node)
        threads = RoundThreads(context, node: node, router: router)
    }

    /// Calls `body` after the shard's next turn, when all sockets that are ready have been read.
    func schedule(_ body: @escaping () -> Void) {
        scheduled.append(body)
        context.host.requestTurn()
    }

    /// Lets a waiter's completion call `body` once the others of its turn have been delivered.
    func afterCompletions(_ body: @escaping () -> Void) { due.append(body) }

    func deliver(_ effects: ShardEffects) {
        swap(&due, &scheduled)
        for completion in effects.completions { waiters.complete(completion) }
        for body in exchange(&due, with: []) { body() }
    }

    /// Drops the closures that refer to this host.
    func close() {
        (waiters, scheduled) = (WaiterTable(client: Self.waiterClient), [])
        threads.close()
    }

    /// Nil while the tenant has used up its share of the time.
    func makeRound(of tenant: TenantID, after memory: PartitionRound.Memory?) -> PartitionRound? {
        let now = node.now()
        guard !node.mustWait(tenant, at: now) else { return nil }
        var round = PartitionRound(
            after: memory,
            of: tenant,
            scripts: node.scripts,
            now: now.milliseconds,
            seed: context.random.next()
        )
        (round.audience, round.recordsHistory) = (node.audience, true)
        round.replyBytesMax = node.settings.replyBytesMax
        round.stringBytesMax = node.settings.stringBytesMax
        return round
    }

    /// Runs a round on the shard.
    func run(
        _ round: PartitionRound,
        of group: GroupID,
        in machine: KeyspaceMachine
    ) -> PartitionRound.Outcome? {
        let start = node.now().instant
        defer {
            node.chargeTime(since: start, to: round.tenant)
            busyNanoseconds[group, default: 0] +=
                max(start, node.now().instant).number - start.number
        }
        return machine.inspect { round.run(on: $0, mayTakeLong: false) }
    }

    func count(_ result: RoundResult) { rounds[result.rawValue] += 1 }

    func count(_ counts: KeyCounts, of tenant: TenantID) {
        if counts != KeyCounts() { node.state.withLock { $0.store.add(counts, of: tenant) } }
    }

    /// Counts the job as the keyspace's traffic, by which the cluster balances load.
    func finish(_ waiting: WaitingJob, of group: GroupID, with result: BatchResult) {
        if case .needsMemory = result { return waiting.completion(result) }
        let now = context.clock.now
        traffic.update(group) { traffic in
            guard case .replies(let lengths, let bytes, _) = result else {
                return traffic.errors &+= 1
            }
            if waiting.job.mayWrite {
                traffic.writes &+= UInt64(lengths.count)
                traffic.bytesIn &+= UInt64(waiting.job.batch.byteCount)
            } else {
                traffic.reads &+= UInt64(lengths.count)
            }
            traffic.bytesOut &+= UInt64(bytes.count)
            traffic.observe(
                nanoseconds: max(now, waiting.arrivedAt).number - waiting.arrivedAt.number
            )
        }
        waiting.completion(result)
    }
}
