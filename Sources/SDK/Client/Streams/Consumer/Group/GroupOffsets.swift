internal import CoreMetrics
internal import Logging
internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel
internal import MartletResilience

/// Loads and commits the offsets of a consumer's group.
struct GroupOffsets: Sendable {
    typealias Selection = (inout ConsumerState) throws -> [TopicPartition: Int64]

    private let coordinator: GroupCoordinator
    private let context: ConsumerContext

    init(_ coordinator: GroupCoordinator, _ context: ConsumerContext) {
        self.coordinator = coordinator
        self.context = context
    }

    private var subject: String { "offsets of group '\(coordinator.groupID)'" }

    /// Starts newly assigned partitions at their committed offsets, until the task is cancelled.
    func loadPositions() async throws {
        var retries = RetrySchedule("offset fetch", context)
        while true {
            // The rebalance handler may still seek, which makes the reset policy irrelevant.
            try await context.state.wait { state in
                !state.isSuspended
                    && state.partitions.states.values.contains { $0.lookup == .committed }
            }
            do {
                try await coordinator.withTurn { try await load() }
                retries.reset()
            } catch {
                try context.requireTransient(error)
                try await retries.pause(after: error)
            }
        }
    }

    private func load() async throws {
        let queries = context.state.read { state in
            state.partitions.queries { !state.isSuspended && $0.lookup == .committed }
        }
        guard !queries.isEmpty else { return }
        let request = OffsetFetchRequest(
            groupID: ByteSlice(coordinator.groupID),
            topics: queries.topicEntries(\.partition.topic) { name, queries in
                OffsetFetchRequest.Topic(
                    name: ByteSlice(name),
                    partitions: queries.map(\.partition.partition)
                )
            },
            // The previous owner's transaction may yet commit later offsets (KIP-447).
            requireStable: true
        )
        let response: OffsetFetchResponse = try await coordinator.call(request)
        try response.errorCode.check(about: subject)
        var answers: [TopicPartition: OffsetFetchResponse.Partition] = [:]
        for topic in response.topics {
            for answer in topic.partitions {
                answers[TopicPartition(topic: topic.name.text, partition: answer.index)] = answer
            }
        }
        var failure = KafkaErrorCode.none
        for query in queries {
            guard let answer = answers[query.partition] else {
                throw KafkaClientError.invalidResponse("OffsetFetch lacks \(query.partition)")
            }
            // Whether the topic exists is for the metadata to say.
            guard answer.errorCode == .none || answer.errorCode == .unknownTopicOrPartition else {
                failure = answer.errorCode
                continue
            }
            try context.state.update {
                try $0.partitions.resolve(query, to: answer.committedOffset)
            }
        }
        try failure.check(about: subject)
    }

    /// Commits processed records at an interval, until the task is cancelled.
    func commitPeriodically(every interval: Duration) async throws {
        while true {
            try await context.clock.sleep(for: interval)
            try await commitProcessed()
        }
    }

    /// Commits what was processed; only a permanent failure, such as a missing permission, is thrown.
    func commitProcessed() async throws {
        do {
            try await commit { $0.processedOffsets() }
        } catch {
            guard let failure = error as? MartletError, failure.isTransientCommitFailure else {
                throw error
            }
            context.logger.warning(
                "offset commit failed; records may be delivered again",
                metadata: ["error": "\(failure)"]
            )
        }
    }

    /// Commits the selected offsets, and retries for the request timeout.
    ///
    /// They are selected anew for each attempt, because the assignment may have changed.
    func commit(_ select: Selection) async throws {
        var retries = RetrySchedule("offset commit", limit: context.requestTimeout, context)
        do {
            while true {
                do {
                    return try await coordinator.withTurn { try await commitOnce(select) }
                } catch {
                    try requireRepeatable(error)
                    try await retries.pause(after: error)
                }
            }
        } catch {
            if !(error is CancellationError) { context.metrics.commitFailures.increment() }
            guard let cause = (error as? MartletError)?.kafkaError,
                cause.requiresJoin, context.configuration.isGroupMember
            else { throw error }
            throw MartletError.rebalanced(cause: cause)
        }
    }

    private func requireRepeatable(_ error: any Error) throws {
        guard (error as? KafkaClientError)?.code != .rebalanceInProgress else { return }
        try context.requireTransient(error)
    }

    /// Makes one attempt, for which the caller has the coordinator's turn.
    func commitOnce(_ select: Selection) async throws {
        let (offsets, membership) = try context.state.update { (try select(&$0), $0.membership) }
        guard !offsets.isEmpty else { return }
        let request = OffsetCommitRequest(
            groupID: ByteSlice(coordinator.groupID),
            generationIDOrMemberEpoch: membership.generation ?? -1,
            memberID: ByteSlice(membership.memberID),
            groupInstanceID: context.configuration.instanceID.map { ByteSlice($0) },
            topics: offsets.groupedByTopic.map { name, offsets in
                OffsetCommitRequest.Topic(
                    name: ByteSlice(name),
                    partitions: offsets.map { .init(index: $0.index, committedOffset: $0.value) }
                )
            }
        )
        let response: OffsetCommitResponse = try await coordinator.call(request)
        for partition in response.topics.flatMap(\.partitions) {
            try partition.errorCode.check(about: subject)
        }
        context.state.update { $0.partitions.markCommitted(offsets) }
    }
}

extension MartletError {
    /// Whether a later commit may succeed; a deleted topic is reported by `LeaderTracker`.
    var isTransientCommitFailure: Bool { isRetryable || code == .notAssigned || code == .notFound }
}

extension ConsumerState {
    /// The processed offsets that are not committed yet.
    mutating func processedOffsets() -> [TopicPartition: Int64] {
        recordProgress()
        return partitions.uncommitted
    }
}
