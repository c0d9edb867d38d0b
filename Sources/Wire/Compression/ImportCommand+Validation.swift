public import MartletModel

extension Limits {
    /// Decompressed bytes after which no further batch of one import write is validated.
    static let importedBytesDecodedMax = 128 << 20
}

extension ImportEnvelope {
    /// Validates every record in an envelope, and returns the envelope to propose.
    ///
    /// It is copied only if a batch's `maxTimestamp` is wrong. The uncompressed size is added to
    /// `decodedBytes`. A batch that decompresses to more than `batchLimit` bytes is too large.
    public static func normalized(
        _ envelope: RecordBatch,
        decodedBytes: inout Int,
        batchLimit: Int = Limits.payloadBytesMax
    ) throws(BatchError) -> RecordBatch {
        guard let opened = try? ImportEnvelope(envelope),
            let command = try? ImportCommand(decoding: opened.command)
        else { throw .invalid(.control) }
        guard case .write(let offsets, var batches) = command else { return envelope }
        let limit = decodedBytes + Limits.importedBytesDecodedMax
        var isChanged = false
        for (index, batch) in batches.enumerated() {
            guard decodedBytes < limit else {
                throw .recordsTooLarge(limit: Limits.importedBytesDecodedMax)
            }
            let records = try records(of: batch, limit: batchLimit, &decodedBytes)
            let timestamp = try batch.validateImported(records)
            guard batch.header.attributes.timestampType == .createTime, timestamp >= 0,
                timestamp != batch.header.maxTimestamp
            else { continue }
            batches[index] = try batch.withMaxTimestamp(timestamp, type: .createTime)
            isChanged = true
        }
        guard isChanged else { return envelope }
        return try RecordBatch(
            batch(.write(offsets: offsets, batches: batches), source: opened.source)
        )
    }

    private static func records(
        of batch: RecordBatch,
        limit: Int,
        _ decodedBytes: inout Int
    ) throws(BatchError) -> ByteSlice {
        // The envelope's checksum held, so sending the same bytes again would not help.
        guard batch.hasSoundChecksum else { throw .invalid(.importedChecksum) }
        guard batch.header.attributes.codec != nil else {
            throw .codecUnsupported(number: batch.header.attributes.codecNumber)
        }
        do throws(CompressionError) {
            let records = try batch.decompressedPayload(limit: limit)
            decodedBytes += records.count
            return records
        } catch {
            decodedBytes += Limits.payloadBytesMax
            switch error {
            case .tooLarge(let limit): throw .recordsTooLarge(limit: limit)
            case .malformed(let codec): throw .decompressionFailed(codec)
            }
        }
    }
}
