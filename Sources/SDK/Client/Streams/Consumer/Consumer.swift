public import Tracing

/// Reads records from topics, alone or as a member of a consumer group.
///
/// ``StreamsClient/withConsumer(_:_:)`` provides one. It fetches ahead, sends heartbeats and follows
/// failovers in the background. One task at a time may iterate over its records; the other methods
/// may be called from any task.
public final class Consumer: Sendable {
    /// A place in a partition.
    public enum Position: Sendable, Equatable {
        /// The oldest record.
        case earliest

        /// After the newest record.
        case latest

        /// The record with this offset, or the next one that exists.
        case offset(Int64)

        /// The first record at or after this time in milliseconds since 1970, or else the end.
        case timestamp(Int64)
    }

    /// Whether the current task runs a rebalance handler, for which no record is the current one.
    @TaskLocal static var isInRebalanceHandler = false

    let context: ConsumerContext
    let coordinator: GroupCoordinator?

    init(_ configuration: ConsumerConfiguration, client: StreamsClient) {
        let context = ConsumerContext(configuration, client: client)
        self.context = context
        coordinator = configuration.groupID.map { GroupCoordinator(groupID: $0, context) }
    }

    /// The records, one at a time.
    ///
    /// A record counts as processed when the next one is requested. After a loop ends early, the
    /// next loop starts with the record that was not processed, unless ``commit()`` was called.
    /// To work concurrently, use ``batches(maxRecords:)`` and finish each batch inside the loop.
    public var records: ConsumerRecords { ConsumerRecords(context: context) }

    /// Returns the records in batches, which are never empty and never wait to fill up.
    ///
    /// - Parameter maxRecords: The most records in a batch; values below 1 mean 1.
    /// - Returns: The batches. One counts as processed when the next one is requested.
    public func batches(maxRecords: Int = 500) -> ConsumerBatches {
        ConsumerBatches(context: context, maxRecords: max(1, maxRecords))
    }

    /// The partitions that the consumer has now.
    public var assignment: Set<TopicPartition> { context.state.read { $0.partitions.assigned } }

    /// The offset after the last returned record of each partition whose position is known.
    public var positions: [TopicPartition: Int64] {
        context.state.update { state in
            state.recordProgress()
            return state.partitions.states.compactMapValues { $0.progress?.returned }
        }
    }

    /// How many offsets of each partition are not processed yet, as of its last fetch.
    public var lag: [TopicPartition: Int64] { context.state.update { $0.lags() } }

    /// Commits every record that has been returned so far, including the current one.
    ///
    /// Once a new loop has started, the records that an earlier one left unprocessed count only when
    /// they are returned again. In the rebalance handler, it commits only processed records.
    ///
    /// - Throws: ``MartletError`` with the code `notAssigned` if some of the records belong to
    ///   partitions that the consumer no longer has; they will be delivered again.
    public func commit() async throws {
        let offsets = try groupOffsets()
        let isInHandler = Self.isInRebalanceHandler
        context.state.update { state in
            state.recordProgress()
            guard !isInHandler else { return state.partitions.takeBackUnprocessed() }
            state.partitions.markReturnedAsProcessed()
        }
        try await context.telemetry.measure("commit") {
            try await offsets.commit { $0.processedOffsets() }
            try context.state.update { state in
                guard state.hasLostRecords else { return }
                state.hasLostRecords = false
                throw MartletError.rebalanced()
            }
        }
    }

    /// Commits particular offsets, for example of records that other tasks have finished.
    ///
    /// - Parameter offsets: For each partition, the offset of the next record to process.
    /// - Throws: ``MartletError`` with the code `notAssigned` if the consumer does not have one of
    ///   the partitions, in which case nothing is committed.
    public func commit(_ offsets: [TopicPartition: Int64]) async throws {
        let group = try groupOffsets()
        guard offsets.values.allSatisfy({ $0 >= 0 }) else {
            throw MartletError(.invalidArgument, "cannot commit a negative offset")
        }
        try await context.telemetry.measure("commit") {
            try await group.commit { state in
                try state.requireAssigned(offsets.keys)
                state.recordProgress()
                return offsets
            }
        }
    }

