import MartletController
import MartletEtcdWire
import MartletGroups
import MartletKeyspace
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletEtcdFront

/// Calls through a node that has no replica of their keyspace.
@Suite struct ForwardingTests {
    private let everything = RangeRequest(key: "a", rangeEnd: "z")

    private func watch(_ cluster: ForwardingCluster, by client: TestClient) throws -> StreamID {
        let stream = client.open(.watch, fields: ForwardingCluster.fields)
        let create = WatchCreateRequest(key: "a", rangeEnd: "z")
        try client.say(WatchRequest(requestUnion: .createRequest(create)), on: stream)
        let created: [WatchResponse] = try cluster.take(1, from: stream, of: client)
        try #require(created.map(\.created) == [true])
        return stream
    }

    @discardableResult
    private func put(
        _ key: String,
        size: Int = 1,
        _ cluster: ForwardingCluster,
        by client: TestClient
    ) throws -> Int64? {
        let request = PutRequest(
            key: ByteSlice(key),
            value: ByteSlice([UInt8](repeating: 7, count: size))
        )
        let response: PutResponse = try cluster.call(.put, request, by: client)
        return response.header?.revision
    }

    private func revisions(
        _ count: Int,
        on stream: StreamID,
        of client: TestClient,
        _ cluster: ForwardingCluster
    ) throws -> [Int64] {
        var seen: [Int64] = []
        while seen.count < count {
            let responses: [WatchResponse] = try cluster.take(1, from: stream, of: client)
            seen += responses.flatMap(\.events).compactMap { $0.kv?.modRevision }
        }
        return seen
    }

    private func probe(_ target: String, on node: Node, _ cluster: ForwardingCluster) throws -> Int?
    {
        var status: Int?
        let request = ProbeRequest(
            method: "GET",
            target: target,
            headers: [("Martlet-Keyspace", "orders")]
        )
        node.front.probe(request) { status = $0.status }
        try cluster.wait { status != nil }
        return status
    }

    @Test(arguments: [1, 3]) func theOriginAnswersAsItself(shardCount: Int) throws {
        let cluster = try ForwardingCluster(shardCount: shardCount)
        let origin = cluster.origin
        for front in origin.fronts {
            let client = try TestClient(origin, front: front)
            let revision = try put("k", cluster, by: client)
            let status: StatusResponse = try cluster.call(.status, StatusRequest(), by: client)
            #expect(status.header?.memberID == origin.shard.node.number)
            #expect(status.leader == cluster.holder.shard.node.number)
            let members: MemberListResponse = try cluster.call(
                .memberList,
                MemberListRequest(),
                by: client
            )
            #expect(members.members.count == 4)
            let list: ListKeyspacesResponse = try cluster.call(
                .listKeyspaces,
                ListKeyspacesRequest(),
                by: client
            )
            let summary = list.keyspaces.first { $0.name == "orders" }
            #expect(summary?.revision == revision)
            #expect(summary?.leader == status.leader)
        }
        cluster.expectClean()
    }

    @Test(arguments: UInt64(1)...3) func faultsNeitherRepeatWritesNorSkipEvents(seed: UInt64) throws
    {
        let cluster = try ForwardingCluster(seed: seed)
        cluster.network.lossPercent = 15
        cluster.network.duplicatePercent = 30
        cluster.network.delayMax = 4
        let client = try TestClient(cluster.origin)
        let stream = try watch(cluster, by: client)
        for revision in Int64(2)...21 {
            let size = revision % 5 == 0 ? 200_000 : 1
            #expect(try put("k\(revision)", size: size, cluster, by: client) == revision)
        }
        #expect(try revisions(20, on: stream, of: client, cluster) == Array(2...21))
        let range: RangeResponse = try cluster.call(.range, everything, by: client)
        #expect(range.kvs.count == 20)
        try client.close()
        cluster.network.lossPercent = 0
        cluster.expectClean()
    }

    @Test func replayingAClosedLinkExecutesNothing() throws {
        let cluster = try ForwardingCluster()
        let client = try TestClient(cluster.origin)
        try put("k", cluster, by: client)
        cluster.expectClean()
        for packet in cluster.history { cluster.deliver(packet) }
        cluster.expectClean()
        #expect(try put("k", cluster, by: client) == 3)
    }

    @Test func aWriteWithALostResponseFailsAndAReadIsRepeated() throws {
        let cluster = try ForwardingCluster()
        let client = try TestClient(cluster.origin)
        try put("k", cluster, by: client)
        let holder = cluster.holder.shard.node
        cluster.drops = { $0.source == holder }
        let write = try cluster.start(.put, PutRequest(key: "k"), by: client)
        let read = try cluster.start(.range, everything, by: client)
        #expect(try cluster.finish(write, of: client).message == ErrorMapping.replicaLost.message)
        #expect(try cluster.finish(read, of: client).status == .ok)
        #expect(try put("k", cluster, by: client) == 4)
        cluster.expectClean()
    }

