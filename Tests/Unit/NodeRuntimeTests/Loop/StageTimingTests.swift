import MartletFormats
import MartletGroups
import MartletModel
import MartletNodeRuntime
import Testing

/// The spans of a command's stages, on three nodes whose disks and network a test can stall.
final class StageTimingTests {
    private static let tick: UInt64 = 50_000_000

    private let queue = SpanQueue(capacity: 1_000, batchSize: 1_000) {}
    private var nodes: [InMemoryNode] = []
    private var cutOff: Set<NodeID> = []

    init() {
        let ids = (1...3).map { NodeID($0) }
        for id in ids {
            var settings = RuntimeSettings.inMemory(id, of: ids)
            let sampler = TraceSampler(ratio: 1, followsParent: true)
            settings.tracing = NodeTracing(sampler: sampler, queue: queue, requestsPerSecond: 100)
            let node = InMemoryNode(
                settings,
                random: CountingRandom(),
                fronts: [{ ProbeFront($0) }]
            )
            node.send = { [unowned self] frame, target in
                guard cutOff.isDisjoint(with: [id, target]) else { return }
                nodes[Int(target.number) - 1].runtime.receive(frame.joined, from: id)
            }
            nodes.append(node)
        }
        pass(ticks: 60)
    }

    private func settle() {
        for _ in 0..<100 where nodes.contains(where: \.hasWork) {
            for node in nodes { node.settle() }
        }
    }

    private func pass(ticks: Int) {
        for _ in 0..<ticks {
            for node in nodes { node.tick() }
            settle()
        }
    }

    private func node(isLeader: Bool) throws -> InMemoryNode {
        try #require(nodes.first { $0.home.status(.defaultKeyspace)?.isLeader == isLeader })
    }

    /// Proposes a traced command between two others.
    private func proposeTraced(on node: InMemoryNode) throws {
        let context = node.probe().context
        let span = try #require(context.tracer.begin(at: node.clock.now).span)
        for number in 1...3 as ClosedRange<UInt64> {
            let waiter = Waiter(client: 3, request: number)
            context.shard.propose(
                .put,
                body: ByteSlice([0x0a, 1, 0x61]),
                to: .defaultKeyspace,
                for: waiter
            )
            if number == 2 {
                context.tracer.recordStages(of: waiter, in: .defaultKeyspace, for: span)
            }
        }
        context.host.requestTurn()
        settle()
    }

    /// The name and the duration in ticks of each span that has ended since the last call.
    private func takeStages() -> [String] {
        queue.takeAll().map {
            "\($0.name) \(($0.end.number - $0.start.number) / Self.tick)\($0.isError ? " failed" : "")"
        }.sorted()
    }

    @Test(arguments: [true, false])
    func eachStageIsReportedOnce(_ isLeader: Bool) throws {
        let node = try node(isLeader: isLeader)
        let index = try #require(node.home.status(.defaultKeyspace)?.lastIndex.number) + 2
        try proposeTraced(on: node)
        pass(ticks: 200)
        let spans = queue.takeAll()
        #expect(spans.map(\.name).sorted() == ["apply", "replication", "sync"])
        let attributes = try #require(spans.first { $0.name == "replication" }).attributes
        #expect(attributes.contains(.text("martlet.raft.role", isLeader ? "leader" : "follower")))
        #expect(attributes.contains(.integer("martlet.raft.index", Int64(index))))
    }

    @Test func slowFollowersLengthenOnlyTheReplication() throws {
        let leader = try node(isLeader: true)
        let followers = nodes.filter { $0 !== leader }
        for follower in followers { follower.storage[0].appendsLeft = 0 }
        try proposeTraced(on: leader)
        pass(ticks: 3)
        #expect(takeStages() == ["sync 0"])
        for follower in followers {
            follower.storage[0].appendsLeft = .max
            follower.storage[0].completeHeldAppend()
        }
        settle()
        #expect(takeStages() == ["apply 0", "replication 3"])
    }

    @Test func aSlowLocalDiskEndsItsSyncAfterTheApply() throws {
        let leader = try node(isLeader: true)
        leader.storage[0].appendsLeft = 0
        try proposeTraced(on: leader)
        pass(ticks: 2)
        #expect(takeStages() == ["apply 0", "replication 0"])
        leader.storage[0].appendsLeft = .max
        leader.storage[0].completeHeldAppend()
        settle()
        #expect(takeStages() == ["sync 2"])
    }

    @Test func aCommandThatALeaderLostIsFollowedToTheNextLeader() throws {
        let follower = try node(isLeader: false)
        cutOff = [try node(isLeader: true).home.node]
        try proposeTraced(on: follower)
        pass(ticks: 200)
        let spans = queue.takeAll()
        #expect(spans.map(\.name).sorted() == ["apply", "replication", "sync"])
        #expect(!spans.contains { $0.isError })
        let replication = try #require(spans.first { $0.name == "replication" })
        #expect(replication.end > replication.start)
    }

    @Test func aTimeoutFailsTheReplication() throws {
        let leader = try node(isLeader: true)
        cutOff = [leader.home.node]
        try proposeTraced(on: leader)
        let timeout = leader.home.engine.context.settings.requestTimeoutTicks
        pass(ticks: timeout + 20)
        #expect(takeStages() == ["replication \(timeout) failed", "sync 0"])
    }
}
