import MartletController
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletKafkaFront

/// Requests that are small and would have large answers, or long work.
@Suite struct ExcessTests {
    @Test func whatIsNamedAgainIsDescribedOnce() throws {
        let broker = Broker()
        try broker.create("orders")
        let client = Client(broker)
        let topics = ["orders", "none", "orders", "orders"].map {
            MetadataRequest.Topic(name: ByteSlice($0))
        }
        let metadata: MetadataResponse = try client.ask(
            MetadataRequest(topics: topics, allowAutoTopicCreation: false),
            version: 9
        )
        #expect(metadata.topics.map(\.name) == ["orders", "none"])

        let resource = DescribeConfigsRequest.Resource(
            resourceType: 2,
            resourceName: "orders",
            configurationKeys: nil
        )
        let configs: DescribeConfigsResponse = try client.ask(
            DescribeConfigsRequest(resources: [resource, resource]),
            version: 4
        )
        #expect(configs.resources.count == 1)

        let groups: DescribeGroupsResponse = try client.ask(
            DescribeGroupsRequest(groups: ["a", "b", "a"]),
            version: 5
        )
        #expect(groups.groups.map(\.groupID) == ["a", "b"])
    }

    @Test func twoTopicsOfOneNameAreNotCreated() throws {
        let topic = CreateTopicsRequest.Topic(name: "a", numPartitions: 1, replicationFactor: 1)
        let response: CreateTopicsResponse = try Client(Broker()).ask(
            CreateTopicsRequest(topics: [topic, topic], timeoutMs: 1_000),
            version: 7
        )
        #expect(response.topics.map(\.errorCode) == [.invalidRequest, .invalidRequest])
    }

    @Test func anAnswerThatIsTooLongEndsItsConnection() throws {
        let broker = Broker(isRegistered: false)
        let client = Client(broker)
        try client.send(MetadataRequest(topics: []), version: 9)
        let call = Call(
            client: try #require(client.session.caller.client),
            request: 0,
            api: .fetch,
            version: 12,
            correlation: 1,
            clientID: nil,
            context: RequestContext(.anonymous, at: .zero),
            scope: CallerScope(.anonymous, .deferred, from: "", in: Tenancy())
        )
        let batch = ByteSlice([UInt8](repeating: 0, count: 1 << 20))
        let records = RecordsPayload([ByteSlice](repeating: batch, count: 257))
        let partition = FetchResponse.Partition(index: 0, records: records)
        let topic = FetchResponse.Topic(name: "a", partitions: [partition])
        client.front.context.reply(FetchResponse(topics: [topic]), to: call)
        client.front.flush()
        #expect(!client.isOpen)
    }

    @Test func answersBehindOneThatIsOwedAreBoundedByTheirNumber() throws {
        let broker = Broker(isRegistered: false)
        let client = Client(broker)
        try client.send(MetadataRequest(topics: []), version: 9)
        for _ in 0..<2 * MartletKafkaFront.Limits.requestsInFlightMax {
            try client.send(APIVersionsRequest(), version: 0)
        }
        #expect(broker.requestCount == MartletKafkaFront.Limits.requestsInFlightMax)
        broker.register()
        broker.pass(milliseconds: 100)
        client.settle()
        #expect(broker.requestCount == 2 * MartletKafkaFront.Limits.requestsInFlightMax + 1)
    }

    /// As many megabytes as a producer likes to have under way would fill what a partition takes.
    @Test func requestsUnderWayAreBoundedByTheirBytes() throws {
        let broker = Broker(isRegistered: false)
        let client = Client(broker)
        // Metadata of version 1 about no topic, and something behind it: it waits for a broker.
        let megabyte =
            [0, 3, 0, 1, 0, 0, 0, 1, 255, 255, 0, 0, 0, 0] + [UInt8](repeating: 0, count: 1 << 20)
        let length = withUnsafeBytes(of: UInt32(megabyte.count).bigEndian) { Array($0) }
        let count = MartletKafkaFront.Limits.unansweredBytesMax >> 20
        for _ in 0..<count + 4 { try client.send(length + megabyte) }
        #expect(broker.requestCount == count)
        broker.register()
        broker.pass(milliseconds: 100)
        client.settle()
        #expect(broker.requestCount == count + 4)
        #expect(client.isOpen)
    }
}