    @Test func aDeadHolderIsReplacedUntilNoneIsLeft() throws {
        let cluster = try ForwardingCluster()
        let origin = cluster.origin
        let client = try TestClient(origin)
        let stream = try watch(cluster, by: client)
        #expect(try probe("/readyz", on: origin, cluster) == 200)
        cluster.stopped = [cluster.holder.shard.node]
        #expect(try cluster.finish(stream, of: client).status == .unavailable)
        #expect(try put("k", cluster, by: client) == 2)
        #expect(try probe("/health", on: origin, cluster) == 200)

        cluster.stopped = cluster.placement?.holders ?? []
        let read = try cluster.finish(cluster.start(.range, everything, by: client), of: client)
        #expect(read.status == .unavailable)
        #expect(read.message == ErrorMapping.noReplicaAvailable.message)
        #expect(try probe("/readyz", on: origin, cluster) == 503)
        #expect(try probe("/livez", on: origin, cluster) == 200)
        cluster.expectClean()
    }

    @Test func aStoppingHolderFinishesItsWritesAndDeclinesNewOnes() throws {
        let cluster = try ForwardingCluster()
        let client = try TestClient(cluster.origin)
        try put("k", cluster, by: client)
        let holder = cluster.holder
        let write = try cluster.start(.put, PutRequest(key: "k"), by: client)
        holder.beginShutdown()
        #expect(try cluster.finish(write, of: client).status == .ok)
        #expect(cluster.holder !== holder)
        #expect(try put("k", cluster, by: client) == 4)
        try cluster.wait { holder.fronts.allSatisfy { $0.connectionCount == 0 } }
    }

    @Test(arguments: [true, false]) func aLockWaiterLeavesWithItsClientOrNode(nodeDies: Bool) throws
    {
        let cluster = try ForwardingCluster()
        let origin = cluster.origin
        let client = try TestClient(origin)
        for lease in Int64(1)...2 {
            let grant = LeaseGrantRequest(ttl: 600, id: lease)
            let _: LeaseGrantResponse = try cluster.call(.leaseGrant, grant, by: client)
        }
        let _: LockResponse = try cluster.call(.lock, LockRequest(name: "l", lease: 1), by: client)
        _ = try cluster.start(.lock, LockRequest(name: "l", lease: 2), by: client)
        let direct = try TestClient(cluster.holder)
        func keyCount() throws -> Int {
            let range: RangeResponse = try cluster.call(.range, everything, by: direct)
            return range.kvs.count
        }
        try cluster.wait { try keyCount() == 2 }
        if nodeDies { cluster.stopped = [origin.shard.node] } else { try client.close() }
        try cluster.wait { try keyCount() == 1 }
        cluster.expectClean()
    }

    @Test func aClientThatDoesNotReadPausesItsWatchOnTheHolder() throws {
        let cluster = try ForwardingCluster()
        let (slow, writer) = (try TestClient(cluster.origin), try TestClient(cluster.origin))
        let stream = try watch(cluster, by: slow)
        slow.becomeUnwritable()
        for _ in 0..<40 { try put("k", size: 100_000, cluster, by: writer) }
        let holder = cluster.holder.shard.node
        let sentBytes = cluster.history.filter { $0.source == holder }.map(\.note.count).reduce(
            0,
            +
        )
        #expect(sentBytes < 2_000_000)
        try slow.becomeWritable()
        #expect(try revisions(40, on: stream, of: slow, cluster) == Array(2...41))
    }

    @Test func droppingTheKeyspaceEndsForwardedWatches() throws {
        let cluster = try ForwardingCluster()
        let client = try TestClient(cluster.origin)
        let stream = try watch(cluster, by: client)
        let _: DropKeyspaceResponse = try cluster.call(
            .dropKeyspace,
            DropKeyspaceRequest(name: "orders"),
            by: client
        )
        #expect(try cluster.finish(stream, of: client).message == ErrorMapping.keyspaceGone.message)
        cluster.expectClean()
    }

    @Test func aTokenInUseOutlivesItsHolderAndAnUnusedOneExpires() throws {
        let cluster = try ForwardingCluster()
        let client = try TestClient(cluster.origin)
        let steps: [(EtcdMethod, any WireMessage)] = [
            (.userAdd, AuthUserAddRequest(name: "root", password: "r")),
            (.userGrantRole, AuthUserGrantRoleRequest(user: "root", role: "root")),
            (.authEnable, AuthEnableRequest()),
        ]
        for (method, request) in steps {
            let stream = try cluster.start(method, request, by: client)
            #expect(try cluster.finish(stream, of: client).status == .ok)
        }
        func logIn() throws -> String {
            let request = AuthenticateRequest(name: "root", password: "r")
            let response: AuthenticateResponse = try cluster.call(
                .authenticate,
                request,
                by: client
            )
            return response.token
        }
        func status(_ token: String?) throws -> GRPCStatusCode? {
            let stream = try cluster.start(.put, PutRequest(key: "k"), by: client, token: token)
            return try cluster.finish(stream, of: client).status
        }
        let unused = try logIn()
        cluster.pass(seconds: 1)
        let used = try logIn()
        try #require(used != unused)
        #expect(try status(nil) == .invalidArgument)
        for _ in 0..<2 {
            #expect(try status(used) == .ok)
            #expect(try status(used + "0") == .unauthenticated)
            cluster.pass(seconds: 160)
        }
        #expect(try status(used) == .ok)
        cluster.stopped = [cluster.holder.shard.node]
        cluster.pass(seconds: 5)
        #expect(try status(used) == .ok)
        #expect(try status(unused) == .unauthenticated)
    }
}
