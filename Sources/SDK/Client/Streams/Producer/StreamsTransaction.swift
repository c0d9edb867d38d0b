package import MartletClientCore
package import MartletModel
internal import Synchronization

/// An open transaction, whose records and offsets become visible together or not at all.
///
/// It may be used from many tasks, until the body of ``TransactionalProducer/withTransaction(_:)``
/// returns. Once a record or an offset commit has failed, the transaction can only abort.
public struct StreamsTransaction: Sendable {
    let number: Int
    let engine: ProducerEngine
    let coordinator: TransactionCoordinatorClient
    let identity: ProducerIdentity
    let isVersion2: Bool

    /// Writes a record, and waits until it is stored; consumers see it only after the commit.
    ///
    /// - Parameter record: The record to write.
    /// - Returns: Where the record was written.
    /// - Throws: ``MartletError`` if the record or the transaction has failed.
    @discardableResult
    public func send(_ record: ProducerRecord) async throws -> RecordMetadata {
        try await engine.send(record, transaction: number)
    }

    /// Adds a record to a batch without waiting for the broker; the commit waits for it.
    ///
    /// - Parameter record: The record to write.
    /// - Returns: The record's pending result.
    /// - Throws: ``MartletError`` if the record was not accepted, or the transaction has failed.
    @discardableResult
    public func enqueue(_ record: ProducerRecord) async throws -> Delivery {
        let options = AppendOptions(codec: engine.codec, transaction: number)
        return try await engine.failing(number) {
            try await engine.append(engine.prepare(record), to: record.topic, options)
        }
    }

    /// Like `enqueue(_:)`, for a record in the transport's form that has a codec of its own.
    package func enqueue(
        _ record: ProducedRecord,
        to topic: String,
        codec: CompressionCodec
    ) async throws -> Delivery {
        let options = AppendOptions(codec: codec, transaction: number)
        return try await engine.failing(number) {
            try await engine.append(record, to: topic, options)
        }
    }

    /// Sends the records that were accepted so far, and waits until they are stored.
    ///
    /// - Throws: ``MartletError`` if a record or the transaction has failed.
    public func flush() async throws {
        try await engine.flush()
        try engine.state.withLock { try $0.checkTransaction(number) }
    }

    /// Makes a consumer group's offsets part of the transaction.
    ///
    /// - Parameters:
    ///   - offsets: For each partition, the offset of the next record to read.
    ///   - group: The group, and the member that read the records.
    /// - Throws: ``MartletError``, with the code `transactionAborted` if the group has rebalanced since.
    public func commitOffsets(
        _ offsets: [TopicPartition: GroupOffset],
        for group: GroupMetadata
    ) async throws {
        guard !offsets.isEmpty else { return }
        try engine.state.withLock { state in
            try state.checkTransaction(number)
            state.transaction?.isUsed = true
            state.additionsInFlight += 1
        }
        do {
            try MartletError.validate(name: group.groupID, of: "group")
            for topicPartition in offsets.keys {
                try MartletError.validate(name: topicPartition.topic, of: "topic")
            }
            try await coordinator.commit(offsets, for: group, as: identity, isVersion2: isVersion2)
            {
                engine.isOpen(transaction: number)
            }
            engine.update { $0.endAddition(to: number, error: nil) }
        } catch {
            let known = (error as? MartletError)?.endingTransaction
            let failure =
                known ?? MartletError(.transactionAborted, "an offset commit was cancelled")
            engine.update { $0.endAddition(to: number, error: failure) }
            throw known ?? error
        }
    }
}
