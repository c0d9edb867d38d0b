import MartletController
import MartletEtcdWire
import MartletGroups
import MartletKeyspace
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletEtcdFront

/// Calls whose holder changes while they run.
@Suite struct MoveTests {
    private func drain(
        _ node: Node,
        _ cluster: ForwardingCluster,
        meanwhile: () throws -> Void = {}
    ) throws {
        node.shard.propose(.memberDrained(node.shard.node, true))
        while cluster.placement?.holders.contains(node.shard.node) == true {
            try #require(node.shard.engine.context.tick.number < 1_000)
            try meanwhile()
            cluster.tick()
        }
    }

    private func grant(
        _ leases: ClosedRange<Int64>,
        ttl: Int64 = 600,
        _ cluster: ForwardingCluster
    ) throws -> TestClient {
        let client = try TestClient(cluster.origin)
        for id in leases {
            let _: LeaseGrantResponse = try cluster.call(
                .leaseGrant,
                LeaseGrantRequest(ttl: ttl, id: id),
                by: client
            )
        }
        return client
    }

    @Test(arguments: [1, 3]) func everyRequestIsAnsweredOnce(shardCount: Int) throws {
        let cluster = try ForwardingCluster(shardCount: shardCount)
        _ = try grant(1...1, cluster)
        let (leader, origin) = (cluster.holder, cluster.origin)
        let follower = try #require(cluster.nodes.first { $0 !== leader && $0 !== origin })
        cluster.network.duplicatePercent = 20
        cluster.network.delayMax = 2
        let clients = try [leader, follower, origin].map { try TestClient($0) }
        let watches = clients.map { $0.open(.watch, fields: ForwardingCluster.fields) }
        let renewals = clients.map { $0.open(.leaseKeepAlive, fields: ForwardingCluster.fields) }
        var puts: [(StreamID, TestClient)] = []
        var rounds = 0
        func load() throws {
            let create = WatchCreateRequest(
                key: rounds == 0 ? "k" : "idle",
                startRevision: 2,
                prevKv: true
            )
            rounds += 1
            for (index, client) in clients.enumerated() {
                try client.say(
                    WatchRequest(requestUnion: .createRequest(create)),
                    on: watches[index]
                )
                try client.say(LeaseKeepAliveRequest(id: 1), on: renewals[index])
                puts.append((try cluster.start(.put, PutRequest(key: "k"), by: client), client))
            }
        }
        try drain(leader, cluster, meanwhile: load)
        try load()
        cluster.pass(seconds: 2)
        let failures = try puts.map { try cluster.finish($0, of: $1).message }.filter {
            !$0.isEmpty
        }
        #expect(failures == [])
        for (index, client) in clients.enumerated() {
            let responses: [WatchResponse] = try client.take(watches[index])
            let previous = responses.flatMap(\.events).map { Int($0.prevKv?.version ?? 0) }
            #expect(previous == Array(0..<puts.count))
            #expect(responses.filter(\.created).map { Int($0.watchID) } == Array(0..<rounds))
            #expect(client.reply(renewals[index]).messages.count == rounds)
            try client.close()
        }
        cluster.expectClean()
    }

    @Test func aSlowWatcherMissesNothing() throws {
        let cluster = try ForwardingCluster()
        let writer = try grant(1...1, cluster)
        let clients = try [cluster.holder, cluster.origin].map { try TestClient($0) }
        let streams = clients.map { $0.open(.watch, fields: ForwardingCluster.fields) }
        for (client, stream) in zip(clients, streams) {
            let create = WatchRequest(requestUnion: .createRequest(WatchCreateRequest(key: "k")))
            for _ in 0..<3 { try client.say(create, on: stream) }
            let _: [WatchResponse] = try cluster.take(3, from: stream, of: client)
            client.becomeUnwritable()
        }
        let put = PutRequest(key: "k", value: ByteSlice([UInt8](repeating: 7, count: 150_000)))
        for _ in 0..<6 { let _: PutResponse = try cluster.call(.put, put, by: writer) }
        try drain(cluster.holder, cluster)
        for (client, stream) in zip(clients, streams) {
            try client.becomeWritable()
            var seen: [[Int64]] = [[], [], []]
            while seen.joined().count < 18 {
                for response: WatchResponse in try cluster.take(1, from: stream, of: client) {
                    seen[Int(response.watchID)] += response.events.compactMap { $0.kv?.modRevision }
                }
            }
            #expect(Set(seen) == [[2, 3, 4, 5, 6, 7]])
        }
    }

