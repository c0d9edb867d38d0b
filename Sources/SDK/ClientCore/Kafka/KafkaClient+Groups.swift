public import MartletKafkaWire
internal import MartletBytes

/// Where a consumer group has come to in a partition.
public struct CommittedOffset: Sendable, Equatable {
    public var topic: String
    public var partition: Int32
    public var offset: Int64

    public init(topic: String, partition: Int32, offset: Int64) {
        self.topic = topic
        self.partition = partition
        self.offset = offset
    }
}

extension ListGroupsResponse.Group {
    public var isShareGroup: Bool { groupType.lowercased() == "share" }
}

// Consumer groups for administrators.
extension KafkaClient {
    /// The consumer groups of all nodes, by name.
    public func groups() async throws(KafkaClientError) -> [ListGroupsResponse.Group] {
        try await allGroups().filter { !$0.isShareGroup }
    }

    /// The consumer groups and share groups of all nodes, by name.
    public func allGroups() async throws(KafkaClientError) -> [ListGroupsResponse.Group] {
        try await persist { () async throws(KafkaClientError) in
            var found: [ListGroupsResponse.Group] = []
            for broker in try await metadata(of: []).brokers {
                let response: ListGroupsResponse = try await call(
                    ListGroupsRequest(),
                    at: broker.nodeID
                )
                try response.errorCode.check(about: "groups of node \(broker.nodeID)")
                found += response.groups
            }
            return found.sorted { $0.groupID < $1.groupID }
        }
    }

    /// The number of the node that coordinates a group.
    func coordinator(of group: String) async throws(KafkaClientError) -> Int32 {
        try await persist { () async throws(KafkaClientError) in
            let response: FindCoordinatorResponse = try await call(
                FindCoordinatorRequest(key: ByteSlice(group))
            )
            try response.errorCode.check(response.errorMessage, about: "group '\(group)'")
            return response.nodeID
        }
    }

    /// How far a group has come, wherever it has committed anything.
    ///
    /// Whoever goes on from there waits until open transactions have said whether they commit more.
    public func committedOffsets(
        of group: String,
        awaitingTransactions: Bool = false
    ) async throws(KafkaClientError) -> [CommittedOffset] {
        try await persist { () async throws(KafkaClientError) in
            let response: OffsetFetchResponse = try await call(
                OffsetFetchRequest(
                    groupID: ByteSlice(group),
                    topics: nil,
                    requireStable: awaitingTransactions
                ),
                at: coordinator(of: group)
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

    /// Has a group without members go on from these offsets.
    public func commit(
        _ offsets: [CommittedOffset],
        of group: String
    ) async throws(KafkaClientError) {
        try await persist { () async throws(KafkaClientError) in
            let response: OffsetCommitResponse = try await call(
                OffsetCommitRequest(groupID: ByteSlice(group), topics: offsets.byTopic),
                at: coordinator(of: group)
            )
            try response.check(group)
        }
    }

    /// Forgets a group that has no members, with all that it has committed.
    public func deleteGroup(_ name: String) async throws(KafkaClientError) {
        try await persist { () async throws(KafkaClientError) in
            let response: DeleteGroupsResponse = try await call(
                DeleteGroupsRequest(groups: [ByteSlice(name)]),
                at: coordinator(of: name)
            )
            for group in response.groups { try group.errorCode.check(about: "group '\(name)'") }
        }
    }
}

extension OffsetFetchResponse {
    var committed: [CommittedOffset] {
        topics.flatMap { topic in
            topic.partitions.filter { $0.committedOffset >= 0 }.map {
                CommittedOffset(
                    topic: topic.name.text,
                    partition: $0.index,
                    offset: $0.committedOffset
                )
            }
        }
    }
}

extension OffsetCommitResponse {
    func check(_ group: String) throws(KafkaClientError) {
        for partition in topics.flatMap(\.partitions) {
            try partition.errorCode.check(about: "offsets of group '\(group)'")
        }
    }
}

extension [CommittedOffset] {
    /// As a commit names them, topics in the order of their names.
    var byTopic: [OffsetCommitRequest.Topic] {
        Dictionary(grouping: self, by: \.topic).sorted { $0.key < $1.key }.map { name, offsets in
            OffsetCommitRequest.Topic(
                name: ByteSlice(name),
                partitions: offsets.map {
                    OffsetCommitRequest.Partition(
                        index: $0.partition,
                        committedOffset: $0.offset
                    )
                }
            )
        }
    }
}
