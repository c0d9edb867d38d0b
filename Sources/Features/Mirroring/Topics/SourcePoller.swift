internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel

/// Polls the high watermarks of all source partitions with one request per leader, so that idle ones need no fetches.
struct SourcePoller: Sendable {
    let source: any KafkaCluster
    let trackers: PartitionTrackers
    let monitor: MirrorMonitor

    func run() async {
        let subject = MirrorMonitor.Subject(.task, "polling the source")
        var topics: [MetadataResponse.Topic] = []
        var describedAt: ContinuousClock.Instant?
        var backoff = RetryPacer()
        while !Task.isCancelled {
            let tracked = trackers.all
            do {
                if describedAt.map({ ContinuousClock.now - $0 > .seconds(1) }) ?? true,
                    !tracked.isEmpty
                {
                    topics = try await source.metadata(
                        of: Array(Set(tracked.map(\.partition.topic)))
                    ).topics
                    describedAt = .now
                }
                if await poll(topics) < tracked.count { describedAt = nil }
                monitor.resolve(subject)
                backoff.reset()
            } catch {
                monitor.report(error, of: subject)
                await backoff.wait()
            }
            await pause(.milliseconds(max(100, tracked.count / 10)))
        }
    }

    /// Returns the number of tracked partitions that responded.
    private func poll(_ topics: [MetadataResponse.Topic]) async -> Int {
        let ends = await source.partitions.availableOffsets(of: .end, in: topics)
        var count = 0
        for topic in topics {
            for described in topic.partitions {
                let partition = TopicPartition(topic.name?.text ?? "", described.index)
                guard let tracker = trackers[partition], tracker.sourceID == topic.topicID,
                    let end = ends[partition], end.isPosition
                else { continue }
                tracker.observe(
                    .init(leader: described.leaderID, epoch: described.leaderEpoch, end: end)
                )
                monitor.observe(sourceEnd: end, of: tracker.subject, partition: partition.index)
                count += 1
            }
        }
        return count
    }
}
