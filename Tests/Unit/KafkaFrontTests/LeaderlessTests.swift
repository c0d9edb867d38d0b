import MartletController
import MartletEnvironment
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletKafkaFront

/// What clients are told while a partition or a coordinator has no leader.
@Suite struct LeaderlessTests {
    private let cluster = BrokerCluster()

    init() throws { try cluster.prepareOrders(replicas: 3) }

    /// One node cannot campaign, so the partitions that prefer it have to wait for an election timeout.
    @Test(arguments: [false, true], [0, 1, 30_000] as [Int32])
    func newPartitionsHaveLeaders(grows: Bool, timeout: Int32) throws {
        let controller = try #require(cluster.leader(of: .control))
        let others = cluster.brokers.filter { $0 !== controller }
        cluster.isolate(others[0].shard.node)
        // All brokers count alike, and the ID of a new topic must differ from that of the first.
        _ = controller.fronts[0].context.environment.random.next()
        let name: ByteSlice = grows ? "orders" : "new"
        let code: KafkaErrorCode
        if grows {
            let request = CreatePartitionsRequest(
                topics: [.init(name: name, count: 9, assignments: nil)],
                timeoutMs: timeout
            )
            let response: CreatePartitionsResponse = try cluster.ask(
                controller,
                request,
                version: 3
            )
            code = response.topics[0].errorCode
        } else {
            let request = CreateTopicsRequest(
                topics: [.init(name: name, numPartitions: 6, replicationFactor: 3)],
                timeoutMs: timeout
            )
            let response: CreateTopicsResponse = try cluster.ask(controller, request, version: 7)
            code = response.topics[0].errorCode
        }
        let expected: KafkaErrorCode = timeout == 1 ? .requestTimedOut : .none
        #expect(code == expected)
        let groups = controller.shard.metadata?.topic(named: name.text)?.partitions.suffix(6) ?? []
        #expect(groups.allSatisfy { cluster.leader(of: $0.group) != nil } == (timeout > 1))
        let listed: MetadataResponse = try cluster.ask(
            others[1],
            MetadataRequest(topics: [.init(name: name)]),
            version: 9
        )
        #expect(listed.topics[0].partitions.suffix(6).count { $0.leaderID >= 0 } == 6)
    }

    @Test func anIncompleteListingFails() throws {
        let broker = cluster.brokers[0]
        for code in [KafkaErrorCode.none, .coordinatorLoadInProgress] {
            let groups: ListGroupsResponse = try cluster.ask(
                broker,
                ListGroupsRequest(),
                version: 4
            )
            let ids: ListTransactionsResponse = try cluster.ask(
                broker,
                ListTransactionsRequest(),
                version: 0
            )
            #expect([groups.errorCode, ids.errorCode] == [code, code])
            cluster.isolate(broker.shard.node)
            cluster.pass(milliseconds: 6_000)
        }
    }
}
