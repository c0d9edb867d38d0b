internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel

/// A consumer group's state and members.
public struct GroupDescription: Sendable, Hashable {
    /// One consumer in a group.
    public struct Member: Sendable, Hashable {
        /// The ID that the coordinator gave the member.
        public let id: String

        /// The instance ID of a static member.
        public let instanceID: String?

        /// The client ID that the member sends.
        public let clientID: String

        /// The address that the member connects from.
        public let host: String

        /// The partitions that are assigned to the member, in order.
        public let assignment: [TopicPartition]
    }

    /// The group's name.
    public let name: String

    /// The state in Kafka's words, such as `Stable`, `Empty` or `PreparingRebalance`.
    public let state: String

    /// The members.
    public let members: [Member]
}

extension StreamsAdmin {
    /// Lists the consumer groups that the user may see.
    ///
    /// - Returns: The groups' names, in order.
    /// - Throws: ``MartletError`` if a broker cannot be asked.
    public func listGroups() async throws -> [String] {
        try await client.perform("list_groups") { try await core.groups.list().map(\.groupID.text) }
    }

    /// Describes a consumer group of either protocol.
    ///
    /// - Parameter name: The group's name.
    /// - Returns: The group's state and members.
    /// - Throws: ``MartletError``, with the code `notFound` if there is no such group.
    public func describeGroup(_ name: String) async throws -> GroupDescription {
        try MartletError.validate(name: name, of: "group")
        let found = try await client.perform("describe_group") {
            try await core.groups.describe(name)
        }
        guard let found else { throw MartletError(.notFound, "there is no group '\(name)'") }
        let members = found.members.map(GroupDescription.Member.init)
        return GroupDescription(name: name, state: found.state, members: members)
    }

    /// Deletes a group that has no members, with its offsets.
    ///
    /// - Parameter name: The group's name.
    /// - Throws: ``MartletError`` if the group has members or does not exist.
    public func deleteGroup(_ name: String) async throws {
        try MartletError.validate(name: name, of: "group")
        try await client.perform("delete_group", isIdempotent: false) {
            try await core.groups.delete(name)
        }
    }

    /// Returns a group's committed offsets.
    ///
    /// - Parameters:
    ///   - group: The group's name.
    ///   - requireStable: Whether to wait for open transactions that have offsets of the group.
    /// - Returns: The offset of each partition that has one.
    /// - Throws: ``MartletError`` if the request fails.
    public func committedOffsets(
        ofGroup group: String,
        requireStable: Bool = false
    ) async throws -> [TopicPartition: GroupOffset] {
        try MartletError.validate(name: group, of: "group")
        let request = OffsetFetchRequest(
            groupID: ByteSlice(group),
            topics: nil,
            requireStable: requireStable
        )
        return try await client.perform("fetch_offsets") {
            let response: OffsetFetchResponse = try await core.call(
                request,
                at: core.locateCoordinator(of: group)
            )
            try response.errorCode.check(about: "offsets of group '\(group)'")
            var offsets: [TopicPartition: GroupOffset] = [:]
            for topic in response.topics {
                for one in topic.partitions {
                    try one.errorCode.check(about: "offsets of group '\(group)'")
                    guard one.committedOffset >= 0 else { continue }
                    offsets[TopicPartition(topic: topic.name.text, partition: one.index)] =
                        GroupOffset(
                            offset: one.committedOffset,
                            leaderEpoch: one.committedLeaderEpoch < 0
                                ? nil : one.committedLeaderEpoch,
                            metadata: one.metadata?.text ?? ""
                        )
                }
            }
            return offsets
        }
    }

    /// Sets the offsets at which a group without members continues.
    ///
    /// - Parameters:
    ///   - group: The group's name.
    ///   - offsets: For each partition, the offset of the next record to read.
    /// - Throws: ``MartletError`` if the group has members or the request fails.
    public func alterOffsets(
        ofGroup group: String,
        to offsets: [TopicPartition: Int64]
    ) async throws {
        try MartletError.validate(name: group, of: "group")
        for topicPartition in offsets.keys {
            try MartletError.validate(name: topicPartition.topic, of: "topic")
        }
        let committed = offsets.map {
            CommittedOffset(topic: $0.key.topic, partition: $0.key.partition, offset: $0.value)
        }
        try await client.perform("alter_offsets") {
            try await core.groups.commit(committed, of: group)
        }
    }

    /// Deletes a group's offsets in partitions that its members do not subscribe to.
    ///
    /// - Parameters:
    ///   - group: The group's name.
    ///   - partitions: The partitions.
    /// - Throws: ``MartletError`` if a member subscribes to one of the topics or the request fails.
    public func deleteOffsets(
        ofGroup group: String,
        in partitions: Set<TopicPartition>
    ) async throws {
        try MartletError.validate(name: group, of: "group")
        for topicPartition in partitions {
            try MartletError.validate(name: topicPartition.topic, of: "topic")
        }
        let topics = Dictionary(grouping: partitions.sorted(), by: \.topic).map { topic, places in
            OffsetDeleteRequest.Topic(
                name: ByteSlice(topic),
                partitions: places.map { OffsetDeleteRequest.Partition(index: $0.partition) }
            )
        }
        let request = OffsetDeleteRequest(groupID: ByteSlice(group), topics: topics)
        try await client.perform("delete_offsets") {
            let response: OffsetDeleteResponse = try await core.call(
                request,
                at: core.locateCoordinator(of: group)
            )
            for code in [response.errorCode]
                + response.topics.flatMap(\.partitions).map(\.errorCode)
            {
                try code.check(about: "offsets of group '\(group)'")
            }
        }
    }
}
