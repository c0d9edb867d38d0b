/// What validation learned about a batch's records.
public struct RecordSummary: Sendable, Equatable {
    /// The largest record timestamp, or −1 if no record has one.
    public fileprivate(set) var maxTimestamp: Int64 = -1

    /// Whether the offset deltas count up from 0 without gaps.
    public fileprivate(set) var hasSequentialOffsets = true

    /// The schema IDs of the keys and values that the rules require to have one.
    public fileprivate(set) var schemaIDs = SchemaIDUses()
}

// The checks of Kafka's `UnifiedLog.analyzeAndValidateRecords` and `LogValidator`.
extension RecordBatch {
    /// Parses a producer's batch and validates its size, checksum and header.
    ///
    /// The records are not read: `normalized(under:now:)` in module `Compression` does the rest.
    public static func produced(
        _ bytes: ByteSlice,
        under rules: ProduceRules
    ) throws(BatchError) -> RecordBatch {
        let batch = try RecordBatch(bytes)
        try batch.checkProduced(under: rules)
        return batch
    }

    /// The checks of ``produced(_:under:)``, for a batch that is already parsed.
    public func checkProduced(under rules: ProduceRules) throws(BatchError) {
        guard bytes.count <= rules.batchBytesMax else {
            throw .tooLarge(byteCount: bytes.count, limit: rules.batchBytesMax)
        }
        // Before the header's fields: damage in transit must give the error that clients retry.
        guard hasSoundChecksum else { throw .corrupt }
        if let fault = header.fault { throw .invalid(fault) }
        let codec = header.attributes.codec
        guard codec != nil, codec != .zstd || rules.allowsZstd else {
            throw .codecUnsupported(number: header.attributes.codecNumber)
        }
    }

    /// Validates every record in the decompressed `payload`; `now` is in milliseconds since 1970.
    public func validateRecords(
        in payload: ByteSlice,
        under rules: ProduceRules,
        now: Int64
    ) throws(BatchError) -> RecordSummary {
        let allowed = rules.allowedTimestamps(at: now)
        var scanner = RecordScanner(of: header)
        var summary = RecordSummary()
        var invalid: [InvalidRecord] = []
        var index: Int32 = 0
        do throws(RecordFault) {
            try payload.withSpan { (bytes) throws(RecordFault) in
                while index < header.recordCount {
                    let record = try scanner.next(in: bytes)
                    var found = fault(of: record, under: rules, allowed)
                    if rules.keysNeedSchemaID, found == nil {
                        found = summary.schemaIDs.add(
                            .key,
                            at: record.key,
                            in: bytes,
                            record: index
                        )
                    }
                    if rules.valuesNeedSchemaID, found == nil {
                        found = summary.schemaIDs.add(
                            .value,
                            at: record.value,
                            in: bytes,
                            record: index
                        )
                    }
                    if let fault = found {
                        guard invalid.count + 1 < RecordLimits.invalidRecordsReportedMax else {
                            throw fault
                        }
                        invalid.append(InvalidRecord(index: index, fault))
                    }
                    if record.offsetDelta != Int64(index) { summary.hasSequentialOffsets = false }
                    summary.maxTimestamp = max(summary.maxTimestamp, record.timestamp)
                    index += 1
                }
            }
        } catch {
            invalid.append(InvalidRecord(index: index, error))
        }
        guard invalid.isEmpty else { throw .recordsInvalid(invalid) }
        guard scanner.position == payload.count else { throw .invalid(.recordCount) }
        return summary
    }

    private func fault(
        of record: RecordScanner.Finding,
        under rules: ProduceRules,
        _ allowed: ClosedRange<Int64>
    ) -> RecordFault? {
        if rules.isCompacted, !record.hasKey { return .keyMissing }
        guard rules.timestampType == .createTime, record.timestamp != -1 else {
            return header.attributes.timestampType == .logAppendTime ? .timestampType : nil
        }
        return allowed.contains(record.timestamp)
            ? nil : .timestampOutOfRange(record.timestamp, allowed: allowed)
    }
}

extension RecordBatchHeader {
    /// What makes it no batch of a client's.
    public var fault: BatchFault? {
        if recordCount <= 0 || Int64(lastOffsetDelta) != Int64(recordCount) - 1 {
            return .recordCount
        }
        if baseOffset != .zero { return .baseOffset }
        if attributes.isControl { return .control }
        if attributes.hasDeleteHorizon { return .deleteHorizon }
        if producerID < .none { return .producer }
        guard producerID == .none else {
            return producerEpoch.number < 0 || baseSequence < 0 ? .producer : nil
        }
        return attributes.isTransactional ? .transaction : nil
    }
}
