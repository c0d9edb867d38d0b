import MartletClientCore
import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import MartletOperations
import MartletPeerWire
import Testing

@testable import MartletKafkaFront

@Suite(.shards(1, 3)) struct TypedRequestTests {
    private func write(_ byteCount: Int) -> ProduceRequest {
        ProduceRequest(value: ByteSlice([UInt8](repeating: 1, count: byteCount)), to: "orders")
    }

    private func offset(_ outcome: TypedClient.Outcome<ProduceResponse>) -> Int64? {
        outcome.response?.topics.first?.partitions.first?.baseOffset
    }

    private var longPoll: FetchRequest {
        var request = FetchRequest(allOf: "orders")
        (request.maxWaitMs, request.minBytes) = (60_000, 1)
        return request
    }

    @Test func aQuotaDelaysRequestsInOrderAndExtendsTheirTimeout() throws {
        let broker = Broker(tenants: ["acme"])
        try broker.create("orders", as: "acme/admin")
        let acme = try broker.tenant("acme")
        broker.change(
            .quotasSet(acme, user: nil, Quotas([.writeBytesPerSecond: 5_000]), removed: [])
        )
        let client = TypedClient(
            broker,
            as: Identity(tenant: acme, user: "admin"),
            timeoutMilliseconds: 1_000
        )
        let writes = (0..<3).map { _ in client.send(write(20_000), for: ProduceResponse.self) }
        broker.pass(milliseconds: 2_000)
        #expect(writes.map(offset) == [0, nil, nil])
        for _ in 0..<160 { broker.pass(milliseconds: 50) }
        #expect(writes.map(offset) == [0, 1, 2])
    }

    @Test func aTimeoutOrAReleaseEndsARequestOnceAndFreesItsSession() throws {
        let broker = Broker()
        try broker.create("orders")
        let before = broker.front.connectionCount
        let client = TypedClient(broker, timeoutMilliseconds: 500)
        let first = client.send(longPoll, for: FetchResponse.self)
        broker.pass(milliseconds: 1_000)
        let second = client.send(longPoll, for: FetchResponse.self)
        #expect(broker.front.fetches.waitingCount == 1)
        broker.front.release(client.scope)
        #expect(first.all == [.failure(.timedOut)])
        #expect(second.all == [.failure(.connectionLost)])
        #expect(broker.front.fetches.waitingCount == 0)
        #expect(broker.front.connectionCount == before)
    }

    @Test func suspendingATenantEndsItsWaitingRequests() throws {
        let broker = Broker(tenants: ["acme"])
        try broker.create("orders", as: "acme/admin")
        let identity = Identity(tenant: try broker.tenant("acme"), user: "admin")
        let fetch = TypedClient(broker, as: identity).send(longPoll, for: FetchResponse.self)
        #expect(fetch.all.isEmpty)
        broker.change(.tenantSuspended("acme", true))
        #expect(fetch.all == [.failure(.connectionLost)])
    }

    @Test(arguments: [false, true])
    func aFeatureHasTheLoginRuleOfItsListener(requiresPassword: Bool) {
        var settings = KafkaFrontSettings()
        settings.featureListener = KafkaListener(
            name: KafkaEndpoint.defaultName,
            isEncrypted: true,
            requiresPassword: requiresPassword
        )
        let client = TypedClient(Broker(settings: settings))
        let groups = client.send(ListGroupsRequest(), for: ListGroupsResponse.self)
        #expect((groups.all == [.failure(.loginRequired)]) == requiresPassword)
        let host = client.broker.front.topicHost(for: client.scope.caller)
        #expect((host == nil) == requiresPassword)
    }

    @Test func whatAConnectionCouldNotSendIsRejected() {
        let client = TypedClient(Broker(tenants: []))
        let anonymous = client.send(ListGroupsRequest(), for: ListGroupsResponse.self)
        #expect(anonymous.all == [.failure(.loginRequired)])
        let name = ByteSlice([UInt8](repeating: 97, count: 32_768))
        let long = client.send(DeleteGroupsRequest(groups: [name]), for: DeleteGroupsResponse.self)
        let message = "a name or value is longer than 32767 bytes"
        #expect(long.all == [.failure(.refused(.invalidRequest, message))])
    }

    @Test func aTunnelDeliversWritesOnceAndInOrderDespiteLostFrames() throws {
        let cluster = BrokerCluster()
        try cluster.prepareOrders(replicas: 1)
        let leader = try #require(cluster.leader(of: cluster.group(ofPartition: 0)))
        let origin = try #require(cluster.brokers.first { $0 !== leader })
        origin.node.runtime.report(.connected(to: leader.shard.node))
        let id = origin.front.context.metadata.brokers.number(of: leader.shard.node)
        let (client, before) = (TypedClient(origin), leader.front.connectionCount)
        var writes: [TypedClient.Outcome<ProduceResponse>] = []
        for (source, target) in [(origin, leader), (leader, origin)] {
            cluster.clog(from: source, to: target)
            for _ in 0..<20 {
                writes.append(client.send(write(30_000), for: ProduceResponse.self, at: id))
            }
            cluster.pass(milliseconds: 50)
            cluster.unclog(losingFrames: true)
            cluster.pass(milliseconds: 3_000)
        }
        #expect(writes.compactMap(offset) == Array(0..<40))

        // The response is larger than the stream's window.
        var fetch = FetchRequest(allOf: "orders")
        fetch.topics[0].partitions[0].partitionMaxBytes = 8 << 20
        let fetched = client.send(fetch, for: FetchResponse.self, at: id)
        cluster.pass(milliseconds: 1_000)
        let partition = try #require(fetched.response?.topics.first?.partitions.first)
        #expect(partition.highWatermark == 40)
        #expect(try FetchedBatches(partition, from: 0).batches.count == 40)

        origin.front.release(client.scope)
        cluster.pass(milliseconds: 100)
        #expect(leader.front.connectionCount == before)
    }
}
