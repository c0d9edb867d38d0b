internal import MartletCheckers
internal import MartletModel
internal import MartletStreams

extension ObservedBatch {
    /// A batch of the simulation's clients, what a compaction has left of one, or a marker.
    init(observing batch: StoredBatch) throws(Violation) {
        guard let header = batch.header, let records = Self.records(of: batch),
            let first = records.first, let content = Self.content(header, first)
        else {
            throw Violation(.recordDurability, "a batch at \(batch.baseOffset) cannot be read")
        }
        self.init(
            baseOffset: batch.baseOffset,
            lastOffset: batch.lastOffset,
            leaderEpoch: batch.leaderEpoch,
            producer: header.producerID,
            contentHash: CRC32C.of(batch.unstamped),
            content: content,
            records: header.attributes.isControl ? [] : records.map(ObservedRecord.init)
        )
    }

    static func all(in bytes: ByteSlice) throws(Violation) -> [ObservedBatch] {
        try StoredBatch.all(in: bytes).map(ObservedBatch.init(observing:))
    }

    /// Each at its own offset; nil if one cannot be read.
    static func records(of batch: StoredBatch) -> [Record]? {
        guard let sent = try? RecordBatch(batch.received), var reader = sent.records else {
            return nil
        }
        var records: [Record] = []
        do throws(DecodeError) {
            while var record = try reader.next() {
                let place = record.offset.number - sent.header.baseOffset.number
                record.offset = batch.baseOffset + place
                records.append(record)
            }
            return records
        } catch {
            return nil
        }
    }

    private static func content(_ header: RecordBatchHeader, _ record: Record) -> Content? {
        guard !header.attributes.isControl else {
            return ControlRecord(record).map { .marker(isCommitted: $0.verdict == .commit) }
        }
        // Each batch of dead letters counts as a source of its own.
        guard ObservedDeadLetter(record) == nil else {
            return .records(
                source: UInt64(header.baseOffset.number),
                first: 0,
                isTransactional: false
            )
        }
        guard let label = SimulatedTopic.label(of: record) else { return nil }
        let place = record.offset.number - header.baseOffset.number
        return .records(
            source: label.source,
            first: label.number - UInt64(place),
            isTransactional: header.attributes.isTransactional
        )
    }
}

extension ObservedRecord {
    fileprivate init(_ record: Record) {
        var checksum = CRC32C()
        if let key = record.key { checksum.add(key) }
        if let value = record.value { checksum.add(value) }
        for header in record.headers { if let value = header.value { checksum.add(value) } }
        self.init(
            offset: record.offset,
            key: record.key.map { CRC32C.of($0) },
            isTombstone: record.value == nil,
            contentHash: checksum.value,
            timestamp: record.timestamp
        )
    }
}

extension StoredBatch {
    /// The batches of a fetch response, which must all be complete.
    static func all(in bytes: ByteSlice) throws(Violation) -> [StoredBatch] {
        var batches: [StoredBatch] = []
        var rest = bytes
        while !rest.isEmpty {
            guard let count = RecordBatch.byteCount(atStartOf: rest), count <= rest.count,
                let batch = try? StoredBatch(stamped: rest[0..<count])
            else { throw Violation(.wireProtocol, "a fetched batch is truncated or malformed") }
            batches.append(batch)
            rest = rest[count..<rest.count]
        }
        return batches
    }
}
