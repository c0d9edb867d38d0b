import MartletController
import MartletEtcdWire
import MartletGroups
import MartletKeyspace
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletEtcdFront

/// Calls whose connection and keyspace are on different shards of a node.
@Suite struct ShardsTests {
    private static let value = ByteSlice([UInt8](repeating: 7, count: 100_000))

    private func node(_ settings: EtcdFrontSettings = EtcdFrontSettings()) -> Node {
        let node = Node(settings: settings, shardCount: 3)
        node.found()
        return node
    }

    private func nodeWithoutTrash() -> Node {
        let node = node()
        let setting = TopicSetting(name: Trash.retentionSetting, value: "0")
        node.shard.propose(.clusterConfigured(ClusterConfigChange(settings: [setting])))
        node.turn()
        return node
    }

    private func clients(of node: Node) throws -> [TestClient] {
        try node.fronts.map { try TestClient(node, front: $0) }
    }

    private func create(_ name: String, _ client: TestClient) throws -> [(String, String)] {
        try #require(client.call(.createKeyspace, CreateKeyspaceRequest(name: name)).status == .ok)
        client.node.pass(milliseconds: 200)
        return [("martlet-keyspace", name)]
    }

    /// A client on the last shard whose streams take 64 KiB until it reads.
    private func slowClient(of node: Node) throws -> TestClient {
        var settings = HTTP2Settings()
        settings.streamWindowBytes = 65_535
        let client = try TestClient(node, own: settings)
        try client.exchange()
        return client
    }

    private func expectNoCalls(on node: Node) {
        #expect(node.fronts.map(\.dispatcher.calls.count) == [0, 0, 0])
        #expect(node.home.context.budgets.requests.used == 0)
        #expect(node.home.context.budgets.responses.used == 0)
    }

