public import MartletModel

extension RecordBatch {
    /// Whether `normalized` runs a codec, which is too slow for an event loop.
    public func needsCodec(under rules: ProduceRules) -> Bool {
        sourceCodec != .none || (rules.codec ?? sourceCodec) != sourceCodec
    }

    /// Validates the records of a batch that `produced` accepted, and returns the batch to store.
    ///
    /// As in Kafka's `LogValidator`, the result has the topic's codec and timestamp type, sequential
    /// offsets and a correct `maxTimestamp`. A batch that needs no change is not copied. `now` is in
    /// milliseconds since 1970.
    public func normalized(under rules: ProduceRules, now: Int64) throws(BatchError) -> RecordBatch
    {
        var decodedBytes = 0
        return try normalized(under: rules, now: now, decodedBytes: &decodedBytes)
    }

    /// Like `normalized(under:now:)`, and adds the uncompressed size to `decodedBytes`.
    ///
    /// A payload that fails to decompress counts as the largest allowed one.
    public func normalized(
        under rules: ProduceRules,
        now: Int64,
        decodedBytes: inout Int
    ) throws(BatchError) -> RecordBatch {
        var schemaIDs = SchemaIDUses()
        return try normalized(
            under: rules,
            now: now,
            decodedBytes: &decodedBytes,
            schemaIDs: &schemaIDs
        )
    }

    /// Like `normalized(under:now:decodedBytes:)`, and reports the schema IDs that `rules` require.
    ///
    /// Records that decompress to more than `limit` bytes are too large.
    public func normalized(
        under rules: ProduceRules,
        now: Int64,
        decodedBytes: inout Int,
        schemaIDs: inout SchemaIDUses,
        limit: Int = Limits.payloadBytesMax
    ) throws(BatchError) -> RecordBatch {
        var records: ByteSlice
        do throws(CompressionError) {
            records = try decompressedPayload(limit: limit)
        } catch {
            decodedBytes += Limits.payloadBytesMax
            switch error {
            case .tooLarge(let limit): throw .recordsTooLarge(limit: limit)
            case .malformed(let codec): throw .decompressionFailed(codec)
            }
        }
        decodedBytes += records.count
        let summary = try validateRecords(in: records, under: rules, now: now)
        schemaIDs = summary.schemaIDs
        let codec = rules.codec ?? sourceCodec
        var batch = self
        if codec != sourceCodec || !summary.hasSequentialOffsets || !isPortable(holding: records) {
            if !summary.hasSequentialOffsets { records = try Self.renumbered(records) }
            batch = try reencoded(records, as: codec, under: rules)
        }
        let timestamp = rules.timestampType == .createTime ? summary.maxTimestamp : now
        return try batch.withMaxTimestamp(timestamp, type: rules.timestampType)
    }

    private var sourceCodec: CompressionCodec { header.attributes.codec ?? CompressionCodec.none }

    /// Whether the payload avoids codec features that only some consumers can decode.
    private func isPortable(holding records: ByteSlice) -> Bool {
        switch sourceCodec {
        case .gzip: Gzip.isSingleMember(payload, holding: records.count)
        case .lz4: LZ4.hasIndependentBlocks(payload)
        case .zstd: Zstd.isSingleFrame(payload) && Zstd.hasDefaultWindow(payload)
        case .none, .snappy: true
        }
    }

    private func reencoded(
        _ records: ByteSlice,
        as codec: CompressionCodec,
        under rules: ProduceRules
    ) throws(BatchError) -> RecordBatch {
        guard records.count <= Limits.payloadBytesMax else {
            throw .recordsTooLarge(limit: Limits.payloadBytesMax)
        }
        guard let payload = codec.compressed(records, level: rules.compressionLevel) else {
            throw .compressionFailed(codec)
        }
        let byteCount = RecordBatchHeader.byteCount + payload.count
        guard byteCount <= rules.batchBytesMax else {
            throw .tooLarge(byteCount: byteCount, limit: rules.batchBytesMax)
        }
        return try withPayload(payload, codec: codec)
    }
}
