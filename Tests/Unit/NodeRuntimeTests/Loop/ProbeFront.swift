import MartletEnvironment
import MartletGroups
import MartletModel
import MartletNodeRuntime

/// A front that records what the runtime does to it.
final class ProbeFront: ProtocolFront {
    let context: FrontContext
    let router: Router<ProbeFront>
    var connectionCount = 0
    var log: [String] = []
    var completions: [Completion] = []

    init(_ context: FrontContext) {
        self.context = context
        router = Router(context.routes)
        router.attach(self)
    }

    func advance(to now: Instant) {}
    func deliver(_ effects: ShardEffects) { completions += effects.completions }
    func flush() {}
    func beginShutdown() { log.append("begin") }
    func finishShutdown() { log.append("finish") }

    func writeMetrics(into page: inout Exposition) {
        page.write(.connections, UInt64(connectionCount))
    }
}

final class CountingRandom: RandomSource {
    private var last: UInt64 = 0

    func next() -> UInt64 {
        last += 1
        return last
    }
}

extension InMemoryNode {
    /// A cluster of one that has registered itself.
    static func single(shardCount: Int = 1) -> InMemoryNode {
        let node = InMemoryNode(
            .inMemory(NodeID(1), of: [NodeID(1)]),
            shardCount: shardCount,
            random: CountingRandom(),
            fronts: [{ ProbeFront($0) }]
        )
        node.advance(milliseconds: 500)
        return node
    }

    func probe(_ shard: Int = 0) -> ProbeFront { front(ProbeFront.self, on: ShardID(shard)) }
}
