import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletStreams
import Testing

@testable import MartletKafkaFront

/// Responses carry the addresses of the connection's listener.
///
/// Brokers 1 and 2 have "external"; 3 does not.
@Suite struct ListenerTests {
    private let cluster = BrokerCluster()

    init() throws {
        for broker in cluster.brokers.prefix(2) {
            let address = "host\(broker.shard.node.number):19092"
            broker.register(also: [KafkaEndpoint(name: "external", address: address)])
        }
        try cluster.prepareOrders(replicas: 3)
    }

    private func id(_ index: Int) -> Int32 {
        cluster.brokers[0].front.context.metadata.brokers.number(
            of: cluster.brokers[index].shard.node
        )
    }

    private func metadata(on listener: String, version: Int16 = 12) throws -> MetadataResponse {
        try cluster.ask(
            cluster.brokers[0],
            MetadataRequest(topics: nil),
            version: version,
            on: listener
        )
    }

    @Test func brokersAreListedWithTheListenersAddresses() throws {
        cluster.appoint(cluster.brokers[2], in: .control)
        cluster.pass(milliseconds: 200)
        #expect(try metadata(on: "default").brokers.map(\.port).sorted() == [9_092, 9_093, 9_094])
        let external = try metadata(on: "external")
        #expect(external.brokers.map(\.host).sorted() == ["host1", "host2"])
        #expect(external.controllerID == id(0))
        let described: DescribeClusterResponse = try cluster.ask(
            cluster.brokers[0],
            DescribeClusterRequest(),
            version: 1,
            on: "external"
        )
        #expect(described.brokers.map(\.port) == [19_092, 19_092])
        let quorum: DescribeQuorumResponse = try cluster.ask(
            cluster.brokers[0],
            DescribeQuorumRequest(),
            version: 2,
            on: "external"
        )
        #expect(quorum.nodes.flatMap(\.listeners).map(\.host).sorted() == ["host1", "host2"])
    }

    @Test func aLeaderWithoutTheListenerIsReportedAsInKafka() throws {
        cluster.appoint(cluster.brokers[2], in: try cluster.group(ofPartition: 0))
        cluster.pass(milliseconds: 200)
        #expect(try metadata(on: "default").topics[0].partitions[0].leaderID == id(2))
        let partition = try metadata(on: "external").topics[0].partitions[0]
        #expect(partition.errorCode == .listenerNotFound)
        #expect(partition.leaderID == -1)
        #expect(partition.replicaNodes.count == 3)
        #expect(partition.offlineReplicas == [id(2)])
        let old = try metadata(on: "external", version: 5).topics[0].partitions[0]
        #expect(old.errorCode == .leaderNotAvailable)
    }

    @Test(arguments: [(1, ["host2"]), (2, [])] as [(Int, [String])])
    func leaderHintsUseTheListener(leader: Int, hosts: [String]) throws {
        cluster.appoint(cluster.brokers[leader], in: try cluster.group(ofPartition: 0))
        cluster.pass(milliseconds: 200)
        var builder = BatchBuilder()
        builder.add(key: nil, value: "a", timestamp: Broker.wallTime)
        let produced: ProduceResponse = try cluster.ask(
            cluster.brokers[0],
            ProduceRequest(builder.batch, to: "orders"),
            version: 10,
            on: "external"
        )
        #expect(produced.topics[0].partitions[0].errorCode == .notLeaderOrFollower)
        #expect(produced.nodeEndpoints.map(\.host) == hosts)
        let topic = FetchRequest.Topic(
            topicID: try metadata(on: "external").topics[0].topicID,
            partitions: [FetchRequest.Partition(index: 0)]
        )
        let fetched: FetchResponse = try cluster.ask(
            cluster.brokers[0],
            FetchRequest(topics: [topic]),
            version: 16,
            on: "external"
        )
        #expect(fetched.nodeEndpoints.map(\.host) == hosts)
    }

    @Test func aCoordinatorIsFoundOnlyIfItHasTheListener() throws {
        let request = FindCoordinatorRequest(coordinatorKeys: (0..<16).map { ByteSlice("g\($0)") })
        let broker = cluster.brokers[0]
        let all: FindCoordinatorResponse = try cluster.ask(broker, request, version: 4)
        let external: FindCoordinatorResponse = try cluster.ask(
            broker,
            request,
            version: 4,
            on: "external"
        )
        #expect(Set(all.coordinators.map(\.port)) == [9_092, 9_093, 9_094])
        let hosts: [Int32: String] = [9_092: "host1", 9_093: "host2"]
        for (known, found) in zip(all.coordinators, external.coordinators) {
            #expect(found.host == hosts[known.port] ?? "")
            #expect((found.errorCode == .coordinatorNotAvailable) == (known.port == 9_094))
        }
    }
}
