public import MartletClientCore
internal import MartletEtcdWire
internal import MartletHost
public import MartletModel

// The plans of operations that discard the progress of consumers, or expired records.
extension LossPlan {
    public init(deletingGroup name: String, offsets: [CommittedOffset]) {
        self.init(
            "delete group \(name)",
            effects: [
                "the group loses its offsets in \(Self.partitions(of: offsets.map(\.topic))), "
                    + "and any in topics that are in the trash",
                "a consumer that joins it later starts where its auto.offset.reset says",
            ]
        )
    }

    /// With a `topic`, only the progress in that topic is deleted.
    public init(deletingQueue name: String, _ queue: DescribedShareGroup, topic: String? = nil) {
        let partitions = queue.partitions.filter { topic == nil || $0.topic == topic }
        let topics: [String] = partitions.map(\.topic)
        self.init(
            "delete " + (topic.map { "the progress in \($0) of " } ?? "") + "queue \(name)",
            effects: [
                "the queue loses its progress in \(Self.partitions(of: topics)); the records stay"
            ]
        )
        let lags: [Int64] = partitions.compactMap(\.lag)
        guard queue.lag == nil || lags.contains(where: { $0 > 0 }) else { return }
        let count: String = queue.lag == nil ? "its" : "\(lags.saturatingSum)"
        effects.append(
            "it abandons \(count) unfinished records, including any dead letters that wait to be written"
        )
    }

    /// Ends one topic's pause, or all pauses; throws if the cluster's pause would still cover the topic.
    public init(resumingDeletion status: DescribeDeletionResponse, topic: String?) throws {
        guard topic == nil || status.reason.isEmpty else {
            throw ClientError(
                .failedPrecondition,
                "martlet: deletion is paused in the whole cluster; resume it without naming a topic"
            )
        }
        let paused = status.topics.map(\.name).filter { topic == nil || $0 == topic }
        self.init(
            "resume automatic deletion in " + (topic.map { "topic \($0)" } ?? "the whole cluster")
        )
        if topic == nil, !status.reason.isEmpty {
            effects.append("expired records, tiered objects, backups and trash are deleted")
        }
        if !paused.isEmpty {
            effects.append("retention and compaction delete records of \(Self.excerpt(of: paused))")
        }
    }

    /// `topics` has one entry for each partition.
    private static func partitions(of topics: [String]) -> String {
        Count.of(topics.count, "partition") + (topics.isEmpty ? "" : " of \(excerpt(of: topics))")
    }
}
