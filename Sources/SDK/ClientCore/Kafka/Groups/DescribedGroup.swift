internal import MartletKafkaWire
internal import MartletModel

/// A consumer group of either protocol, as administrators see it.
public struct DescribedGroup: Sendable, Equatable {
    public struct Member: Sendable, Equatable {
        public var id: String
        public var instance: String?
        public var clientID: String
        public var clientHost: String

        /// The assigned partitions by topic; empty unless the member is a consumer.
        public var partitions: [String: [Int32]]
    }

    public var state: String
    public var members: [Member]
}

extension DescribedGroup {
    init(_ group: DescribeGroupsResponse.Group) {
        state = group.groupState
        members = group.members.map { member in
            // Other protocol types, such as Kafka Connect, have assignment formats of their own.
            let assignment =
                member.memberAssignment.isEmpty
                ? nil : try? ConsumerAssignment(decoding: member.memberAssignment)
            return Member(
                id: member.memberID.text,
                instance: member.groupInstanceID?.text,
                clientID: member.clientID.text,
                clientHost: member.clientHost,
                partitions: (assignment?.assignedPartitions ?? []).reduce(into: [:]) {
                    $0[$1.name.text, default: []] += $1.partitions
                }
            )
        }
    }

    init(_ group: ConsumerGroupDescribeResponse.Group) {
        state = group.groupState
        members = group.members.map { member in
            Member(
                id: member.memberID.text,
                instance: member.instanceID?.text,
                clientID: member.clientID.text,
                clientHost: member.clientHost,
                partitions: member.assignment.topicPartitions.reduce(into: [:]) {
                    $0[$1.name.text, default: []] += $1.partitions
                }
            )
        }
    }
}
