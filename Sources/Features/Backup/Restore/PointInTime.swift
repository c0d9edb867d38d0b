internal import MartletBytes
internal import MartletClientCore
internal import MartletCompression
internal import MartletModel
public import MartletStreams

extension BackupCatalog.Tenant {
    /// Ends each partition before its first record after `time`, and moves the groups back to that end.
    public mutating func truncate(after time: Int64, reading reader: BackupReader) async throws {
        for (index, topic) in topics.enumerated() {
            let partitions = try await topic.partitions.concurrentMap(
                limit: BackupLimits.parallelTransfers
            ) {
                try await $0.truncated(after: time, reading: reader)
            }
            topics[index].partitions = partitions
            let limited = { (original: BackupCatalog.Group) in
                var group = original
                for (index, entry) in group.offsets.enumerated()
                where entry.topic == topic.name && partitions.indices.contains(Int(entry.partition))
                {
                    group.offsets[index].offset = min(
                        entry.offset,
                        partitions[Int(entry.partition)].end
                    )
                }
                return group
            }
            (groups, shareGroups) = (groups.map(limited), shareGroups?.map(limited))
        }
    }
}

extension BackupCatalog.Partition {
    /// Timestamps need not ascend, so the chunks cannot be searched by bisection.
    fileprivate func truncated(after time: Int64, reading reader: BackupReader) async throws -> Self
    {
        for (index, chunk) in chunks.enumerated() {
            var first: Int64?
            try await reader.forEach([chunk]) { _, bytes in
                for batch in try RecordBatch.all(in: bytes) where first == nil {
                    first = try batch.firstOffset(after: time, from: start)
                }
            }
            guard let first else { continue }
            var result = self
            (result.end, result.chunks) = (first, Array(chunks[...index]))
            result.chunks[index].end = first
            return result
        }
        return self
    }
}

extension RecordBatch {
    fileprivate func firstOffset(after time: Int64, from start: Int64) throws -> Int64? {
        // Some producers leave the maximum unset.
        guard header.maxTimestamp > time || header.maxTimestamp < 0 else { return nil }
        var reader = records(in: try decompressedPayload())
        while let record = try reader.next() {
            if record.timestamp > time, record.offset.number >= start {
                return record.offset.number
            }
        }
        return nil
    }

    /// This batch without the records from `end` on; nil if none is left.
    public func prefix(before end: Int64) throws -> RecordBatch? {
        guard endOffset.number > end else { return self }
        guard header.baseOffset.number < end else { return nil }
        let payload = try decompressedPayload()
        var (decoded, framing, header) = (records(in: payload), ByteReader(payload), header)
        (header.recordCount, header.maxTimestamp) = (0, .min)
        while let record = try decoded.next(), record.offset.number < end {
            // A record begins with its length in zigzag encoding.
            _ = try framing.slice(Int(try framing.varint() >> 1))
            header.recordCount += 1
            header.lastOffsetDelta = Int32(record.offset.number - header.baseOffset.number)
            header.maxTimestamp = max(header.maxTimestamp, record.timestamp)
        }
        guard header.recordCount > 0 else { return nil }
        let codec = header.attributes.codec ?? CompressionCodec.none
        guard let kept = codec.compressed(payload[0..<payload.count - framing.remaining]) else {
            throw BatchError.compressionFailed(codec)
        }
        return try RecordBatch(header.batch(holding: kept))
    }
}
