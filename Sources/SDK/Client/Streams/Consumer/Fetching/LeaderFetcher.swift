internal import CoreMetrics
internal import Logging
internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel

/// Resolves the positions of the partitions that one broker leads, and fetches their records.
///
/// After a failure it forgets the partitions' leader, and `LeaderTracker` finds it again.
struct LeaderFetcher: Sendable {
    /// Far below the limit of a frame, whatever the buffer size.
    private static let responseBytesMax = 16 << 20

    private let node: Int32
    private let context: ConsumerContext
    private let connection: DedicatedConnection

    init(node: Int32, _ context: ConsumerContext) {
        self.node = node
        self.context = context
        connection = DedicatedConnection(context.core)
    }

    private var isolationLevel: Int8 { context.configuration.isolation == .readCommitted ? 1 : 0 }

    /// Runs until the task is cancelled or a request fails permanently.
    func run() async throws {
        do {
            while true { try await step() }
        } catch {
            await connection.close()
            throw error
        }
    }

    private func step() async throws {
        let node = node
        try await context.state.wait { $0.partitions.hasWork(for: node) }
        let (queries, fetches, ids, byteLimit) = context.state.read { state in
            let table = state.partitions
            let queries = table.queries { $0.leader == node && $0.lookup != .committed }
            return (queries, table.fetches(from: node), table.topicIDs, table.fetchBytes)
        }
        do {
            if !queries.isEmpty {
                try await resolve(queries)
            } else if !fetches.isEmpty {
                try await fetch(fetches, of: ids, byteLimit: byteLimit)
            }
        } catch {
            try context.requireTransient(error)
            guard let error = error as? KafkaClientError else { throw error }
            try forgetLeader(of: queries.map(\.partition) + fetches.map(\.partition), after: error)
        }
    }

    private func forgetLeader(
        of partitions: [TopicPartition],
        after failure: KafkaClientError
    ) throws {
        for partition in partitions {
            try context.outages.recordFailure(of: partition, failure, context)
        }
        context.logger.debug(
            "partition leader is unavailable",
            metadata: ["broker": "\(node)", "error": "\(failure)"]
        )
        context.state.update { state in
            for partition in partitions where state.partitions.states[partition]?.leader == node {
                state.partitions.setLeader(of: partition, to: nil)
            }
        }
    }

    /// Whether a partition's part of a response succeeded; throws if it failed permanently.
    private func isSuccess(
        _ code: KafkaErrorCode,
        for partition: TopicPartition,
        at offset: Int64? = nil
    ) throws -> Bool {
        guard code != KafkaErrorCode.none else {
            context.outages.recordSuccess(of: partition)
            return true
        }
        let subject = "partition \(partition.partition) of '\(partition.topic)'"
        let error = code.fetchError(of: offset.map { "offset \($0) of \(subject)" } ?? subject)
        guard code.isRetriable else { throw error }
        // `LeaderTracker` decides how long to wait for a topic that is missing.
        if code == .unknownTopicOrPartition || code == .unknownTopicID {
            context.outages.recordSuccess(of: partition)
        }
        try forgetLeader(of: [partition], after: error)
        return false
    }

    private func resolve(_ queries: [PositionQuery]) async throws {
        let topics = queries.topicEntries(\.partition.topic) { name, queries in
            ListOffsetsRequest.Topic(
                name: ByteSlice(name),
                partitions: queries.map {
                    .init(index: $0.partition.partition, timestamp: $0.lookup.timestamp)
                }
            )
        }
        let request = ListOffsetsRequest(
            replicaID: -1,
            isolationLevel: isolationLevel,
            topics: topics,
            timeoutMs: context.core.timeoutMilliseconds
        )
        let response: ListOffsetsResponse = try await connection.call(request, at: node)
        var unanswered = Dictionary(uniqueKeysWithValues: queries.map { ($0.partition, $0) })
        for topic in response.topics {
            for answer in topic.partitions {
                let partition = TopicPartition(topic: topic.name.text, partition: answer.index)
                guard let query = unanswered.removeValue(forKey: partition),
                    try isSuccess(answer.errorCode, for: partition)
                else { continue }
                let skipped = try context.state.update {
                    try $0.partitions.resolve(query, to: answer.offset)
                    return $0.partitions.takeSkipped(of: partition)
                }
                if let skipped { context.configuration.onSkip?(partition, skipped) }
            }
        }
        if let missing = unanswered.keys.first {
            throw KafkaClientError.invalidResponse("ListOffsets lacks \(missing)")
        }
    }

