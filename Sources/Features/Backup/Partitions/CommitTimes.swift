internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// Stamps the batches of transactions with the time of their commit, which their markers have.
///
/// A chunk has neither markers nor producer IDs, so nothing else tells a restore to a time which batches
/// belong together.
struct CommitTimes {
    /// The offsets and timestamps of each producer's markers before `scanned`, unless they are passed.
    private var markers: [ProducerID: ArraySlice<(offset: Int64, time: Int64)>] = [:]
    private var scanned: Int64 = 0

    /// The commits whose markers come after the cut.
    private let committing: [ProducerID: Int64]

    init(committing: [ProducerID: Int64] = [:]) { self.committing = committing }

    /// Takes batches that begin no later than the previous ones ended.
    mutating func add(_ batches: [RecordBatch]) {
        for batch in batches where batch.endOffset.number > scanned {
            let header = batch.header
            scanned = batch.endOffset.number
            guard header.attributes.isControl else { continue }
            markers[header.producerID, default: []].append(
                (header.baseOffset.number, header.maxTimestamp)
            )
        }
    }

    /// Stamps the committed batches of a response; it reads ahead for their markers, up to `end`.
    mutating func stamp(
        _ committed: [RecordBatch],
        of answer: FetchResponse.Partition,
        from source: some PartitionSource,
        before end: Int64
    ) async throws -> [RecordBatch] {
        var originals = try RecordBatch.all(in: answer, before: end)[...]
        add(Array(originals))
        var stamped: [RecordBatch] = []
        for batch in committed {
            originals = originals.drop { $0.endOffset <= batch.header.baseOffset }
            guard let header = originals.first?.header, header.attributes.isTransactional else {
                stamped.append(batch)
                continue
            }
            while marker(after: header) == nil, scanned < end {
                let start = scanned
                guard let ahead = try await source.fetch(from: start, committedOnly: false) else {
                    break
                }
                add(try RecordBatch.all(in: ahead, before: end))
                if scanned == start { scanned = end }
            }
            // Compaction removes old markers.
            let time = marker(after: header) ?? committing[header.producerID]
            stamped.append(try time.map(batch.stamped) ?? batch)
        }
        return stamped
    }

    private mutating func marker(after header: RecordBatchHeader) -> Int64? {
        let id = header.producerID
        while let first = markers[id]?.first, first.offset < header.baseOffset.number {
            markers[id]?.removeFirst()
        }
        return markers[id]?.first?.time
    }
}

// The stamp replaces the leader epoch, which no checksum covers and no restore keeps. It is `Int32.min`
// plus the low 31 bits of the commit's second, so it is below any epoch.
extension RecordBatch {
    private static let epochBytes = 12..<16
    private static let stampPeriod: Int64 = 1 << 31

    /// Whether its transaction committed before a second within 34 years of it; nil if it is not stamped.
    func isCommitted(before second: Int64) -> Bool? {
        let epoch = Int64(header.leaderEpoch.number)
        guard epoch < -1 else { return nil }
        return (epoch - second) & (Self.stampPeriod - 1) >= Self.stampPeriod / 2
    }

    fileprivate func stamped(committedAt milliseconds: Int64) throws(BatchError) -> RecordBatch {
        let second = (milliseconds / 1_000) & (Self.stampPeriod - 1)
        var writer = ByteWriter(capacity: bytes.count)
        writer.slice(bytes[0..<Self.epochBytes.lowerBound])
        writer.integer(Int32(min(-2, Int64(Int32.min) + second)).byteSwapped)
        writer.slice(bytes[Self.epochBytes.upperBound..<bytes.count])
        return try RecordBatch(writer.slice)
    }

    static func all(
        in answer: FetchResponse.Partition,
        before end: Int64
    ) throws(BatchError) -> [RecordBatch] {
        try all(in: answer.records?.joined ?? .empty).filter { $0.header.baseOffset.number < end }
    }
}
