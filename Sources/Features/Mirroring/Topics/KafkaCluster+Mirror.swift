internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel
internal import MartletResilience

/// A group's committed offset in one partition.
struct GroupOffset: Sendable, Equatable {
    var offset: Int64
    var metadata: ByteSlice?
}

/// Repeats `body` for some seconds while a broker rejects it with a transient error.
func retrying<Value>(_ body: () async throws -> Value) async throws -> Value {
    try await Retry.run(
        for: .seconds(15),
        backoff: .exponential(initial: .milliseconds(10), maximum: .milliseconds(500)),
        while: { $0.kafkaCode?.isRetriable == true },
        body
    )
}

extension KafkaErrorCode {
    func require(_ subject: String, _ message: String? = nil) throws {
        guard self != KafkaErrorCode.none else { return }
        let detail = message.flatMap { $0.isEmpty ? nil : $0 } ?? "\(self)"
        throw KafkaClientError.refused(self, "\(subject): \(detail)")
    }
}

extension KafkaCluster {
    /// A group's offsets in one partition, or in all.
    ///
    /// For one partition, it waits until no transaction has a pending offset there.
    func groupOffsets(
        _ group: String,
        in partition: TopicPartition? = nil
    ) async throws -> [TopicPartition: GroupOffset] {
        let request = OffsetFetchRequest(
            groupID: ByteSlice(group),
            topics: partition.map {
                [OffsetFetchRequest.Topic(name: ByteSlice($0.topic), partitions: [$0.index])]
            },
            requireStable: partition != nil
        )
        return try await retrying {
            let response: OffsetFetchResponse = try await call(
                request,
                at: locateCoordinator(of: group)
            )
            try response.errorCode.require("offsets of group '\(group)'")
            var offsets: [TopicPartition: GroupOffset] = [:]
            for topic in response.topics {
                for one in topic.partitions {
                    try one.errorCode.require("offsets of group '\(group)'")
                    guard one.committedOffset >= 0 else { continue }
                    offsets[TopicPartition(topic.name.text, one.index)] = GroupOffset(
                        offset: one.committedOffset,
                        metadata: one.metadata
                    )
                }
            }
            return offsets
        }
    }

    /// Commits as a non-member, which a broker rejects while the group has members.
    ///
    /// Leader epochs are left out, because the source's mean nothing on the target.
    func commitOffsets(
        _ offsets: [TopicPartition: GroupOffset],
        _ group: String
    ) async throws {
        for chunk in Array(offsets).chunks(of: MirrorLimits.itemsPerRequestMax) {
            let topics = Dictionary(grouping: chunk, by: \.key.topic).map { name, entries in
                OffsetCommitRequest.Topic(
                    name: ByteSlice(name),
                    partitions: entries.map {
                        OffsetCommitRequest.Partition(
                            index: $0.key.index,
                            committedOffset: $0.value.offset,
                            committedMetadata: $0.value.metadata
                        )
                    }
                )
            }
            try await retrying {
                let response: OffsetCommitResponse = try await call(
                    OffsetCommitRequest(groupID: ByteSlice(group), topics: topics),
                    at: locateCoordinator(of: group)
                )
                for partition in response.topics.flatMap(\.partitions) {
                    try partition.errorCode.require("offsets of group '\(group)'")
                }
            }
        }
    }

    /// The offsets of all partitions of `topics`, waiting for elections where necessary.
    func allOffsets(
        _ query: OffsetQuery,
        in topics: [TopicDescription]
    ) async throws -> [TopicPartition: Int64] {
        var found = await partitions.availableOffsets(of: query, in: topics.map(\.metadata))
        for topic in topics where topic.partitions.contains(where: { found[$0] == nil }) {
            let retried = try await retrying {
                try await partitions.offsets(of: query, in: topic.name)
            }
            for (index, offset) in retried { found[TopicPartition(topic.name, index)] = offset }
        }
        return found
    }
}
