import MartletEtcdWire
import MartletGroups
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletEtcdFront
@testable import MartletStorage

@Suite struct ReadinessGateTests {
    private static let read = RangeRequest(key: "k", serializable: true)

    /// The node has its metadata, and its replica of the keyspace has a leader that it lags behind.
    private func laggingNode(shardCount: Int) throws -> Node {
        let node = Node(isAlone: false, isStarting: true, shardCount: shardCount)
        node.shard.engine.readiness.didCatchUp(try #require(node.shard.engine.replicas[.control]))
        node.hear(leader: NodeID(0x5eee))
        node.pass(milliseconds: 50)
        return node
    }

    private func makeMetadataLag(on node: Node) throws {
        let control = try #require(node.shard.engine.replicas[.control])
        node.shard.engine.readiness.didFallBehind(control)
        control.catchUp.mayBeDeposed = true
        control.catchUp.target = (LogIndex(1_000_000), .zero)
    }

    @Test(arguments: [1, 3]) func callsWaitForTheReplica(shardCount: Int) throws {
        let node = try laggingNode(shardCount: shardCount)
        let client = try TestClient(node)
        let (read, watch) = (client.open(.range), client.open(.watch))
        client.http.finishRequest(read, Self.read.encoded)
        try client.say(WatchRequest(requestUnion: .createRequest(.init(key: "k"))), on: watch)
        node.pass(milliseconds: 500)
        try client.exchange()
        #expect(client.reply(read).status == nil && client.reply(watch).messages.isEmpty)
        node.assumeCaughtUp()
        node.pass(milliseconds: 50)
        try client.exchange()
        #expect(client.reply(read).status == .ok && client.reply(watch).messages.count == 1)
    }

    @Test(arguments: [1, 3]) func aLongWaitEndsWithARetriableError(shardCount: Int) throws {
        let node = try laggingNode(shardCount: shardCount)
        let client = try TestClient(node)
        let read = client.open(.range)
        client.http.finishRequest(read, Self.read.encoded)
        try client.exchange()
        for _ in 0..<13 {
            node.hear(leader: NodeID(0x5eee))
            node.pass(milliseconds: 500)
        }
        try client.exchange()
        #expect(client.reply(read).ending == ErrorMapping.notCaughtUp)
        #expect(node.front.context.budgets.requests.used == 0)
    }

    @Test func aWatchHoldsItsEventsWhileTheMetadataCatchesUp() throws {
        let node = Node(shardCount: 1)
        let client = try TestClient(node)
        let watch = client.open(.watch)
        try client.say(WatchRequest(requestUnion: .createRequest(.init(key: "k"))), on: watch)
        try makeMetadataLag(on: node)
        for _ in 0..<2 {
            node.put(PutRequest(key: "k"))
            node.turn()
        }
        try #require(node.shard.readiness == .catchingUp)
        #expect(try client.take(watch, as: WatchResponse.self).flatMap(\.events).isEmpty)
        node.assumeCaughtUp()
        node.pass(milliseconds: 200)
        #expect(try client.take(watch, as: WatchResponse.self).flatMap(\.events).count == 2)
    }

    @Test func anAdmittedReadWaitsWhileTheMetadataCatchesUp() throws {
        let node = Node(shardCount: 1)
        let client = try TestClient(node)
        try client.exchange()
        let read = client.open(.range)
        client.http.finishRequest(read, RangeRequest(key: "k").encoded)
        try client.send(client.http.takeOutput())
        try makeMetadataLag(on: node)
        try client.exchange()
        #expect(client.reply(read).status == nil)
        node.assumeCaughtUp()
        node.pass(milliseconds: 200)
        try client.exchange()
        #expect(client.reply(read).status == .ok)
    }

    @Test func aNodeThatWasNeverCompleteOnlyDescribesItself() throws {
        let node = Node(isAlone: false, isStarting: true)
        node.pass(milliseconds: 20_000)
        let client = try TestClient(node)
        #expect(try client.call(.range, Self.read).ending == ErrorMapping.noLeader)
        #expect(try client.call(.status, StatusRequest()).status == .ok)
        #expect(try client.call(.memberList, MemberListRequest()).status == .ok)
    }

    @Test func aStartWithoutAQuorumEndsOnceTheKeyspacesHaveRejoined() throws {
        let node = Node(isAlone: false, isStarting: true, shardCount: 1)
        func status() -> Int? {
            var status: Int?
            let request = ProbeRequest(method: "GET", target: "/readyz?exclude=linearizable_read")
            node.home.probe(request) { status = $0.status }
            return status
        }
        node.assumeComplete()
        node.pass(milliseconds: 20_000)
        #expect(node.shard.readiness == .cutOff)
        #expect(status() == 200)

        node.hear(leader: NodeID(0x5eee), of: .control)
        node.hear(leader: NodeID(0x5eee))
        node.shard.engine.readiness.didCatchUp(try #require(node.shard.engine.replicas[.control]))
        node.pass(milliseconds: 100)
        #expect(node.shard.readiness == .current)
        #expect(status() == 503)
        // This is what fails the probe when only a keyspace other than `default` lags.
        #expect(!node.home.context.gate.hasNodeStarted)

        node.assumeCaughtUp()
        node.pass(milliseconds: 100)
        #expect(status() == 200)
    }

    @Test func probesFailUntilTheReplicaAnswers() throws {
        let node = try laggingNode(shardCount: 1)
        let client = try TestClient(node)
        func statuses() -> [Int] {
            var statuses: [Int] = []
            for path in [
                "/livez", "/readyz?exclude=linearizable_read", "/health?serializable=true",
            ] {
                node.home.probe(ProbeRequest(method: "GET", target: path)) {
                    statuses.append($0.status)
                }
            }
            return statuses
        }
        func health() throws -> HealthCheckResponse {
            try client.call(.healthCheck, HealthCheckRequest())
        }
        #expect(statuses() == [200, 503, 200])
        #expect(try health().status == .notServing)
        node.assumeCaughtUp()
        node.pass(milliseconds: 50)
        #expect(statuses() == [200, 200, 200])
        #expect(try health().status == .serving)
    }
}
