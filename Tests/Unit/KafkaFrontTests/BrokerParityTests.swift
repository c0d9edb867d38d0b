import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletKafkaFront

/// Responses to requests that the Java client does not send; the values are those of Kafka's broker.
@Suite struct BrokerParityTests {
    private let broker = Broker()

    init() throws { try broker.create("a") }

    private func ask<Response: KafkaMessage>(
        _ request: some KafkaMessage,
        _ version: Int16
    ) throws -> Response {
        try Client(broker).ask(request, version: version)
    }

    @Test func anEmptyKeyListDescribesAllSettings() throws {
        let resource = DescribeConfigsRequest.Resource(
            resourceType: 2,
            resourceName: "a",
            configurationKeys: []
        )
        let response: DescribeConfigsResponse = try ask(
            DescribeConfigsRequest(resources: [resource]),
            4
        )
        let names = response.resources.flatMap(\.configs).map(\.name)
        #expect(names.contains("retention.ms"))
    }

    @Test(arguments: ["", "__consumer_offsets", "__transaction_state", "__cluster_metadata"])
    func metadataDoesNotCreateReservedTopics(name: String) throws {
        let topic = MetadataRequest.Topic(name: ByteSlice(name))
        let response: MetadataResponse = try ask(MetadataRequest(topics: [topic]), 9)
        #expect(response.topics.first?.errorCode == .invalidTopicException)
        #expect(broker.shard.metadata?.topics.count == 1)
    }

    @Test func anAmbiguousDeletionDeletesNothing() throws {
        let named = DeleteTopicsRequest.Topic(name: "a")
        let both = DeleteTopicsRequest.Topic(name: "a", topicID: KafkaUUID(high: 1, low: 2))
        for topics in [[named, named], [both], [DeleteTopicsRequest.Topic(name: nil)]] {
            let response: DeleteTopicsResponse = try ask(DeleteTopicsRequest(topics: topics), 6)
            #expect(response.topics.first?.errorCode == .invalidRequest)
        }
        #expect(broker.shard.metadata?.topics.count == 1)
    }

    @Test func offsetFetchEchoesAnUnknownTopicID() throws {
        let topic = OffsetFetchRequest.Topic(topicID: KafkaUUID(high: 1, low: 2), partitions: [0])
        let group = OffsetFetchRequest.Group(groupID: "g", topics: [topic])
        let response: OffsetFetchResponse = try ask(OffsetFetchRequest(groups: [group]), 10)
        let topics = response.groups.flatMap(\.topics)
        #expect(topics.map(\.topicID) == [topic.topicID])
        #expect(topics.first?.partitions.first?.errorCode == .unknownTopicID)
    }

    @Test(arguments: [(8, .illegalGeneration), (9, .groupIDNotFound)] as [(Int16, KafkaErrorCode)])
    func aCommitToAMissingGroupFails(version: Int16, error: KafkaErrorCode) throws {
        let topic = OffsetCommitRequest.Topic(
            name: "a",
            partitions: [OffsetCommitRequest.Partition()]
        )
        let request = OffsetCommitRequest(
            groupID: "g",
            generationIDOrMemberEpoch: 1,
            topics: [topic]
        )
        let response: OffsetCommitResponse = try ask(request, version)
        #expect(response.topics.first?.partitions.first?.errorCode == error)
    }

    @Test func unknownTypesAreRejected() throws {
        let found: FindCoordinatorResponse = try ask(
            FindCoordinatorRequest(key: "g", keyType: 2),
            3
        )
        #expect(found.errorCode == .invalidRequest)
        let elected: ElectLeadersResponse = try ask(ElectLeadersRequest(electionType: 2), 2)
        #expect(elected.errorCode == .invalidRequest)
        let cluster: DescribeClusterResponse = try ask(DescribeClusterRequest(endpointType: 2), 1)
        #expect(cluster.errorCode == .mismatchedEndpointType)
        let listed: ListConfigResourcesResponse = try ask(
            ListConfigResourcesRequest(resourceTypes: [3]),
            1
        )
        #expect(listed.errorCode == .unsupportedVersion)
    }

