internal import MartletKafkaWire
public import MartletModel

/// Lists, describes, resets, configures and deletes share groups (KIP-932).
public struct ShareGroupAdmin: Sendable {
    /// Kafka's `DYNAMIC_GROUP_CONFIG`.
    private static let groupSource: Int8 = 8

    private let client: any KafkaCluster

    public init(_ client: any KafkaCluster) { self.client = client }

    /// The share groups of all brokers, by name.
    public func list() async throws(KafkaClientError) -> [(name: String, state: String)] {
        try await client.groups.listAll().filter(\.isShareGroup).map {
            ($0.groupID.text, $0.groupState)
        }
    }

    /// Throws `refused(.groupIDNotFound, _)` if there is no such group, or it is a consumer group.
    public func describe(_ name: String) async throws(KafkaClientError) -> DescribedShareGroup {
        let group = try await members(of: name)
        let members = group.members.map { member in
            DescribedGroup.Member(
                id: member.memberID.text,
                instance: nil,
                clientID: member.clientID.text,
                clientHost: member.clientHost,
                partitions: member.assignment.topicPartitions.reduce(into: [:]) {
                    $0[$1.name.text, default: []] += $1.partitions
                }
            )
        }
        var rows: [TopicPartition: DescribedShareGroup.Partition] = [:]
        func add(_ topic: String, _ index: Int32, start: Int64 = -1, lag: Int64 = -1) {
            rows[TopicPartition(topic, index)] = DescribedShareGroup.Partition(
                topic: topic,
                partition: index,
                startOffset: start < 0 ? nil : start,
                lag: start < 0 || lag < 0 ? nil : lag
            )
        }
        for (topic, indices) in members.flatMap(\.partitions) {
            for index in indices { add(topic, index) }
        }
        var isComplete = true
        for topic in try await offsets(of: name) {
            for answer in topic.partitions {
                guard answer.errorCode == KafkaErrorCode.none else {
                    add(topic.name.text, answer.index)
                    isComplete = false
                    continue
                }
                add(topic.name.text, answer.index, start: answer.startOffset, lag: answer.lag)
                if answer.startOffset >= 0, answer.lag < 0 { isComplete = false }
            }
        }
        return DescribedShareGroup(
            state: group.groupState,
            members: members,
            partitions: rows.values.sorted { ($0.topic, $0.partition) < ($1.topic, $1.partition) },
            lag: isComplete ? rows.values.compactMap(\.lag).saturatingSum : nil
        )
    }

    /// As `describe`, but returns nil if there is no such share group.
    public func find(_ name: String) async throws(KafkaClientError) -> DescribedShareGroup? {
        do throws(KafkaClientError) {
            return try await describe(name)
        } catch {
            guard error.code == .groupIDNotFound else { throw error }
            return nil
        }
    }

    /// The start offsets in the selected partitions of a group's topics, with -1 where it has not fetched.
    ///
    /// The result is empty if the cluster has no such group. Unlike `describe`, this throws if a selected
    /// partition is unavailable.
    public func startOffsets(
        of name: String,
        where isSelected: @Sendable (TopicPartition) -> Bool
    ) async throws(KafkaClientError) -> [TopicPartition: Int64] {
        do throws(KafkaClientError) {
            return try await client.persist { () async throws(KafkaClientError) in
                var starts: [TopicPartition: Int64] = [:]
                for topic in try await offsets(of: name) {
                    for answer in topic.partitions {
                        let partition = TopicPartition(topic.name.text, answer.index)
                        guard isSelected(partition) else { continue }
                        try answer.errorCode.check(about: partition.subject)
                        starts[partition] = answer.startOffset
                    }
                }
                return starts
            }
        } catch {
            guard [.groupIDNotFound, .unsupportedVersion].contains(error.code) else { throw error }
            return [:]
        }
    }

    /// Sets the start offsets of a group without members, which need not exist.
    public func reset(_ name: String, to offsets: [CommittedOffset]) async throws(KafkaClientError)
    {
        try await reset(id: ByteSlice(name), to: offsets)
    }

