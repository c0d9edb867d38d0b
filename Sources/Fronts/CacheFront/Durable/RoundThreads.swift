internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime

/// Runs the rounds that one shard cannot run itself.
///
/// The node's readers serve every keyspace, so they take only rounds that are short apart from the disk.
final class RoundThreads {
    enum Pool {
        case readers

        /// For units that take up to seconds, and for scripts, which wait for one another.
        case longRounds
    }

    typealias Completion = (PartitionRound.Outcome?) -> Void

    private let context: FrontContext
    private let node: CacheNode
    private let router: Router<CacheFront>

    /// Where there are tenants, each gets half of these limits.
    private let readerGate: JobGate
    private let longGate = JobGate(limit: 2)
    private var completions = ReplyTable<Completion>()

    init(_ context: FrontContext, node: CacheNode, router: Router<CacheFront>) {
        self.context = context
        self.node = node
        self.router = router
        // A round can hold a value of the largest size twice.
        readerGate = JobGate(
            limit: node.settings.nodeBytes < 256 << 20 ? 2 : 4,
            limitsSoleTenant: true
        )
    }

    func close() { completions.removeAll() }

    /// Calls `completion` on the shard, with nil if the round is too long for the pool.
    func run(
        _ round: PartitionRound,
        on keyspace: Keyspace,
        in pool: Pool,
        completion: @escaping Completion
    ) {
        let holder = context.shard.metadata?.tenancy.holder(of: round.tenant) ?? .soleTenant
        let (gate, threads) =
            pool == .readers
            ? (readerGate, context.readers) : (longGate, node.longRounds ?? context.readers)
        let number = completions.add { outcome in
            gate.finish(for: holder)
            completion(outcome)
        }
        var round = round
        round.scripts = node.offShardScripts
        gate.submit(for: holder) { [round, node, post = router.poster] in
            let ticket = threads.submit(.continuation) {
                let run = { (stepsMax: Int) -> PartitionRound.Outcome? in
                    let start = node.now().instant
                    defer { node.chargeTime(since: start, to: round.tenant) }
                    return round.run(
                        on: keyspace,
                        mayTakeLong: pool != .readers,
                        stepsMax: stepsMax
                    )
                }
                let outcome = pool == .readers ? run(.max) : node.longRoundMemory.runLong(run)
                post { $0.durable.threads.completions.take(number)?(outcome) }
            }
            return ticket != nil
        }
    }
}

extension WorkGate {
    private struct NeedsMemory: Error {}

    /// What a step of a long round takes of the gate's limit, which is half of the memory that it holds.
    private static let stepBytes = 128
    private static let bytesMax = 1 << 30

    /// Runs a round beside others while the node has room for its rows, and otherwise alone.
    fileprivate func runLong(
        _ round: (_ stepsMax: Int) -> PartitionRound.Outcome?
    ) -> PartitionRound.Outcome? {
        try? run(upTo: Self.bytesMax) { (limit) throws(NeedsMemory) in
            let stepsMax = limit < Self.bytesMax ? limit / Self.stepBytes : .max
            guard let outcome = round(stepsMax) else { throw NeedsMemory() }
            return outcome
        } isTooLarge: { _ in
            true
        }
    }
}