    @Test func everyKeyspaceIsServedFromEveryShard() throws {
        let node = node()
        let clients = try clients(of: node)
        let keyspaces = try [[], create("a", clients[1]), create("b", clients[2])]
        for fields in keyspaces {
            for (index, client) in clients.enumerated() {
                let put = PutRequest(key: ByteSlice("k\(index)"))
                let _: PutResponse = try client.call(.put, put, fields: fields)
                let all = RangeRequest(key: "k", rangeEnd: "l")
                let range: RangeResponse = try client.call(.range, all, fields: fields)
                #expect(range.count == Int64(index + 1))
                #expect(range.header?.raftTerm == 1)
                #expect(
                    try client.call(.listNodes, ListNodesRequest(), fields: fields).status == .ok
                )
                #expect(
                    try client.call(.memberList, MemberListRequest(), fields: fields).status == .ok
                )
            }
        }
        let list: ListKeyspacesResponse = try clients[2].call(
            .listKeyspaces,
            ListKeyspacesRequest()
        )
        let created = list.keyspaces.filter { $0.name != "default" }
        #expect(created.map(\.name) == ["a", "b"])
        #expect(created.map(\.revision) == [4, 4])
        #expect(Set(created.map { node.shard.owner(of: GroupID($0.group)) }).count == 2)
        expectNoCalls(on: node)
    }

    @Test(arguments: [1, 3]) func aKeyspaceIsUsableAsSoonAsItsCreationIsAnswered(
        _ shards: Int
    ) throws {
        let node = Node(shardCount: shards)
        node.found()
        let clients = try clients(of: node)
        let fields = [("martlet-keyspace", "new")]
        let read = RangeRequest(key: "k", serializable: true)
        for creator in clients {
            _ = try creator.call(.createKeyspace, CreateKeyspaceRequest(name: "new"))
            for client in clients {
                #expect(try client.call(.range, read, fields: fields).status == .ok)
            }
            _ = try creator.call(.dropKeyspace, DropKeyspaceRequest(name: "new"))
            for client in clients {
                #expect(
                    try client.call(.range, read, fields: fields).message.contains(
                        "no keyspace new"
                    )
                )
            }
        }
    }

    @Test func aStreamKeepsTheRequestsThatArriveBeforeItsKeyspaceIsResolved() throws {
        let node = node()
        let clients = try clients(of: node)
        let fields = try create("a", clients[0])
        for client in clients {
            let stream = client.open(.leaseKeepAlive, fields: fields)
            for id: Int64 in 1...3 {
                client.http.sendMessage(stream, LeaseKeepAliveRequest(id: id).encoded)
            }
            client.http.finishRequest(stream)
            #expect(
                try client.take(stream, as: LeaseKeepAliveResponse.self).map(\.id) == [1, 2, 3]
            )
            #expect(client.reply(stream).status == .ok)
        }
        #expect(node.fronts.map(\.connections.requestBytes) == [0, 0, 0])
    }

    @Test func droppingAKeyspaceEndsItsWatchesOnEveryShard() throws {
        let node = node()
        let clients = try clients(of: node)
        let fields = try create("a", clients[0])
        let streams = clients.map { $0.open(.watch, fields: fields) }
        for client in clients { try client.exchange() }
        _ = try clients[0].call(.dropKeyspace, DropKeyspaceRequest(name: "a"))
        node.pass(milliseconds: 200)
        for (client, stream) in zip(clients, streams) {
            try client.exchange()
            #expect(client.reply(stream).status == .notFound)
        }
        expectNoCalls(on: node)
    }

    @Test func aWatcherThatDoesNotReadPausesItsWatchAndMissesNothing() throws {
        let node = node()
        let watcher = try slowClient(of: node)
        let stream = watcher.open(.watch)
        try watcher.say(WatchRequest(requestUnion: .createRequest(.init(key: "a"))), on: stream)
        for _ in 0..<40 {
            node.put(PutRequest(key: "a", value: Self.value))
            node.turn()
        }
        #expect(node.watches?.laggingCount == 1)
        #expect(node.front.connections.responses.localBytes < 8 * Self.value.count)
        let events = try watcher.take(stream, as: WatchResponse.self).flatMap(\.events)
        #expect(events.map(\.kv?.modRevision) == (2...41).map { $0 })
    }

    @Test(arguments: [EtcdMethod.range, .rangeStream, .snapshot])
    func aLargeResponseCrossesOnlyAsFastAsTheClientReads(_ method: EtcdMethod) throws {
        let node = node()
        for index in 0..<60 { node.put(PutRequest(key: ByteSlice("k\(index)"), value: Self.value)) }
        let client = try slowClient(of: node)
        let stream = client.open(method)
        client.http.finishRequest(stream, RangeRequest(key: "k", rangeEnd: "l").encoded)
        try client.send(client.http.takeOutput())
        node.turn()
        #expect((1..<2 << 20).contains(node.front.connections.responses.localBytes))
        try client.exchange()
        #expect(client.reply(stream).status == .ok)
        #expect(client.reply(stream).messages.map(\.count).reduce(0, +) > 60 * Self.value.count)
        expectNoCalls(on: node)
    }

    @Test func cancellationReachesTheOwningShard() throws {
        let node = node()
        let clients = try clients(of: node)
        for id: Int64 in 1...3 { node.grant(LeaseGrantRequest(ttl: 60, id: id)) }
        var streams: [StreamID] = []
        for (index, client) in clients.enumerated() {
            streams.append(client.open(.lock))
            client.http.finishRequest(
                streams[index],
                LockRequest(name: "l", lease: Int64(index + 1)).encoded
            )
            try client.exchange()
        }
        #expect(node.keyspace?.keyCount == 3)
        clients[1].http.reset(streams[1], .cancel)
        try clients[1].exchange()
        #expect(node.keyspace?.keyCount == 2)
        try clients[2].close()
        #expect(node.keyspace?.keyCount == 1)
        #expect(node.home.context.budgets.recipes.used == 0)
        expectNoCalls(on: node)
    }

    @Test func aTokenFromOneShardIsValidOnTheOthers() throws {
        let node = node()
        let clients = try clients(of: node)
        let fields = try create("a", clients[0])
        _ = try clients[0].call(
            .userAdd,
            AuthUserAddRequest(name: "root", password: "r"),
            fields: fields
        )
        let grant = AuthUserGrantRoleRequest(user: "root", role: "root")
        _ = try clients[1].call(.userGrantRole, grant, fields: fields)
        _ = try clients[2].call(.authEnable, AuthEnableRequest(), fields: fields)
        let request = AuthenticateRequest(name: "root", password: "r")
        let login: AuthenticateResponse = try clients[0].call(
            .authenticate,
            request,
            fields: fields
        )
        for client in clients {
            let put = PutRequest(key: "k")
            #expect(try client.call(.put, put, fields: fields).status == .invalidArgument)
            #expect(try client.call(.listNodes, ListNodesRequest(), fields: fields).status != .ok)
            #expect(
                try client.call(.put, put, fields: fields + [("token", login.token)]).status == .ok
            )
        }
    }

    @Test func theRequestBudgetIsSharedByAllShards() throws {
        var settings = EtcdFrontSettings()
        settings.requestBudgetBytes = 250_000
        let clients = try clients(of: node(settings))
        let start = ByteSlice([0, 0, 16, 0, 0] + Self.value.array)
        let messages = try clients.map { client in
            let stream = client.open(.put)
            client.http.sendBody(stream, start, endStream: false)
            try client.exchange()
            return client.reply(stream).message
        }
        #expect(messages == ["", "", "etcdserver: too many requests"])
    }

    @Test func trafficIsCountedOnceAndForgottenWithItsKeyspace() throws {
        let node = nodeWithoutTrash()
        let clients = try clients(of: node)
        let fields = try create("a", clients[0])
        let put = PutRequest(key: "k", value: "v")
        for client in clients { _ = try client.call(.put, put, fields: fields) }
        _ = try clients[1].call(.range, RangeRequest(key: "k"), fields: fields)
        var report = TrafficReport()
        node.front.context.collectTraffic { report = $0 }
        node.turn()
        let keyspace = try #require(report.keyspaces.first { $0.name == "a" })
        #expect(keyspace.writes == 3 && keyspace.reads == 1 && keyspace.isLeader)
        #expect(keyspace.bytesIn == UInt64(3 * put.encodedLength))
        #expect(report.tenants.map(\.bytesIn) == [keyspace.bytesIn])
        #expect(node.fronts.flatMap(\.traffic.groups).count == 1)
        try #require(clients[0].call(.dropKeyspace, DropKeyspaceRequest(name: "a")).status == .ok)
        node.pass(milliseconds: 500)
        #expect(node.fronts.flatMap(\.traffic.groups).isEmpty)
    }

    @Test func theResolverForgetsDroppedKeyspaces() throws {
        let node = nodeWithoutTrash()
        let client = try clients(of: node)[0]
        let resolver = KeyspaceResolver(node.front.context)
        var resolvedCount = 0
        for _ in 0..<20 {
            _ = try create("a", client)
            resolver.resolve("a") { if case .success = $0 { resolvedCount += 1 } }
            node.pass(milliseconds: 100)
            try #require(client.call(.dropKeyspace, DropKeyspaceRequest(name: "a")).status == .ok)
        }
        #expect(resolvedCount == 20)
        #expect((1...5).contains(resolver.confirmed.count))
    }

    @Test func scrapesThatArriveTogetherAreAllAnswered() throws {
        let node = node()
        var pages: [String] = []
        for front in node.fronts {
            front.context.collectMetrics(for: .anonymous) { pages.append($0) }
        }
        node.turn()
        #expect(pages.count == 3 && pages.allSatisfy { $0.contains("martlet_groups_offline") })
    }

    @Test func metricsAndProbesCoverAllShards() throws {
        let node = node()
        node.register()
        let clients = try clients(of: node)
        let fields = try create("a", clients[0])
        for client in clients { _ = try client.call(.put, PutRequest(key: "k"), fields: fields) }
        let http = try RawClient(node)
        let page = try http.ask("GET /metrics HTTP/1.1\r\nHost: h\r\n\r\n")
        let labels = "grpc_method=\"Put\",grpc_service=\"etcdserverpb.KV\",grpc_type=\"unary\""
        #expect(page.contains("grpc_server_started_total{\(labels)} 3\n"))
        #expect(page.contains("etcd_server_id{server_id=\"5eed\"} 1\n"))
        for (host, status) in [("h", 200), ("a.keyspace.h", 200), ("b.keyspace.h", 404)] {
            let answer = try http.ask("GET /readyz HTTP/1.1\r\nHost: \(host)\r\n\r\n")
            #expect(answer.hasPrefix("HTTP/1.1 \(status)"))
        }
    }
}