    /// As `reset(_:to:)`, for an ID that need not be UTF-8.
    public func reset(id: ByteSlice, to offsets: [CommittedOffset]) async throws(KafkaClientError) {
        let topics = offsets.byTopic.map { topic in
            AlterShareGroupOffsetsRequest.Topic(
                name: topic.name,
                partitions: topic.partitions.map {
                    .init(index: $0.index, startOffset: $0.committedOffset)
                }
            )
        }
        let request = AlterShareGroupOffsetsRequest(groupID: id, topics: topics)
        try await client.persist { () async throws(KafkaClientError) in
            let broker = try await client.locateCoordinator(ofID: id)
            let response: AlterShareGroupOffsetsResponse = try await client.call(
                request,
                at: broker
            )
            try response.errorCode.check(response.errorMessage, about: Self.subject(id.text))
            for topic in response.topics {
                for answer in topic.partitions {
                    let subject = TopicPartition(topic.name.text, answer.index).subject
                    try answer.errorCode.check(answer.errorMessage, about: subject)
                }
            }
        }
    }

    /// Deletes the progress in one topic of a group without members.
    public func deleteProgress(of name: String, in topic: String) async throws(KafkaClientError) {
        let request = DeleteShareGroupOffsetsRequest(
            groupID: ByteSlice(name),
            topics: [.init(name: ByteSlice(topic))]
        )
        try await client.persist { () async throws(KafkaClientError) in
            let response: DeleteShareGroupOffsetsResponse = try await call(request, for: name)
            try response.errorCode.check(response.errorMessage, about: Self.subject(name))
            for answer in response.topics {
                try answer.errorCode.check(answer.errorMessage, about: "topic '\(topic)'")
            }
        }
    }

    /// Deletes a group without members, but never a consumer group of that name.
    public func delete(_ name: String) async throws(KafkaClientError) {
        _ = try await members(of: name)
        try await client.groups.delete(name)
    }

    /// The group's settings that apply to a share group, by name; the group need not exist.
    public func settings(of name: String) async throws(KafkaClientError) -> [ShareGroupSetting] {
        let configs = try await client.persist { () async throws(KafkaClientError) in
            try await client.settings.describe(
                .group,
                name,
                includeDocumentation: true,
                about: Self.subject(name)
            )
        }
        return configs.filter { !$0.name.hasPrefix("consumer.") && !$0.name.hasPrefix("streams.") }
            .sorted { $0.name < $1.name }
            .map {
                ShareGroupSetting(
                    name: $0.name,
                    value: $0.value,
                    isDefault: $0.configSource != Self.groupSource,
                    documentation: $0.documentation
                )
            }
    }

    /// Changes settings atomically; nil restores a default.
    public func changeSettings(
        of name: String,
        _ settings: [String: String?],
        isDryRun: Bool = false
    ) async throws(KafkaClientError) {
        let changes = settings.sorted { $0.key < $1.key }.map { (name: $0.key, value: $0.value) }
        try await client.persist { () async throws(KafkaClientError) in
            try await client.settings.alter(
                .group,
                name,
                changes,
                isDryRun: isDryRun,
                about: Self.subject(name)
            )
        }
    }

    private func members(
        of name: String
    ) async throws(KafkaClientError) -> ShareGroupDescribeResponse.Group {
        try await client.persist { () async throws(KafkaClientError) in
            let request = ShareGroupDescribeRequest(groupIDs: [ByteSlice(name)])
            let response: ShareGroupDescribeResponse = try await call(request, for: name)
            guard let group = response.groups.first else {
                throw .invalidResponse("ShareGroupDescribe lacks the requested group")
            }
            guard group.errorCode != .groupIDNotFound else {
                throw .refused(.groupIDNotFound, "there is no share group '\(name)'")
            }
            try group.errorCode.check(group.errorMessage, about: Self.subject(name))
            return group
        }
    }

    private func offsets(
        of name: String
    ) async throws(KafkaClientError) -> [DescribeShareGroupOffsetsResponse.Topic] {
        try await client.persist { () async throws(KafkaClientError) in
            let request = DescribeShareGroupOffsetsRequest(
                groups: [.init(groupID: ByteSlice(name), topics: nil)]
            )
            let response: DescribeShareGroupOffsetsResponse = try await call(request, for: name)
            guard let group = response.groups.first else {
                throw .invalidResponse("DescribeShareGroupOffsets lacks the requested group")
            }
            try group.errorCode.check(group.errorMessage, about: Self.subject(name))
            return group.topics
        }
    }

    private func call<Response: KafkaMessage>(
        _ request: some KafkaMessage,
        for group: String
    ) async throws(KafkaClientError) -> Response {
        try await client.call(request, at: client.locateCoordinator(of: group))
    }

    private static func subject(_ name: String) -> String { "share group '\(name)'" }
}
