internal import CoreMetrics

extension Consumer {
    /// Decides about a record that does not decode.
    ///
    /// If it returns, for example after writing the record to a dead-letter topic, the record is
    /// skipped and counts as processed. If it throws, the loop throws and the record stays unprocessed.
    public typealias DecodingFailureHandler =
        @Sendable (ConsumerRecord, MartletError) async throws -> Void

    /// Returns the records with their values decoded.
    ///
    /// - Parameters:
    ///   - codec: The values' format.
    ///   - onDecodingFailure: Decides about each record that does not decode.
    /// - Returns: A sequence that behaves like ``records``.
    public func records<Value>(
        decodedBy codec: Codec<Value>,
        onDecodingFailure: @escaping DecodingFailureHandler
    ) -> DecodedRecords<Value> {
        DecodedRecords(base: records, decoder: decoder(codec, onDecodingFailure))
    }

    /// Returns the records with their values decoded from JSON.
    ///
    /// - Parameters:
    ///   - type: The values' type; use an optional type to receive records without a value.
    ///   - onDecodingFailure: Decides about each record that does not decode.
    /// - Returns: A sequence that behaves like ``records``.
    public func records<Value: Codable & SendableMetatype>(
        of type: Value.Type,
        onDecodingFailure: @escaping DecodingFailureHandler
    ) -> DecodedRecords<Value> {
        records(decodedBy: .json, onDecodingFailure: onDecodingFailure)
    }

    /// Returns batches of records with their values decoded.
    ///
    /// - Parameters:
    ///   - codec: The values' format.
    ///   - maxRecords: The most records in a batch.
    ///   - onDecodingFailure: Decides about each record that does not decode.
    /// - Returns: A sequence that behaves like ``batches(maxRecords:)``.
    public func batches<Value>(
        decodedBy codec: Codec<Value>,
        maxRecords: Int = 500,
        onDecodingFailure: @escaping DecodingFailureHandler
    ) -> DecodedBatches<Value> {
        DecodedBatches(
            base: batches(maxRecords: maxRecords),
            decoder: decoder(codec, onDecodingFailure)
        )
    }

    /// Returns batches of records with their values decoded from JSON.
    ///
    /// - Parameters:
    ///   - type: The values' type; use an optional type to receive records without a value.
    ///   - maxRecords: The most records in a batch.
    ///   - onDecodingFailure: Decides about each record that does not decode.
    /// - Returns: A sequence that behaves like ``batches(maxRecords:)``.
    public func batches<Value: Codable & SendableMetatype>(
        of type: Value.Type,
        maxRecords: Int = 500,
        onDecodingFailure: @escaping DecodingFailureHandler
    ) -> DecodedBatches<Value> {
        batches(decodedBy: .json, maxRecords: maxRecords, onDecodingFailure: onDecodingFailure)
    }

    private func decoder<Value>(
        _ codec: Codec<Value>,
        _ handler: @escaping DecodingFailureHandler
    ) -> RecordDecoder<Value> {
        RecordDecoder(codec: codec, onFailure: handler, failures: context.metrics.decodingFailures)
    }
}

struct RecordDecoder<Value>: Sendable {
    let codec: Codec<Value>
    let onFailure: Consumer.DecodingFailureHandler
    let failures: Counter

    /// Returns nil for a record that the handler has skipped.
    func decode(_ record: ConsumerRecord) async throws -> DecodedRecord<Value>? {
        let failure: MartletError
        do throws(MartletError) {
            return DecodedRecord(value: try record.decodeValue(using: codec), record: record)
        } catch {
            failure = error
        }
        failures.increment()
        try await onFailure(record, failure)
        return nil
    }
}

/// A consumer's records with decoded values.
public struct DecodedRecords<Value>: AsyncSequence, Sendable {
    /// A record and its value.
    public typealias Element = DecodedRecord<Value>

    let base: ConsumerRecords
    let decoder: RecordDecoder<Value>

    /// Starts an iteration, which ends any other one over the same consumer.
    ///
    /// - Returns: An iterator that begins at the first unprocessed record.
    public func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(base: base.makeAsyncIterator(), decoder: decoder)
    }

    /// Iterates over decoded records.
    public struct AsyncIterator: AsyncIteratorProtocol {
        var base: ConsumerRecords.AsyncIterator
        let decoder: RecordDecoder<Value>

        /// Marks the previous record as processed, and waits for the next one that decodes.
        ///
        /// - Parameter actor: The caller's isolation.
        /// - Returns: The record, or nil at the end.
        /// - Throws: The error of the consumer or of the failure handler.
        public mutating func next(
            isolation actor: isolated (any Actor)? = #isolation
        ) async throws -> DecodedRecord<Value>? {
            while let record = try await base.next(isolation: actor) {
                if let decoded = try await decoder.decode(record) { return decoded }
            }
            return nil
        }
    }
}

/// A consumer's batches with decoded values.
public struct DecodedBatches<Value>: AsyncSequence, Sendable {
    /// The records of a batch that decoded, of which there is at least one.
    public typealias Element = [DecodedRecord<Value>]

    let base: ConsumerBatches
    let decoder: RecordDecoder<Value>

    /// Starts an iteration, which ends any other one over the same consumer.
    ///
    /// - Returns: An iterator that begins at the first unprocessed record.
    public func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(base: base.makeAsyncIterator(), decoder: decoder)
    }

    /// Iterates over decoded batches.
    public struct AsyncIterator: AsyncIteratorProtocol {
        var base: ConsumerBatches.AsyncIterator
        let decoder: RecordDecoder<Value>

        /// Marks the previous batch as processed, and waits for the next one.
        ///
        /// - Parameter actor: The caller's isolation.
        /// - Returns: The batch, or nil at the end.
        /// - Throws: The error of the consumer or of the failure handler.
        public mutating func next(
            isolation actor: isolated (any Actor)? = #isolation
        ) async throws -> [DecodedRecord<Value>]? {
            while let batch = try await base.next(isolation: actor) {
                var records: [DecodedRecord<Value>] = []
                for record in batch {
                    if let decoded = try await decoder.decode(record) { records.append(decoded) }
                }
                if !records.isEmpty { return records }
            }
            return nil
        }
    }
}
