/// A consumer's records; see ``Consumer/records``.
public struct ConsumerRecords: AsyncSequence, Sendable {
    /// A record.
    public typealias Element = ConsumerRecord

    let context: ConsumerContext

    /// Starts an iteration, which ends any other one over the same consumer.
    ///
    /// - Returns: An iterator that begins at the first unprocessed record.
    public func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(cursor: RecordCursor(context))
    }

    /// Iterates over a consumer's records.
    public struct AsyncIterator: AsyncIteratorProtocol {
        let cursor: RecordCursor

        /// Marks the previous record as processed, and waits for the next one.
        ///
        /// - Parameter actor: The caller's isolation.
        /// - Returns: The record, or nil once the consumer has stopped or reached its end offsets.
        /// - Throws: `CancellationError`, or the error that ended the consumer.
        public mutating func next(
            isolation actor: isolated (any Actor)? = #isolation
        ) async throws -> ConsumerRecord? {
            repeat {
                if let range = try cursor.take(atMost: 1) {
                    return cursor.fetch?.records[range.lowerBound]
                }
            } while try await cursor.refill(forBatchesOf: 1)
            return nil
        }
    }
}

/// A consumer's records in batches; see ``Consumer/batches(maxRecords:)``.
public struct ConsumerBatches: AsyncSequence, Sendable {
    /// A batch.
    public typealias Element = ConsumerBatch

    let context: ConsumerContext
    let maxRecords: Int

    /// Starts an iteration, which ends any other one over the same consumer.
    ///
    /// - Returns: An iterator that begins at the first unprocessed record.
    public func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(cursor: RecordCursor(context), maxRecords: maxRecords)
    }

    /// Iterates over a consumer's batches.
    public struct AsyncIterator: AsyncIteratorProtocol {
        let cursor: RecordCursor
        let maxRecords: Int

        /// Marks the previous batch as processed, and waits for the next one.
        ///
        /// - Parameter actor: The caller's isolation.
        /// - Returns: The batch, or nil once the consumer has stopped or reached its end offsets.
        /// - Throws: `CancellationError`, or the error that ended the consumer.
        public mutating func next(
            isolation actor: isolated (any Actor)? = #isolation
        ) async throws -> ConsumerBatch? {
            repeat {
                if let range = try cursor.take(atMost: maxRecords), let fetch = cursor.fetch {
                    return ConsumerBatch(
                        fetch: fetch,
                        range: range,
                        groupMetadata: cursor.groupMetadata
                    )
                }
            } while try await cursor.refill(forBatchesOf: maxRecords)
            return nil
        }
    }
}

@available(*, unavailable)
extension ConsumerRecords.AsyncIterator: Sendable {}

@available(*, unavailable)
extension ConsumerBatches.AsyncIterator: Sendable {}
