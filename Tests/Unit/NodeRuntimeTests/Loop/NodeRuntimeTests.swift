import MartletController
import MartletGroups
import MartletModel
import MartletPeerWire
import Synchronization
import Testing

@testable import MartletNodeRuntime

struct NodeRuntimeTests {
    private static let shardCounts = [1, 3]

    private final class Counter: Sendable {
        private let count = Atomic(0)

        var value: Int { count.load(ordering: .relaxed) }

        func increment() { count.add(1, ordering: .relaxed) }
    }

    private final class RecordingScheduler: ShardScheduler {
        var requests: [Bool] = []
        var timers: [UInt64] = []

        func scheduleTurn(afterIO: Bool) { requests.append(afterIO) }
        func startTimer(nanoseconds: UInt64) { timers.append(nanoseconds) }
    }

    @Test(arguments: shardCounts)
    func aNewNodeFoundsItsClusterAndRegisters(_ shardCount: Int) throws {
        let node = InMemoryNode.single(shardCount: shardCount)
        let image = try #require(node.home.metadata)
        #expect(image.isFounded && image.keyspace(named: KeyspaceName.ofDefault) != nil)
        #expect(image.node(NodeID(1))?.name == "node-1")
        let members = node.probe(shardCount - 1).context.host.members
        #expect(members.map(\.clientURLs) == [["http://127.0.0.1:2379"]])
        #expect(node.shards[0].roster?.members.map(\.id) == [NodeID(1)])
    }

    @Test(arguments: shardCounts)
    func aFrontGetsItsCompletions(_ shardCount: Int) {
        let node = InMemoryNode.single(shardCount: shardCount)
        let front = node.probe(shardCount - 1)
        front.context.shard.read(.control, for: Waiter(client: 3, request: 4))
        front.context.host.requestTurn()
        node.settle()
        #expect(front.completions.map(\.waiter) == [Waiter(client: 3, request: 4)])
    }

    @Test(arguments: shardCounts)
    func metricsAreSummedOverTheShards(_ shardCount: Int) {
        let node = InMemoryNode.single(shardCount: shardCount)
        for shard in 0..<shardCount { node.probe(shard).connectionCount = 2 }
        var lines: [Substring] = []
        node.probe(shardCount - 1).context.host.collectMetrics(for: .anonymous) {
            lines += $0.split(separator: "\n")
        }
        repeat { node.settle() } while node.workers.runNext()
        #expect(lines.filter { $0.hasPrefix("martlet_connections") }.count == 1)
        #expect(lines.contains("martlet_connections \(2 * shardCount)"))
        #expect(lines.contains("martlet_per_shard_connections{shard=\"\(shardCount - 1)\"} 2"))
        #expect(lines.contains("etcd_server_has_leader 1"))
    }

    @Test(arguments: shardCounts)
    func aShutdownWaitsForTheLastConnectionOnAnyShard(_ shardCount: Int) {
        let (node, done) = (InMemoryNode.single(shardCount: shardCount), Counter())
        let front = node.probe(shardCount - 1)
        front.connectionCount = 1
        node.runtime.beginShutdown(transfersLeadership: true) { done.increment() }
        node.advance(milliseconds: 300)
        #expect(node.probe().log == ["begin"] && front.log == ["begin"] && done.value == 0)
        front.connectionCount = 0
        node.advance(milliseconds: 300)
        #expect(done.value == 1)
    }

    @Test func aRoutedRequestFindsTheGroupThatHomeHasCreated() throws {
        let node = InMemoryNode.single(shardCount: 3)
        node.home.propose(.keyspaceCreated("other"))
        node.advance(milliseconds: 500)
        let group = try #require(node.home.metadata?.keyspace(named: "other")).group
        let owner = node.home.owner(of: group)
        node.probe().router.send(to: owner) { front in
            let isHere = front.context.shard.keyspace(group) != nil
            front.router.send(to: .home) { $0.log.append("found: \(isHere)") }
        }
        node.settle()
        #expect(owner != .home && node.probe().log == ["found: true"])
    }

    @Test func aShutdownGivesUpOnAClientThatStays() {
        let (node, done) = (InMemoryNode.single(), Counter())
        node.probe().connectionCount = 1
        node.runtime.beginShutdown(transfersLeadership: false) { done.increment() }
        node.advance(milliseconds: 2_000)
        #expect(node.probe().log == ["begin", "finish"] && done.value == 1)
    }

    @Test func theMailboxWakesOncePerBatchAndDropsMessagesWhenClosed() {
        let wakes = Counter()
        let mailbox = ShardMailbox { wakes.increment() }
        for _ in 0..<3 { mailbox.post(.diskSpace(availableBytes: nil)) }
        var inputs: [ShardInput] = []
        mailbox.drain(into: &inputs)
        mailbox.close()
        mailbox.post(.diskSpace(availableBytes: nil))
        #expect(wakes.value == 1 && inputs.count == 3 && mailbox.isEmpty)
    }

    @Test func aBusyShardYieldsToItsSockets() {
        let scheduler = RecordingScheduler()
        let turns = TurnScheduler(scheduler)
        turns.requestTurn()
        turns.requestTurn()
        for _ in 0..<3 {
            turns.scheduledTurnStarted()
            turns.endTurn(nanoseconds: 300_000, hasWork: true)
        }
        #expect(scheduler.requests == [false, false, true, false])
    }

    @Test func onlyAnEarlierDeadlineStartsAnotherTimer() {
        let scheduler = RecordingScheduler()
        let turns = TurnScheduler(scheduler)
        for deadline: UInt64 in [40, 50, 10, 10] {
            turns.setTimer(for: Instant(deadline), at: .zero)
        }
        for (now, deadline): (UInt64, UInt64) in [(10, 40), (40, 45)] {
            turns.timerFired()
            turns.setTimer(for: Instant(deadline), at: Instant(now))
        }
        #expect(scheduler.timers == [40, 10, 5])
    }

    @Test func peerConnectionsAreVisibleToFronts() {
        let node = InMemoryNode.single()
        node.runtime.report(.connected(to: NodeID(2)))
        #expect(node.probe().context.host.isConnected(to: NodeID(2)))
        node.runtime.report(.disconnected(from: NodeID(2), "reset"))
        node.settle()
        #expect(!node.probe().context.host.isConnected(to: NodeID(2)))
        #expect(node.events.contains(.peer(.disconnected(from: NodeID(2), "reset"))))
    }

    /// Such a node would otherwise wait forever for its registration.
    @Test func aNodeThatIsOlderThanItsClusterIsOutdated() {
        let registration = NodeRegistration(.inMemory(NodeID(4), of: []))
        let others = [NodeID(1), NodeID(2)]
        func image(_ level: FeatureLevel) -> MetadataImage {
            MetadataImage(
                nodes: others.map {
                    NodeRecord(id: $0, name: "", peerAddress: "", clientURLs: [], level: level)
                },
                members: others.map { MemberRecord(id: $0, peerURLs: []) }
            )
        }
        #expect(!registration.isOutdated(in: image(.newest)))
        #expect(registration.isOutdated(in: image(FeatureLevel(FeatureLevel.newest.number + 1))))
    }
}
