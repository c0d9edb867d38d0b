internal import CoreMetrics

extension StreamsClient {
    /// Consumes, transforms and produces records exactly once, until it is cancelled or shut down.
    ///
    /// Each batch gets a transaction, which commits the batch's offsets together with the records
    /// that `body` produces. After a transient failure or a rebalance, the transaction is aborted and
    /// the records are delivered again, so `body` should have no other effects.
    ///
    /// - Parameters:
    ///   - configuration: The input, which needs a group. Its commit policy and isolation are ignored.
    ///   - transactionalID: Identifies this instance. A later one with the same ID fences it.
    ///   - producer: How the output is produced.
    ///   - maxRecords: The most input records in a transaction.
    ///   - body: Produces a batch's output in the transaction.
    /// - Throws: What `body` throws, unless it is a retryable ``MartletError``; or a permanent
    ///   failure, such as being fenced. The batch is then not committed.
    public func transform(
        _ configuration: ConsumerConfiguration,
        transactionalID: String,
        producer: ProducerConfiguration = ProducerConfiguration(),
        maxRecords: Int = 500,
        _ body: (ConsumerBatch, StreamsTransaction) async throws -> Void
    ) async throws {
        guard configuration.groupID != nil else {
            throw MartletError(.invalidConfiguration, "transform needs a group for its offsets")
        }
        var input = configuration
        input.commitPolicy = .manual
        input.isolation = .readCommitted
        input.suspendsWhileJoining = true
        try input.validate()
        // The producer comes first: it aborts a predecessor's transaction, whose pending offsets the
        // consumer would wait for.
        try await withTransactionalProducer(id: transactionalID, producer) { producer in
            try await withConsumer(input) { consumer in
                var retries = RetrySchedule("transaction", consumer.context)
                for try await batch in consumer.batches(maxRecords: maxRecords) {
                    do {
                        try await producer.withTransaction { transaction in
                            try await body(batch, transaction)
                            try await transaction.commitOffsets(of: batch)
                        }
                        retries.reset()
                    } catch {
                        guard producer.isUsable, (error as? MartletError)?.isRetryable == true
                        else { throw error }
                        consumer.context.metrics.abortedBatches.increment()
                        try await retries.pause(after: error)
                        try await consumer.rewind(after: producer, &retries)
                    }
                }
            }
        }
    }
}

extension Consumer {
    /// Returns to the committed offsets, which tell whether a commit with an unknown outcome happened.
    fileprivate func rewind(
        after producer: TransactionalProducer,
        _ retries: inout RetrySchedule
    ) async throws {
        context.state.update { $0.partitions.rewind() }
        // The offsets stay unstable until the transaction has ended one way or the other.
        while !context.state.read({ $0.isStopping }) {
            do {
                try await producer.recover()
                return
            } catch {
                guard producer.isUsable, (error as? MartletError)?.isRetryable == true else {
                    throw error
                }
                try await retries.pause(after: error)
            }
        }
    }
}

extension StreamsTransaction {
    /// Commits the offsets after a batch if, and only if, the transaction commits.
    ///
    /// - Parameter batch: A batch from a consumer that has a group and commits manually.
    /// - Throws: A retryable ``MartletError`` if the group has rebalanced since the batch.
    public func commitOffsets(of batch: ConsumerBatch) async throws {
        guard let group = batch.groupMetadata else {
            throw MartletError(.invalidArgument, "the batch's consumer has no group")
        }
        try await commitOffsets(batch.nextOffsets.mapValues { GroupOffset(offset: $0) }, for: group)
    }
}
