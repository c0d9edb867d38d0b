import MartletKafkaWire
import MartletModel
import Testing

@testable import MartletKafkaFront

@Suite(.shards(1, 3)) struct ClusterAdminTests {
    private let broker: Broker

    init() throws {
        var settings = KafkaFrontSettings()
        settings.dataDirectory = "/data"
        broker = Broker(settings: settings)
        try broker.create("a", partitions: 2)
        try broker.create("b", partitions: 3)
        try broker.create("c")
    }

    /// All pages of at most `limit` partitions, each as `topic:partitions`.
    private func pages(limit: Int32, topics: [ByteSlice] = []) throws -> [String] {
        let client = Client(broker)
        var request = DescribeTopicPartitionsRequest(
            topics: topics.map { DescribeTopicPartitionsRequest.Topic(name: $0) },
            responsePartitionLimit: limit
        )
        var pages: [String] = []
        while true {
            let page: DescribeTopicPartitionsResponse = try client.ask(request, version: 0)
            pages.append(
                page.topics.map { topic in
                    "\(topic.name ?? "-"):" + topic.partitions.map { "\($0.index)" }.joined()
                }.joined(separator: " ")
            )
            guard let cursor = page.nextCursor else { return pages }
            request.cursor = DescribeTopicPartitionsRequest.Cursor(
                topicName: cursor.topicName,
                partitionIndex: cursor.partitionIndex
            )
        }
    }

    @Test func partitionsAreShownByPages() throws {
        #expect(try pages(limit: 2_000) == ["a:01 b:012 c:0"])
        #expect(try pages(limit: 2) == ["a:01", "b:01", "b:2 c:0"])
        #expect(try pages(limit: 1, topics: ["c", "a"]) == ["a:0", "a:1", "c:0"])
        #expect(try pages(limit: 3, topics: ["b", "none"]) == ["b:012", "none:"])
    }

    @Test func partitionsHaveTheirLeaders() throws {
        let page: DescribeTopicPartitionsResponse = try Client(broker).ask(
            DescribeTopicPartitionsRequest(),
            version: 0
        )
        #expect(page.topics.flatMap(\.partitions).allSatisfy { $0.leaderID == 1 })
    }

    @Test func whatANodeHoldsIsInItsDirectory() throws {
        let wanted = DescribeLogDirsRequest.Topic(name: "b", partitions: [0, 2, 9])
        let response: DescribeLogDirsResponse = try Client(broker).askWorkers(
            DescribeLogDirsRequest(topics: [wanted]),
            version: 4
        )
        let directory = try #require(response.logDirs.first)
        #expect(directory.logDir == "/data")
        #expect(directory.topics.map(\.name) == ["b"])
        #expect(directory.topics.first?.partitions.map(\.index) == [0, 2])
        let all: DescribeLogDirsResponse = try Client(broker).ask(
            DescribeLogDirsRequest(topics: nil),
            version: 1
        )
        #expect(all.logDirs.first?.topics.count == 3)
    }

    @Test(arguments: ["/", "/no/such/directory"])
    func aDirectorySaysHowMuchRoomItsDiskHas(path: String) throws {
        var settings = KafkaFrontSettings()
        settings.dataDirectory = path
        let broker = Broker(settings: settings)
        let response: DescribeLogDirsResponse = try Client(broker).askWorkers(
            DescribeLogDirsRequest(topics: nil),
            version: 4
        )
        let directory = try #require(response.logDirs.first)
        if path == "/" {
            #expect(directory.totalBytes > 0)
            #expect((0...directory.totalBytes).contains(directory.usableBytes))
        } else {
            #expect((directory.totalBytes, directory.usableBytes) == (-1, -1))
        }
    }

    @Test(arguments: [(0, .none), (5, .none), (6, .groupIDNotFound)] as [(Int16, KafkaErrorCode)])
    func aGroupThatIsNotThereIsDead(version: Int16, error: KafkaErrorCode) throws {
        let response: DescribeGroupsResponse = try Client(broker).ask(
            DescribeGroupsRequest(groups: ["none"]),
            version: version
        )
        let group = try #require(response.groups.first)
        #expect(group.groupState == "Dead")
        #expect(group.errorCode == error)
    }

    @Test func topicsAndBrokersHaveSettings() throws {
        let client = Client(broker)
        func names(_ types: [Int8], _ version: Int16) throws -> [String] {
            let response: ListConfigResourcesResponse = try client.ask(
                ListConfigResourcesRequest(resourceTypes: types),
                version: version
            )
            return response.configResources.map { "\($0.resourceType):\($0.resourceName)" }
        }
        #expect(try names([], 1) == ["2:a", "2:b", "2:c", "4:1"])
        #expect(try names([4], 1) == ["4:1"])
        #expect(try names([], 0).isEmpty)
    }
}
