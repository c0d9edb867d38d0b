internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel

/// Deletes the records of copies that are both past their retention and gone from the source.
///
/// A copy applies no retention itself, because the source's segments may keep a record much longer.
struct RetentionFollower: Sendable {
    let source: any KafkaCluster
    let target: any KafkaCluster

    /// Trims every copy once, and then throws the first error.
    func trim(_ trackers: PartitionTrackers) async throws {
        let tracked = trackers.all.filter {
            $0.state.position != nil && $0.state.original.isTrimmed
        }
        let names = Array(Set(tracked.map(\.partition.topic)))
        guard !names.isEmpty else { return }
        let sourceStarts = await source.partitions.availableOffsets(
            of: .start,
            in: try await source.metadata(of: names).topics
        )
        let starts = await target.partitions.availableOffsets(
            of: .start,
            in: try await target.metadata(of: names).topics
        )
        let failures = try await tracked.concurrentMap(limit: MirrorLimits.concurrentCallsMax) {
            tracker -> String? in
            guard let sourceStart = sourceStarts[tracker.partition],
                let start = starts[tracker.partition]
            else { return nil }
            do {
                try await trim(tracker, from: start, sourceStart: sourceStart)
                return nil
            } catch {
                // `RetentionClaims` has then left retention to the target.
                if error.kafkaCode == .topicAuthorizationFailed { return nil }
                return "topic '\(tracker.partition.topic)' keeps expired records: \(explain(error))"
            }
        }
        if let failure = failures.compactMap(\.self).min() { throw MirrorError.blocked(failure) }
    }

    private func trim(
        _ tracker: PartitionTracker,
        from start: Int64,
        sourceStart: Int64
    ) async throws {
        let (state, partition) = (tracker.state, tracker.partition)
        guard let position = state.position, sourceStart <= position.copied else { return }
        var end = position.translate(sourceStart)
        guard end > start else { return }
        // With a size limit, only the source can tell which records exceed it.
        if state.original["retention.bytes"]?.hasPrefix("-") != false {
            guard let time = state.original.expiryTime else { return }
            let kept = try await target.partitions.offsets(
                of: .time(time),
                in: partition.topic,
                partitions: [partition.index]
            )
            end = min(end, kept[partition.index] ?? 0)
            guard end > start else { return }
        }
        try await SourceCheck(source: source, target: target).run(
            partition,
            of: state.original,
            position
        )
        let copy = try await target.topics.describeWhenLed(partition.topic)
        guard copy.topicID == tracker.targetID, !tracker.state.isStopped,
            try await isMirrored(partition, position),
            let leader = copy.partitions.first(where: { $0.index == partition.index })?.leaderID
        else { return }
        let topic = DeleteRecordsRequest.Topic(
            name: ByteSlice(partition.topic),
            partitions: [.init(index: partition.index, offset: end)]
        )
        let response: DeleteRecordsResponse = try await target.call(
            DeleteRecordsRequest(topics: [topic], timeoutMs: target.timeoutMilliseconds),
            at: leader
        )
        for answer in response.topics.flatMap(\.partitions) {
            try answer.errorCode.require("DeleteRecords on the target")
        }
    }

    /// A promotion does not fence DeleteRecords, so it is looked for just before.
    private func isMirrored(
        _ partition: TopicPartition,
        _ position: CopyPosition
    ) async throws -> Bool {
        guard position.map != nil else {
            return try await target.settings.ofTopic(partition.topic).contains {
                $0.name == PartitionImporter.sourceSetting && $0.value?.isEmpty == false
            }
        }
        let stored = try await target.groupOffsets(PartitionCheckpoint.group, in: partition)[
            partition
        ]
        return try stored.map(PartitionCheckpoint.decode)?.isPromoted == false
    }
}
