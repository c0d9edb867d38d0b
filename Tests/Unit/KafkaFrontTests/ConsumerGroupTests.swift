import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import Testing

@testable import MartletKafkaFront

/// Groups of the consumer protocol (KIP-848), as members and administrators see them.
@Suite struct ConsumerGroupTests {
    private typealias Beat = ConsumerGroupHeartbeatResponse

    private let broker = Broker()

    init() throws { try broker.create("orders", partitions: 4) }

    private func join(
        _ member: String,
        _ topics: [ByteSlice]? = ["orders"],
        pattern: String? = nil
    ) -> ConsumerGroupHeartbeatRequest {
        ConsumerGroupHeartbeatRequest(
            groupID: "g",
            memberID: ByteSlice(member),
            rebalanceTimeoutMs: 30_000,
            subscribedTopicNames: topics,
            subscribedTopicRegex: pattern,
            topicPartitions: []
        )
    }

    private func goOn(_ last: Beat, owns partitions: [Int32]) -> ConsumerGroupHeartbeatRequest {
        ConsumerGroupHeartbeatRequest(
            groupID: "g",
            memberID: last.memberID ?? .empty,
            memberEpoch: last.memberEpoch,
            topicPartitions: [
                ConsumerGroupHeartbeatRequest.TopicPartitions(
                    topicID: orders,
                    partitions: partitions
                )
            ]
        )
    }

    private var orders: KafkaUUID {
        broker.shard.metadata?.topic(named: "orders").map { KafkaUUID($0.id) } ?? .zero
    }

    private func partitions(_ beat: Beat) -> [Int32]? {
        beat.assignment?.topicPartitions.flatMap(\.partitions)
    }

    @Test func partitionsGoFromOneMemberToTheOther() throws {
        let client = Client(broker)
        let first: Beat = try client.ask(join("a"), version: 1)
        #expect(first.errorCode == .none)
        #expect(first.assignment?.topicPartitions.map(\.topicID) == [orders])
        #expect(partitions(first) == [0, 1, 2, 3])
        let second: Beat = try client.ask(join("b"), version: 1)
        #expect(partitions(second) == [])
        let less: Beat = try client.ask(goOn(first, owns: [0, 1, 2, 3]), version: 1)
        let kept = try #require(partitions(less))
        #expect(kept.count == 2)
        let _: Beat = try client.ask(goOn(less, owns: kept), version: 1)
        let given: Beat = try client.ask(goOn(second, owns: []), version: 1)
        #expect(Set(partitions(given) ?? []) == Set([0, 1, 2, 3]).subtracting(kept))
        let described: ConsumerGroupDescribeResponse = try client.ask(
            ConsumerGroupDescribeRequest(groupIDs: ["g", "none"]),
            version: 1
        )
        let group = try #require(described.groups.first)
        #expect(group.groupState == "Stable")
        #expect(group.assignorName == "uniform")
        #expect(group.members.map(\.memberID) == ["a", "b"])
        #expect(group.members.map(\.memberType) == [1, 1])
        #expect(group.members.first?.assignment.topicPartitions.map(\.name) == ["orders"])
        #expect(described.groups.last?.errorCode == .groupIDNotFound)
    }

    @Test func aClientOfTheFirstVersionIsGivenAName() throws {
        let client = Client(broker)
        let beat: Beat = try client.ask(join(""), version: 0)
        #expect(beat.memberID?.isEmpty == false)
        let refused: Beat = try client.ask(join(""), version: 1)
        #expect(refused.errorCode == .invalidRequest)
    }

    @Test func topicsAreFoundByTheirNamesExpression() throws {
        let client = Client(broker)
        let beat: Beat = try client.ask(join("a", nil, pattern: "^ord.*"), version: 1)
        #expect(partitions(beat) == [0, 1, 2, 3])
        try broker.create("orders-eu")
        let more: Beat = try client.ask(goOn(beat, owns: [0, 1, 2, 3]), version: 1)
        #expect(more.assignment?.topicPartitions.count == 2)
        let refused: Beat = try client.ask(join("b", nil, pattern: "("), version: 1)
        #expect(refused.errorCode == .invalidRegularExpression)
        #expect(refused.errorMessage?.contains("RE2") == true)
    }

    private func commit(_ member: ByteSlice, _ epoch: Int32) -> OffsetCommitRequest {
        OffsetCommitRequest(
            groupID: "g",
            generationIDOrMemberEpoch: epoch,
            memberID: member,
            topics: [
                OffsetCommitRequest.Topic(
                    name: "orders",
                    partitions: [
                        OffsetCommitRequest.Partition(index: 0, committedOffset: 7)
                    ]
                )
            ]
        )
    }

    private func committed(_ client: Client, _ epoch: Int32) throws -> OffsetFetchResponse.Group {
        let group = OffsetFetchRequest.Group(
            groupID: "g",
            memberID: "a",
            memberEpoch: epoch,
            topics: nil
        )
        let response: OffsetFetchResponse = try client.ask(
            OffsetFetchRequest(groups: [group]),
            version: 9
        )
        return try #require(response.groups.first)
    }

    @Test func onlyMembersOfTheEpochCommitAndReadOffsets() throws {
        let client = Client(broker)
        let beat: Beat = try client.ask(join("a"), version: 1)
        func code(_ member: ByteSlice, _ epoch: Int32) throws -> KafkaErrorCode? {
            let answer: OffsetCommitResponse = try client.ask(commit(member, epoch), version: 9)
            return answer.topics.first?.partitions.first?.errorCode
        }
        #expect(try code("a", beat.memberEpoch) == KafkaErrorCode.none)
        #expect(try code("a", beat.memberEpoch + 1) == .staleMemberEpoch)
        #expect(try code("b", 1) == .unknownMemberID)
        let found = try committed(client, beat.memberEpoch)
        #expect(found.topics.first?.partitions.first?.committedOffset == 7)
        #expect(try committed(client, beat.memberEpoch + 1).errorCode == .staleMemberEpoch)
    }

    @Test func offsetsOfADeletedTopicAreForgotten() throws {
        let client = Client(broker)
        let _: OffsetCommitResponse = try client.ask(commit(.empty, -1), version: 8)
        let _: DeleteTopicsResponse = try client.ask(
            DeleteTopicsRequest(topics: [DeleteTopicsRequest.Topic(name: "orders")]),
            version: 6
        )
        broker.pass(milliseconds: 100)
        try broker.create("orders")
        let response: OffsetFetchResponse = try client.ask(
            OffsetFetchRequest(groups: [OffsetFetchRequest.Group(groupID: "g", topics: nil)]),
            version: 8
        )
        #expect(response.groups.first?.topics.isEmpty == true)
    }
}
