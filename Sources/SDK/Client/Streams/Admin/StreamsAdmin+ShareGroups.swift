internal import MartletClientCore
internal import MartletKafkaWire

/// A share group's state, members and progress.
public struct ShareGroupDescription: Sendable, Hashable {
    /// How far the group has come in one partition.
    public struct Progress: Sendable, Hashable {
        /// The first offset that is not finished; nil before the group has read the partition.
        public let startOffset: Int64?

        /// The records that are waiting or being processed; nil if that is not known.
        public let lag: Int64?
    }

    /// The group's name.
    public let name: String

    /// `Stable`, or `Empty` without members.
    public let state: String

    /// The members, several of which may have the same partition.
    public let members: [GroupDescription.Member]

    /// The progress in each partition that the group has consumed or been assigned.
    public let partitions: [TopicPartition: Progress]
}

extension StreamsAdmin {
    private var shareGroups: ShareGroupAdmin { ShareGroupAdmin(core) }

    /// Lists the share groups that the user may see.
    ///
    /// - Returns: The groups' names, in order.
    /// - Throws: ``MartletError`` if a broker cannot be asked.
    public func listShareGroups() async throws -> [String] {
        try await client.perform("list_share_groups") { try await shareGroups.list().map(\.name) }
    }

    /// Describes a share group.
    ///
    /// - Parameter name: The group's name.
    /// - Returns: The group's state, members and progress.
    /// - Throws: ``MartletError``, with the code `notFound` if there is no such share group.
    public func describeShareGroup(_ name: String) async throws -> ShareGroupDescription {
        try MartletError.validate(name: name, of: "group")
        let group = try await client.perform("describe_share_group") {
            try await shareGroups.describe(name)
        }
        var partitions: [TopicPartition: ShareGroupDescription.Progress] = [:]
        for row in group.partitions {
            partitions[TopicPartition(topic: row.topic, partition: row.partition)] =
                ShareGroupDescription.Progress(startOffset: row.startOffset, lag: row.lag)
        }
        return ShareGroupDescription(
            name: name,
            state: group.state,
            members: group.members.map(GroupDescription.Member.init),
            partitions: partitions
        )
    }

    /// Deletes a share group that has no members, with its progress.
    ///
    /// - Parameter name: The group's name.
    /// - Throws: ``MartletError`` if the group has members, or is not a share group.
    public func deleteShareGroup(_ name: String) async throws {
        try MartletError.validate(name: name, of: "group")
        try await client.perform("delete_share_group", isIdempotent: false) {
            try await shareGroups.delete(name)
        }
    }

    /// Sets the offsets at which a share group without members starts, and creates the group if needed.
    ///
    /// Every record from there on is delivered again, with a new delivery count.
    ///
    /// - Parameters:
    ///   - group: The group's name.
    ///   - offsets: For each partition, the offset of the first record to deliver.
    /// - Throws: ``MartletError`` if the group has members or the request fails.
    public func alterOffsets(
        ofShareGroup group: String,
        to offsets: [TopicPartition: Int64]
    ) async throws {
        try MartletError.validate(name: group, of: "group")
        for topicPartition in offsets.keys {
            try MartletError.validate(name: topicPartition.topic, of: "topic")
        }
        let starts = offsets.map {
            CommittedOffset(topic: $0.key.topic, partition: $0.key.partition, offset: $0.value)
        }
        try await client.perform("alter_share_offsets") {
            try await shareGroups.reset(group, to: starts)
        }
    }

    /// Deletes the progress in one topic of a share group that has no members.
    ///
    /// - Parameters:
    ///   - group: The group's name.
    ///   - topic: The topic's name.
    /// - Throws: ``MartletError`` if the group has members or the request fails.
    public func deleteOffsets(ofShareGroup group: String, in topic: String) async throws {
        try MartletError.validate(name: group, of: "group")
        try MartletError.validate(name: topic, of: "topic")
        try await client.perform("delete_share_offsets", isIdempotent: false) {
            try await shareGroups.deleteProgress(of: group, in: topic)
        }
    }

    /// Returns a share group's settings, including those that have their defaults.
    ///
    /// - Parameter name: The group's name; the group need not exist.
    /// - Returns: The values by their Kafka names, such as `share.delivery.count.limit`.
    /// - Throws: ``MartletError`` if the request fails.
    public func describeShareGroupConfigs(_ name: String) async throws -> [String: String] {
        try MartletError.validate(name: name, of: "group")
        let settings = try await client.perform("describe_share_configs") {
            try await shareGroups.settings(of: name)
        }
        return settings.reduce(into: [:]) { $0[$1.name] = $1.value }
    }

    /// Changes some of a share group's settings, and keeps the others.
    ///
    /// - Parameters:
    ///   - name: The group's name; the group need not exist yet.
    ///   - configs: The new values by their Kafka names; nil restores a default.
    /// - Throws: ``MartletError``, with the code `invalidArgument` for an unknown name or invalid value.
    public func alterShareGroupConfigs(_ name: String, to configs: [String: String?]) async throws {
        try MartletError.validate(name: name, of: "group")
        try await client.perform("alter_share_configs") {
            try await shareGroups.changeSettings(of: name, configs)
        }
    }
}

extension GroupDescription.Member {
    init(_ member: DescribedGroup.Member) {
        let assignment = member.partitions.flatMap { topic, indices in
            indices.map { TopicPartition(topic: topic, partition: $0) }
        }
        self.init(
            id: member.id,
            instanceID: member.instance,
            clientID: member.clientID,
            host: member.clientHost,
            assignment: assignment.sorted()
        )
    }
}