    @Test func aWatchMovesOnlyAfterItsLastFragment() throws {
        let cluster = try ForwardingCluster()
        let writer = try grant(1...1, cluster)
        let value = ByteSlice([UInt8](repeating: 7, count: 1_100_000))
        for key: ByteSlice in ["a", "b", "c", "d"] {
            let _: PutResponse = try cluster.call(
                .put,
                PutRequest(key: key, value: value),
                by: writer
            )
        }
        let client = try TestClient(cluster.origin)
        let stream = client.open(.watch, fields: ForwardingCluster.fields)
        let create = WatchCreateRequest(key: "a", rangeEnd: "z", prevKv: true, fragment: true)
        try client.say(WatchRequest(requestUnion: .createRequest(create)), on: stream)
        let _: [WatchResponse] = try cluster.take(1, from: stream, of: client)
        client.becomeUnwritable()
        let deletion = DeleteRangeRequest(key: "a", rangeEnd: "z")
        let _: DeleteRangeResponse = try cluster.call(.deleteRange, deletion, by: writer)
        let (holder, group) = (
            cluster.holder, try #require(cluster.image?.keyspace(named: "orders")?.group)
        )
        var ticksDemoted = 0
        try drain(holder, cluster) {
            if !holder.fronts.contains(where: {
                KeyspaceLocator($0.context).hasUsableReplica(of: group)
            }) {
                ticksDemoted += 1
            }
            if ticksDemoted > 10 { try client.becomeWritable() }
        }
        try client.becomeWritable()
        let _: PutResponse = try cluster.call(.put, PutRequest(key: "e"), by: writer)
        let parts: [WatchResponse] = try cluster.take(5, from: stream, of: client)
        #expect(parts.flatMap(\.events).map(\.kv?.key) == ["a", "b", "c", "d", "e"])
    }

    @Test func compactedChangesAreKeptForAMemberThatIsCutOff() throws {
        let cluster = try ForwardingCluster()
        let writer = try grant(1...1, cluster)
        let (leader, origin) = (cluster.holder, cluster.origin)
        let group = try #require(cluster.image?.keyspace(named: "orders")?.group)
        let machine = try #require(
            leader.fronts.compactMap { $0.context.shard.keyspace(group) }.first
        )
        let follower = try #require(cluster.nodes.first { $0 !== leader && $0 !== origin })
        cluster.stopped = [follower.shard.node]
        for _ in 0..<2 {
            let _: PutResponse = try cluster.call(.put, PutRequest(key: "k"), by: writer)
        }
        let _: CompactionResponse = try cluster.call(
            .compact,
            CompactionRequest(revision: 3),
            by: writer
        )
        cluster.pass(seconds: 15)
        #expect(!machine.watches.retained.isEmpty)
        #expect(
            leader.fronts.allSatisfy { $0.context.shard.engine.replicas[group]?.isAwake != true }
        )
        cluster.stopped = []
        try cluster.wait { machine.watches.retained.isEmpty }
    }

    @Test(arguments: [false, true]) func candidatesKeepTheirPlaces(holderStops: Bool) throws {
        let cluster = try ForwardingCluster()
        let remote = try grant(1...3, cluster)
        let holder = cluster.holder
        let clients = [remote, holderStops ? remote : try TestClient(holder), remote]
        let observer = try cluster.start(.observe, LeaderRequest(name: "e"), by: remote)
        let campaigns = try clients.enumerated().map { index, client in
            defer { cluster.tick() }
            return try cluster.start(
                .campaign,
                CampaignRequest(name: "e", lease: Int64(index + 1), value: "v"),
                by: client
            )
        }
        if holderStops { holder.beginShutdown() } else { try drain(holder, cluster) }
        cluster.pass(seconds: 4)
        for (index, client) in clients.enumerated() {
            let reply = try cluster.finish(campaigns[index], of: client)
            let leader = try CampaignResponse(decoding: reply.messages.first ?? .empty).leader
            #expect(leader?.rev == Int64(index + 2), "\(reply.message)")
            let observed: [LeaderResponse] = try cluster.take(1, from: observer, of: remote)
            #expect(observed.map(\.kv?.key) == [leader?.key])
            let _: ResignResponse = try cluster.call(
                .resign,
                ResignRequest(leader: leader),
                by: remote
            )
        }
    }

    @Test func aWaiterThatLeavesDuringItsHandoffLeavesTheQueue() throws {
        let cluster = try ForwardingCluster()
        let remote = try grant(1...2, cluster)
        let holder = cluster.holder
        let direct = try TestClient(holder)
        let _: LockResponse = try cluster.call(.lock, LockRequest(name: "l", lease: 1), by: remote)
        _ = try cluster.start(.lock, LockRequest(name: "l", lease: 2), by: direct)
        cluster.drops = { $0.source == holder.shard.node }
        var isOpen = true
        try drain(holder, cluster) {
            guard isOpen, holder.fronts.contains(where: { $0.dispatcher.forwarder.links.count > 0 })
            else { return }
            isOpen = false
            try direct.close()
        }
        let range: RangeResponse = try cluster.call(
            .range,
            RangeRequest(key: "l", rangeEnd: "m"),
            by: remote
        )
        #expect(range.kvs.map(\.lease) == [1])
    }

    @Test(arguments: [false, true]) func aShortLeaseSurvivesItsHolder(onlyLinkFails: Bool) throws {
        let cluster = try ForwardingCluster()
        let client = try grant(1...1, ttl: 3, cluster)
        let stream = client.open(
            .leaseKeepAlive,
            fields: ForwardingCluster.fields + [("hasleader", "true")]
        )
        let holder = cluster.holder.shard.node
        for second in 0..<8 {
            if second == 1, onlyLinkFails { cluster.drops = { $0.target == holder } }
            if second == 1, !onlyLinkFails { cluster.stopped = [holder] }
            try client.say(LeaseKeepAliveRequest(id: 1), on: stream)
            cluster.pass(seconds: 1)
        }
        let responses: [LeaseKeepAliveResponse] = try cluster.take(8, from: stream, of: client)
        #expect(responses.map(\.ttl) == Array(repeating: 3, count: 8))
    }
}
