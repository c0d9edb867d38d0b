internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel
internal import MartletResilience

/// Looks up the names and leaders of a share consumer's partitions whenever one is missing.
struct ShareLeaderTracker {
    /// A refresh that is needed sooner than this after the last one backs off further.
    private static let calmPeriod = Duration.seconds(1)

    private let context: ShareContext

    init(_ context: ShareContext) { self.context = context }

    /// Runs until the task is cancelled, or a topic is missing or denied.
    func run(onNewLeader: (Int32) -> Void) async throws {
        let configuration = context.configuration
        var outage = RetrySchedule("metadata", limit: configuration.unavailabilityTimeout, context)
        // A broker may not have applied a topic's creation yet.
        let patience = context.client.configuration.timeouts.request
        var absence = RetrySchedule(
            "metadata",
            limit: configuration.waitsForTopics ? nil : patience,
            context
        )
        var known: Set<Int32> = []
        var hastyRounds = 0
        while true {
            do {
                let topics = try await context.client.core.metadata(
                    of: configuration.topics.sorted()
                )
                .topics
                for node in apply(topics) where known.insert(node).inserted { onNewLeader(node) }
                for topic in topics {
                    try topic.errorCode.check(about: "topic '\(topic.name?.text ?? "")'")
                }
            } catch {
                if error.code == .unknownTopicOrPartition {
                    try await absence.pause(after: error)
                } else {
                    try context.requireTransient(error)
                    try await outage.pause(after: error)
                }
                continue
            }
            outage.reset()
            absence.reset()
            let start = context.clock.now
            try await context.state.wait { $0.needsLeaders }
            // Metadata keeps naming a failed leader until its partitions have elected another.
            hastyRounds = context.clock.now - start < Self.calmPeriod ? hastyRounds + 1 : 0
            guard hastyRounds > 1 else { continue }
            await context.switchBroker(afterFailures: hastyRounds)
            try await context.clock.sleep(
                until: start + context.delay(beforeRetry: hastyRounds - 1)
            )
        }
    }

    /// Returns the brokers that lead an assigned partition.
    private func apply(_ topics: [MetadataResponse.Topic]) -> Set<Int32> {
        var leaders: [SharePartition: Int32] = [:]
        var names: [KafkaUUID: String] = [:]
        for topic in topics {
            names[topic.topicID] = topic.name?.text
            for partition in topic.partitions where partition.leaderID >= 0 {
                leaders[SharePartition(topicID: topic.topicID, index: partition.index)] =
                    partition.leaderID
            }
        }
        return context.state.update { state in
            state.setLeaders(leaders, topicNames: names)
            return Set(state.assignment.compactMap { leaders[$0] })
        }
    }
}
