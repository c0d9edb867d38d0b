public import MartletKafkaWire
public import MartletModel

/// Lists, describes and deletes consumer groups, and reads and commits their offsets.
public struct KafkaGroups: Sendable {
    public let cluster: any KafkaCluster

    /// The consumer groups of all nodes, by name.
    public func list() async throws(KafkaClientError) -> [ListGroupsResponse.Group] {
        try await listAll().filter { !$0.isShareGroup }
    }

    /// The consumer groups and share groups of all nodes, by name.
    public func listAll() async throws(KafkaClientError) -> [ListGroupsResponse.Group] {
        try await cluster.persist { () async throws(KafkaClientError) in
            var found: [ListGroupsResponse.Group] = []
            for broker in try await cluster.metadata(of: []).brokers {
                found += try await list(at: broker.nodeID)
            }
            return found.sorted { $0.groupID < $1.groupID }
        }
    }

    /// The IDs of the groups that one broker coordinates.
    public func ids(at broker: Int32) async throws(KafkaClientError) -> [ByteSlice] {
        try await list(at: broker).map(\.groupID)
    }

    private func list(at broker: Int32) async throws(KafkaClientError) -> [ListGroupsResponse.Group]
    {
        let response: ListGroupsResponse = try await cluster.call(ListGroupsRequest(), at: broker)
        try response.errorCode.check(about: "groups of node \(broker)")
        return response.groups
    }

    /// State and members of a group; nil if there is none of that name.
    public func describe(_ name: String) async throws(KafkaClientError) -> DescribedGroup? {
        try await cluster.persist { () async throws(KafkaClientError) in
            let coordinator = try await cluster.locateCoordinator(of: name)
            if let group = try await classicGroup(name, at: coordinator) { return group }
            return try await consumerGroup(name, at: coordinator)
        }
    }

    /// Up to version 5 a group that is not there is a dead one, and then an error (KIP-1043).
    private func classicGroup(
        _ name: String,
        at coordinator: Int32
    ) async throws(KafkaClientError) -> DescribedGroup? {
        let request = DescribeGroupsRequest(groups: [ByteSlice(name)])
        let response: DescribeGroupsResponse = try await cluster.call(request, at: coordinator)
        guard let group = response.groups.first else {
            throw .invalidResponse("DescribeGroups lacks the requested group")
        }
        guard group.errorCode != .groupIDNotFound else { return nil }
        try group.errorCode.check(group.errorMessage, about: "group '\(name)'")
        return group.groupState == "Dead" ? nil : DescribedGroup(group)
    }

    /// Groups of the consumer protocol have a call of their own (KIP-848).
    private func consumerGroup(
        _ name: String,
        at coordinator: Int32
    ) async throws(KafkaClientError) -> DescribedGroup? {
        let request = ConsumerGroupDescribeRequest(groupIDs: [ByteSlice(name)])
        let response: ConsumerGroupDescribeResponse
        do throws(KafkaClientError) {
            response = try await cluster.call(request, at: coordinator)
        } catch {
            // A server without the call has no such groups.
            guard case .refused(.unsupportedVersion, _) = error else { throw error }
            return nil
        }
        guard let group = response.groups.first else {
            throw .invalidResponse("ConsumerGroupDescribe lacks the requested group")
        }
        guard group.errorCode != .groupIDNotFound else { return nil }
        try group.errorCode.check(group.errorMessage, about: "group '\(name)'")
        return DescribedGroup(group)
    }

    /// A group's committed offsets, sorted by topic and partition.
    ///
    /// With `awaitingTransactions`, it waits for open transactions that have offsets of the group.
    public func committedOffsets(
        of group: String,
        awaitingTransactions: Bool = false
    ) async throws(KafkaClientError) -> [CommittedOffset] {
        try await cluster.persist { () async throws(KafkaClientError) in
            let response: OffsetFetchResponse = try await cluster.call(
                OffsetFetchRequest(
                    groupID: ByteSlice(group),
                    topics: nil,
                    requireStable: awaitingTransactions
                ),
                at: cluster.locateCoordinator(of: group)
            )
            try response.errorCode.check(about: "offsets of group '\(group)'")
            // Such a partition has no offset in the response, although the group has one.
            for partition in response.topics.flatMap(\.partitions)
            where partition.errorCode == .unstableOffsetCommit {
                try partition.errorCode.check(about: "offsets of group '\(group)'")
            }
            return response.committed.sorted {
                ($0.topic, $0.partition) < ($1.topic, $1.partition)
            }
        }
    }

    /// A group's offsets with their metadata, without those of open transactions.
    public func offsets(
        ofGroup group: ByteSlice,
        at coordinator: Int32
    ) async throws(KafkaClientError) -> [OffsetFetchResponse.Topic] {
        let request = OffsetFetchRequest(groupID: group, topics: nil)
        let response: OffsetFetchResponse = try await cluster.call(request, at: coordinator)
        try response.errorCode.check(about: "offsets of group '\(group)'")
        return response.topics
    }

    /// Commits offsets for a group that has no members.
    public func commit(
        _ offsets: [CommittedOffset],
        of group: String
    ) async throws(KafkaClientError) {
        try await commit(topics: offsets.byTopic, ofGroup: ByteSlice(group))
    }

    /// Commits offsets with their metadata for a group that has no members.
    public func commit(
        topics: [OffsetCommitRequest.Topic],
        ofGroup group: ByteSlice
    ) async throws(KafkaClientError) {
        try await cluster.persist { () async throws(KafkaClientError) in
            let broker = try await cluster.locateCoordinator(ofID: group)
            let request = OffsetCommitRequest(groupID: group, topics: topics)
            let response: OffsetCommitResponse = try await cluster.call(request, at: broker)
            try response.check(group.text)
        }
    }

    /// Deletes a group that has no members, with its offsets.
    public func delete(_ name: String) async throws(KafkaClientError) {
        try await cluster.persist { () async throws(KafkaClientError) in
            let response: DeleteGroupsResponse = try await cluster.call(
                DeleteGroupsRequest(groups: [ByteSlice(name)]),
                at: cluster.locateCoordinator(of: name)
            )
            for group in response.groups { try group.errorCode.check(about: "group '\(name)'") }
        }
    }

    /// Adds the partitions' end offsets to the rows of several groups, with one request per leader.
    public func addEnds(
        to groups: [[GroupProgress]]
    ) async throws(KafkaClientError) -> [[GroupProgress]] {
        let topics = try await cluster.metadata(of: Set(groups.joined().map(\.topic)).sorted())
            .topics
        let ends = await cluster.partitions.availableOffsets(of: .end, in: topics)
        return groups.map { rows in
            rows.map { row in
                var row = row
                row.end = ends[TopicPartition(row.topic, row.partition)]
                return row
            }
        }
    }
}

extension ListGroupsResponse.Group {
    public var isShareGroup: Bool { groupType.lowercased() == "share" }
}
