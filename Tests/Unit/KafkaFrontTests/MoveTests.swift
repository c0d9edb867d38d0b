import MartletController
import MartletGroups
import MartletKafkaFront
import MartletKafkaWire
import MartletModel
import Testing

/// Moves and elections by Kafka's calls, as far as a broker alone shows them.
@Suite struct KafkaMoveTests {
    private static func client() throws -> (Broker, Client) {
        let broker = Broker()
        try broker.create("orders", partitions: 2)
        return (broker, Client(broker))
    }

    private static func move(
        _ client: Client,
        _ partitions: (Int32, [Int32]?)...
    ) throws -> [KafkaErrorCode] {
        let topic = AlterPartitionReassignmentsRequest.Topic(
            name: "orders",
            partitions: partitions.map {
                AlterPartitionReassignmentsRequest.Partition(index: $0.0, replicas: $0.1)
            }
        )
        let response: AlterPartitionReassignmentsResponse = try client.ask(
            AlterPartitionReassignmentsRequest(topics: [topic]),
            version: 1
        )
        return response.topics.flatMap(\.partitions).map(\.errorCode)
    }

    @Test func eachPartitionIsAnsweredForItself() throws {
        let (_, client) = try Self.client()
        let codes = try Self.move(
            client,
            (0, [1]),
            (1, [7]),
            (2, [1]),
            (0, nil),
            (1, []),
            (1, [1, 1])
        )
        #expect(
            codes == [
                .none, .invalidReplicaAssignment, .unknownTopicOrPartition,
                .noReassignmentInProgress,
                .invalidReplicaAssignment, .invalidReplicaAssignment,
            ]
        )
    }

    @Test func whoCreatesATopicMayAssignItsReplicas() throws {
        let (broker, client) = try Self.client()
        func create(_ count: Int32, _ replicas: [(Int32, [Int32])]) throws -> KafkaErrorCode? {
            let topic = CreateTopicsRequest.Topic(
                name: "placed",
                numPartitions: count,
                replicationFactor: -1,
                assignments: replicas.map {
                    CreateTopicsRequest.Assignment(partitionIndex: $0, brokerIDs: $1)
                }
            )
            let response: CreateTopicsResponse = try client.ask(
                CreateTopicsRequest(topics: [topic]),
                version: 5
            )
            return response.topics.first?.errorCode
        }
        #expect(try create(2, [(0, [1])]) == .invalidRequest)
        #expect(try create(-1, [(1, [1])]) == .invalidReplicaAssignment)
        #expect(try create(-1, [(0, [2])]) == .invalidReplicaAssignment)
        #expect(try create(-1, [(0, [1]), (1, [])]) == .invalidReplicaAssignment)
        #expect(try create(-1, [(1, [1]), (0, [1])]) == KafkaErrorCode.none)
        #expect(broker.shard.metadata?.topic(named: "placed")?.partitions.count == 2)
        func grow(_ replicas: [[Int32]]) throws -> KafkaErrorCode? {
            let topic = CreatePartitionsRequest.Topic(
                name: "placed",
                count: 3,
                assignments: replicas.map { CreatePartitionsRequest.Assignment(brokerIDs: $0) }
            )
            let response: CreatePartitionsResponse = try client.ask(
                CreatePartitionsRequest(topics: [topic]),
                version: 3
            )
            return response.topics.first?.errorCode
        }
        #expect(try grow([[1], [1]]) == .invalidReplicaAssignment)
        #expect(try grow([[1]]) == KafkaErrorCode.none)
    }

    @Test func whereNothingMovesNothingIsListed() throws {
        let (_, client) = try Self.client()
        let response: ListPartitionReassignmentsResponse = try client.ask(
            ListPartitionReassignmentsRequest(topics: nil),
            version: 0
        )
        #expect(response.errorCode == KafkaErrorCode.none)
        #expect(response.topics.isEmpty)
    }

    @Test func whoLeadsAlreadyNeedsNoElection() throws {
        let (_, client) = try Self.client()
        let named = ElectLeadersRequest(
            topicPartitions: [
                ElectLeadersRequest.TopicPartitions(name: "orders", partitions: [0, 2])
            ]
        )
        let response: ElectLeadersResponse = try client.ask(named, version: 2)
        #expect(
            response.topics.flatMap(\.partitions).map(\.errorCode)
                == [.electionNotNeeded, .unknownTopicOrPartition]
        )
        // Who asks for all hears of those alone that change.
        let all: ElectLeadersResponse = try client.ask(
            ElectLeadersRequest(topicPartitions: nil),
            version: 2
        )
        #expect(all.topics.isEmpty)
    }

    @Test func theQuorumIsTheControlGroup() throws {
        let (_, client) = try Self.client()
        let partition = DescribeQuorumRequest.Partition(index: 0)
        let response: DescribeQuorumResponse = try client.ask(
            DescribeQuorumRequest(
                topics: ["__cluster_metadata", "orders"].map {
                    DescribeQuorumRequest.Topic(name: $0, partitions: [partition])
                }
            ),
            version: 2
        )
        let found = response.topics.flatMap(\.partitions)
        #expect(found.map(\.errorCode) == [.none, .unknownTopicOrPartition])
        #expect(found.first?.leaderID == 1)
        #expect(found.first?.currentVoters.map(\.replicaID) == [1])
        #expect(found.first?.currentVoters.first?.logEndOffset == found.first?.highWatermark)
        #expect(response.nodes.map(\.nodeID) == [1])
    }
}