    /// Names topics by ID where the broker can, so that no position continues in a recreated topic.
    private func fetch(
        _ fetches: [PartitionOffset],
        of ids: [String: KafkaUUID],
        byteLimit: Int
    ) async throws {
        let configuration = context.configuration
        let partitionBytes = Int32(clamping: configuration.maxPartitionFetchBytes)
        // A broker fills the response in the order of the request, which would starve the last ones.
        let topics = fetches.shuffled().topicEntries(\.partition.topic) { name, fetches in
            FetchRequest.Topic(
                name: ByteSlice(name),
                topicID: ids[name] ?? .zero,
                partitions: fetches.map {
                    FetchRequest.Partition(
                        index: $0.partition.partition,
                        fetchOffset: $0.offset,
                        partitionMaxBytes: partitionBytes
                    )
                }
            )
        }
        let request = FetchRequest(
            maxWaitMs: Int32(clamping: configuration.maxFetchWait.wholeMilliseconds),
            minBytes: 1,
            maxBytes: Int32(max(1, min(byteLimit, Self.responseBytesMax))),
            isolationLevel: isolationLevel,
            topics: topics
        )
        let response: FetchResponse = try await connection.call(
            request,
            at: node,
            heldFor: configuration.maxFetchWait,
            versionMax: request.versionLimit
        )
        try response.errorCode.check(about: "records of '\(fetches[0].partition.topic)'")
        let names = Dictionary(topics.map { ($0.topicID, $0.name.text) }) { first, _ in first }
        try receive(response, to: fetches, named: names)
    }

    private func receive(
        _ response: FetchResponse,
        to fetches: [PartitionOffset],
        named names: [KafkaUUID: String]
    ) throws {
        let starts = Dictionary(uniqueKeysWithValues: fetches.map { ($0.partition, $0) })
        var completed: [(fetch: CompletedFetch, endOffset: Int64)] = []
        for topic in response.topics {
            let name = topic.name.isEmpty ? names[topic.topicID] ?? "" : topic.name.text
            for answer in topic.partitions {
                guard let start = starts[TopicPartition(topic: name, partition: answer.index)]
                else { continue }
                guard answer.errorCode != .offsetOutOfRange else {
                    try reset(after: start)
                    continue
                }
                guard try isSuccess(answer.errorCode, for: start.partition, at: start.offset) else {
                    continue
                }
                let fetched = try FetchedBatches(answer, from: start.offset)
                let fetch = CompletedFetch(
                    start: start,
                    nextOffset: fetched.nextOffset,
                    batches: fetched.batches[...],
                    byteCount: answer.records?.count ?? 0
                )
                let end = isolationLevel == 1 ? answer.lastStableOffset : answer.highWatermark
                completed.append((fetch, end))
            }
        }
        context.metrics.fetchedBytes.increment(by: completed.reduce(0) { $0 + $1.fetch.byteCount })
        context.state.update { state in
            for (fetch, end) in completed { state.partitions.append(fetch, endOffset: end) }
        }
    }

    private func reset(after fetch: PartitionOffset) throws {
        context.logger.warning(
            "consumer offset is out of range",
            metadata: ["partition": "\(fetch.partition)", "offset": "\(fetch.offset)"]
        )
        try context.state.update { state in
            state.recordProgress()
            try state.partitions.reset(after: fetch)
            // The topic may have been recreated, which only the metadata tells.
            state.partitions.setLeader(of: fetch.partition, to: nil)
        }
    }
}

extension PartitionState.Lookup {
    /// The timestamp of a ListOffsets request.
    fileprivate var timestamp: Int64 {
        switch self {
        case .earliest, .nearest: -2
        case .latest, .notAfterEnd, .committed: -1
        case .timestamp(let milliseconds): max(0, milliseconds)
        }
    }
}
