internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel
internal import MartletResilience

/// Keeps the partitions' leaders and the topics' partition counts up to date.
struct LeaderTracker: Sendable {
    /// A refresh that is needed sooner than this after the last one backs off further.
    private static let calmPeriod = Duration.seconds(1)

    private let context: ConsumerContext

    init(_ context: ConsumerContext) { self.context = context }

    /// Runs this and a `LeaderFetcher` for each leader, until one fails or the task is cancelled.
    func run() async throws {
        let (leaders, found) = AsyncStream.makeStream(of: Int32.self)
        try await withThrowingDiscardingTaskGroup { tasks in
            tasks.addTask {
                defer { found.finish() }
                try await track { found.yield($0) }
            }
            for await node in leaders {
                tasks.addTask { try await LeaderFetcher(node: node, context).run() }
            }
        }
    }

    private func track(onNewLeader: (Int32) -> Void) async throws {
        let configuration = context.configuration
        var outage = RetrySchedule("metadata", limit: configuration.unavailabilityTimeout, context)
        // A broker may not have applied a topic's creation yet.
        let patience = configuration.waitsForTopics ? nil : context.requestTimeout
        var absence = RetrySchedule("metadata", limit: patience, context)
        var known: Set<Int32> = []
        var hastyRounds = 0
        while true {
            do {
                defer {
                    let states = context.state.read { $0.partitions.states }
                    for node in states.values.compactMap(\.leader) where known.insert(node).inserted
                    {
                        onNewLeader(node)
                    }
                }
                try await refresh()
            } catch {
                if (error as? KafkaClientError)?.code == .unknownTopicOrPartition {
                    outage.reset()
                    try await absence.pause(after: error)
                } else {
                    try context.requireTransient(error)
                    absence.reset()
                    try await outage.pause(after: error)
                }
                continue
            }
            outage.reset()
            absence.reset()
            let start = context.clock.now
            try await context.wait(atMost: configuration.metadataRefreshInterval) {
                $0.partitions.needsLeaders
            }
            // Metadata keeps naming a failed leader until its partitions have elected another.
            hastyRounds = context.clock.now - start < Self.calmPeriod ? hastyRounds + 1 : 0
            guard hastyRounds > 1 else { continue }
            await context.switchBroker(afterFailures: hastyRounds)
            try await context.clock.sleep(
                until: start + context.delay(beforeRetry: hastyRounds - 1)
            )
        }
    }

    /// Applies the current metadata, and then throws if a topic or a leader is missing from it.
    private func refresh() async throws {
        let subscribed = context.configuration.topics
        let (assigned, watched) = context.state.read {
            ($0.partitions.assigned, $0.membership.partitionCounts.keys.sorted())
        }
        let names = subscribed.union(watched).union(assigned.map(\.topic))
        let response = try await context.core.metadata(of: names.sorted())
        var leaders: [TopicPartition: Int32] = [:]
        for topic in response.topics {
            let name = topic.name?.text ?? ""
            for partition in topic.partitions {
                leaders[TopicPartition(topic: name, partition: partition.index)] =
                    partition.leaderID
            }
        }
        try context.state.update { state in
            for topic in response.topics
            where !topic.partitions.isEmpty || topic.errorCode == .unknownTopicOrPartition {
                try state.partitions.observe(
                    topic.name?.text ?? "",
                    id: topic.topicID,
                    partitionCount: topic.partitions.count
                )
            }
            if case .topics = context.configuration.subscription {
                try state.partitions.assign(leaders.keys)
                if response.topics.allSatisfy({ !$0.partitions.isEmpty }) {
                    state.isAssigned = true
                }
            }
            for (partition, node) in leaders where node >= 0 {
                state.partitions.setLeader(of: partition, to: node)
            }
            for topic in response.topics {
                // Only the group's leader has counts, and its JoinGroup starts a rebalance.
                let count = state.membership.partitionCounts[topic.name?.text ?? ""] ?? .max
                if topic.partitions.count > count { state.membership.needsJoin = true }
            }
        }
        for topic in response.topics {
            guard let name = topic.name?.text, subscribed.contains(name) else { continue }
            try topic.errorCode.check(about: "topic '\(name)'")
        }
        for partition in assigned where leaders[partition] ?? -1 < 0 {
            let code: KafkaErrorCode =
                leaders[partition] == nil ? .unknownTopicOrPartition : .leaderNotAvailable
            try code.check(about: "partition \(partition.partition) of '\(partition.topic)'")
        }
    }
}