    private func groupOffsets() throws(MartletError) -> GroupOffsets {
        guard let coordinator else {
            throw MartletError(.invalidConfiguration, "a consumer without a group cannot commit")
        }
        guard !context.state.read({ $0.isClosed }) else { throw .consumerClosed }
        return GroupOffsets(coordinator, context)
    }

    /// Makes a partition continue at another position, and discards its prefetched records.
    ///
    /// - Parameters:
    ///   - partition: An assigned partition.
    ///   - position: Where its next record comes from.
    /// - Throws: ``MartletError`` with the code `notAssigned`, or `invalidArgument` for a negative
    ///   offset.
    public func seek(_ partition: TopicPartition, to position: Position) throws {
        let target: PartitionState.Position
        switch position {
        case .earliest: target = .unknown(.earliest)
        case .latest: target = .unknown(.latest)
        case .timestamp(let milliseconds): target = .unknown(.timestamp(milliseconds))
        case .offset(let offset):
            guard offset >= 0 else {
                throw MartletError(.invalidArgument, "cannot seek to the negative offset \(offset)")
            }
            target = .at(offset)
        }
        try context.state.update { state in
            try state.requireAssigned([partition])
            state.partitions.seek(partition, to: target)
        }
    }

    /// Stops returning records of these partitions, until they are resumed or revoked.
    ///
    /// - Parameter partitions: The partitions; those that are not assigned are ignored.
    public func pause(_ partitions: some Sequence<TopicPartition>) {
        let paused = Set(partitions)
        context.state.update { state in
            state.recordProgress()
            state.partitions.pause(paused)
        }
    }

    /// Continues paused partitions where they stopped.
    ///
    /// - Parameter partitions: The partitions; those that are not paused are ignored.
    public func resume(_ partitions: some Sequence<TopicPartition>) {
        let resumed = Set(partitions)
        context.state.update { $0.partitions.resume(resumed) }
    }

    /// Ends the record sequences at their next element, as a graceful shutdown does.
    public func stop() { context.state.update { $0.isStopping = true } }

    /// Runs `body` in a consumer span that continues the trace in a record's headers.
    ///
    /// - Parameters:
    ///   - record: The record to process.
    ///   - body: Processes it. Records that it produces belong to the same trace.
    /// - Returns: What `body` returns.
    /// - Throws: What `body` throws.
    public func withSpan<Value>(
        for record: ConsumerRecord,
        _ body: () async throws -> Value
    ) async throws -> Value {
        var attributes = [
            "messaging.system": "kafka",
            "messaging.operation.type": "process",
            "messaging.destination.name": record.topic,
            "messaging.destination.partition.id": "\(record.partition)",
            "messaging.kafka.offset": "\(record.offset)",
        ]
        attributes["messaging.consumer.group.name"] = context.configuration.groupID
        return try await context.telemetry.measure(
            "process",
            kind: .consumer,
            attributes: attributes,
            parent: traceContext(of: record),
            body
        )
    }

    /// Extracts the trace context that a record's producer put into its headers.
    ///
    /// - Parameter record: The record.
    /// - Returns: The current context, with what the client's tracer finds in the headers.
    public func traceContext(of record: ConsumerRecord) -> ServiceContext {
        var headers: [String: String] = [:]
        for header in record.headers {
            headers[header.name] = header.value.map { String(decoding: $0, as: UTF8.self) }
        }
        return context.telemetry.context(from: headers)
    }
}

extension MartletError.Code {
    /// The consumer does not have the partition, usually because its group has rebalanced.
    public static let notAssigned = Self("not_assigned")

    /// A partition has no valid offset, and the consumer's reset policy is to fail.
    public static let invalidOffset = Self("invalid_offset")
}

extension MartletError {
    static var consumerClosed: MartletError { MartletError(.closed, "the consumer has closed") }

    static func rebalanced(cause: (any Error)? = nil) -> MartletError {
        MartletError(
            .notAssigned,
            "cannot commit: the group has rebalanced, and the records will be delivered again",
            cause: cause
        )
    }
}