    @Test func aCursorMustNameARequestedTopic() throws {
        var request = DescribeTopicPartitionsRequest(topics: [
            DescribeTopicPartitionsRequest.Topic(name: "a")
        ])
        request.cursor = DescribeTopicPartitionsRequest.Cursor(topicName: "b")
        let response: DescribeTopicPartitionsResponse = try ask(request, 0)
        #expect(response.topics.first?.errorCode == .invalidRequest)
    }
}

/// Requests sent to a node that does not lead, or does not serve yet.
@Suite struct FollowerAdminTests {
    private let cluster = BrokerCluster()
    private let leader: Broker
    private let follower: Broker

    init() throws {
        let leader = try #require(cluster.leader(of: .control))
        let others = cluster.brokers.filter { $0 !== leader }
        self.leader = leader
        follower = others[0]
    }

    private func createTopic() throws {
        let topic = CreateTopicsRequest.Topic(name: "a", numPartitions: 1, replicationFactor: 3)
        let _: CreateTopicsResponse = try cluster.ask(
            leader,
            CreateTopicsRequest(topics: [topic]),
            version: 7
        )
    }

    @Test func aLaggingNodeDescribesATopicThatWasJustCreated() throws {
        cluster.clog(from: leader, to: follower)
        try createTopic()
        cluster.unclog()
        let response: DescribeTopicPartitionsResponse = try cluster.ask(
            follower,
            DescribeTopicPartitionsRequest(),
            version: 0
        )
        let partition = try #require(response.topics.first?.partitions.first)
        #expect(partition.errorCode == .none)
        #expect(partition.eligibleLeaderReplicas == [])
        #expect(partition.lastKnownELR == [])
    }

    @Test func aLoadingCoordinatorUsesErrorsThatConsumersKnow() throws {
        try createTopic()
        cluster.pass(milliseconds: 2_000)
        let group = try #require(leader.front.context.coordinators.coordinator(for: "g"))
        let client = Client(try cluster.elect(group))
        let joined: JoinGroupResponse = try client.ask(JoinGroupRequest(groupID: "g"), version: 9)
        #expect(joined.errorCode == .coordinatorLoadInProgress)
        let synced: SyncGroupResponse = try client.ask(SyncGroupRequest(groupID: "g"), version: 5)
        #expect(synced.errorCode == .rebalanceInProgress)
        let beat: HeartbeatResponse = try client.ask(HeartbeatRequest(groupID: "g"), version: 4)
        #expect(beat.errorCode == .none)
    }

    @Test func theQuorumIsDescribedByItsLeaderIfThatAnswers() throws {
        func knownOffsets() throws -> Int {
            let topic = DescribeQuorumRequest.Topic(
                name: "__cluster_metadata",
                partitions: [DescribeQuorumRequest.Partition()]
            )
            let response: DescribeQuorumResponse = try cluster.ask(
                follower,
                DescribeQuorumRequest(topics: [topic]),
                version: 2
            )
            return response.topics.flatMap(\.partitions).flatMap(\.currentVoters).count {
                $0.logEndOffset > 0
            }
        }
        #expect(try knownOffsets() == 3)
        cluster.clog(from: follower, to: leader)
        #expect(try knownOffsets() < 3)
    }

    @Test(arguments: [(-1, 1), (-2, 3)] as [(Int32, Int)])
    func followersAnswerTheDebuggingReplica(replica: Int32, answering: Int) throws {
        try createTopic()
        cluster.pass(milliseconds: 2_000)
        let latest = ListOffsetsRequest.Topic(
            name: "a",
            partitions: [ListOffsetsRequest.Partition(timestamp: -1)]
        )
        let first = FetchRequest.Topic(name: "a", partitions: [FetchRequest.Partition()])
        var codes: [KafkaErrorCode] = []
        for broker in cluster.brokers {
            let listed: ListOffsetsResponse = try cluster.ask(
                broker,
                ListOffsetsRequest(replicaID: replica, topics: [latest]),
                version: 7
            )
            let fetched: FetchResponse = try cluster.ask(
                broker,
                FetchRequest(replicaID: replica, topics: [first]),
                version: 12
            )
            codes += listed.topics.flatMap(\.partitions).map(\.errorCode)
            codes += fetched.topics.flatMap(\.partitions).map(\.errorCode)
        }
        let served = codes.count { $0 == .none }
        #expect(served == 2 * answering)
    }
}
