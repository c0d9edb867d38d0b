public import MartletBytes
public import MartletKafkaWire

// The calls of a backup and a restore that keep more of the protocol's detail than the others.
extension KafkaClient {
    /// Fetches at least one whole batch from the partition's leader; the log must extend past `position`.
    ///
    /// - Returns: Nil if `position` is outside the log.
    public func fetchBatches(
        of partition: TopicPartition,
        from position: Int64,
        committedOnly: Bool,
        bytesMax: Int32
    ) async throws(KafkaClientError) -> FetchResponse.Partition? {
        try await atLeader(of: partition) { (leader) async throws(KafkaClientError) in
            let answer = try await fetchOnce(
                partition,
                from: position,
                at: leader,
                committedOnly: committedOnly,
                bytesMax: bytesMax,
                waitMilliseconds: 500
            )
            guard answer.errorCode != .offsetOutOfRange else { return nil }
            try answer.errorCode.check(about: partition.subject)
            guard answer.records?.joined.isEmpty == false else { throw .timedOut }
            return answer
        }
    }

    /// The IDs of the groups that one broker coordinates.
    public func groupIDs(at broker: Int32) async throws(KafkaClientError) -> [ByteSlice] {
        let response: ListGroupsResponse = try await call(ListGroupsRequest(), at: broker)
        try response.errorCode.check(about: "groups of node \(broker)")
        return response.groups.map(\.groupID)
    }

    /// A group's offsets with their metadata, without those of open transactions.
    public func offsets(
        ofGroup group: ByteSlice,
        at coordinator: Int32
    ) async throws(KafkaClientError) -> [OffsetFetchResponse.Topic] {
        let request = OffsetFetchRequest(groupID: group, topics: nil)
        let response: OffsetFetchResponse = try await call(request, at: coordinator)
        try response.errorCode.check(about: "offsets of group '\(group)'")
        return response.topics
    }

    /// Commits offsets with their metadata for a group that has no members.
    public func commit(
        topics: [OffsetCommitRequest.Topic],
        ofGroup group: ByteSlice
    ) async throws(KafkaClientError) {
        try await persist { () async throws(KafkaClientError) in
            let found: FindCoordinatorResponse = try await call(FindCoordinatorRequest(key: group))
            try found.errorCode.check(found.errorMessage, about: "group '\(group)'")
            let request = OffsetCommitRequest(groupID: group, topics: topics)
            let response: OffsetCommitResponse = try await call(request, at: found.nodeID)
            try response.check(group.text)
        }
    }

    /// Sets some of a consumer group's settings, and keeps the others.
    public func setGroup(
        _ group: String,
        _ settings: [(name: String, value: String)]
    ) async throws(KafkaClientError) {
        let resource = IncrementalAlterConfigsRequest.Resource(
            resourceType: Self.groupResource,
            resourceName: group,
            configs: settings.map {
                IncrementalAlterConfigsRequest.Config(
                    name: $0.name,
                    configOperation: 0,
                    value: $0.value
                )
            }
        )
        let response: IncrementalAlterConfigsResponse = try await call(
            IncrementalAlterConfigsRequest(resources: [resource])
        )
        for resource in response.resources {
            try resource.errorCode.check(resource.errorMessage, about: "group '\(group)'")
        }
    }

    private static let groupResource: Int8 = 32
}
