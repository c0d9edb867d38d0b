internal import MartletClientCore
internal import MartletKafkaWire

/// Checks from outside a partition's copier that the source still has the history that was copied.
struct SourceCheck: Sendable {
    let source: any KafkaCluster
    let target: any KafkaCluster

    /// Throws `MirrorError` if the source is not the topic `original`, or its log is shorter or different.
    func run(
        _ partition: TopicPartition,
        of original: TopicDescription,
        _ position: CopyPosition
    ) async throws {
        let last =
            position.map != nil
            ? position.lastRecord
            : try await ImportedLog(target: target, partition: partition).lastRecord(
                before: position.copied
            )
        var topic: MetadataResponse.Topic? = original.metadata
        try await retrying {
            // Only a retry needs to look up the leader.
            let current =
                if let known = topic.take() { known } else {
                    try await source.topics.describeWhenLed(original.name)
                }
            guard current.topicID == original.metadata.topicID,
                let described = current.partitions.first(where: { $0.index == partition.index })
            else { throw MirrorError.topicReplaced }
            try described.errorCode.require("the source")
            let log = SourcePartition(
                client: source,
                partition: partition,
                topicID: current.topicID,
                leader: described.leaderID,
                epoch: described.leaderEpoch
            )
            guard try await log.highWatermark() >= position.copied else {
                throw MirrorError.truncated(at: position.copied)
            }
            if let last {
                try await log.verify(
                    last,
                    before: position.copied,
                    isCompacted: original.isCompacted
                )
            }
        }
    }
}
