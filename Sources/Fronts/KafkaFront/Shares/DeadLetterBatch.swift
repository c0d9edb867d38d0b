internal import MartletBytes
internal import MartletCompression
internal import MartletModel
internal import MartletStreams

/// The input for one batch of a dead-letter topic, with the headers of KIP-1191.
///
/// Building it may decompress, so it runs on a worker.
struct DeadLetterBatch: Sendable {
    private typealias Header = (name: ByteSlice, value: ByteSlice?)

    private static let headerPrefix: ByteSlice = "__dlq.errors."

    /// The names that the group's tenant uses.
    let topic: ByteSlice
    let partition: Int
    let group: ByteSlice

    /// Milliseconds since 1970; the original's timestamp could make a letter expire on arrival.
    let timestamp: Int64

    /// The dead letters, in offset order.
    let ranges: [ShareRange]

    /// The batches with their records; a letter without a record has only the headers.
    var sources: [StoredBatch] = []

    /// The offset up to which `sources` is complete.
    var end = Offset(RecordLimits.offsetMax)

    /// Returns the batch, and the offsets that it covers, which may be only the first of `ranges`.
    func build() -> (batch: ByteSlice, offsets: [Range<Offset>]) {
        var (builder, covered) = (BatchBuilder(), [Range<Offset>]())
        var records = RecordCursor(sources: sources[...])
        for range in ranges {
            var next = range.offsets.lowerBound
            while next < min(range.offsets.upperBound, end),
                builder.byteCount < Limits.deadLetterBatchBytes
            {
                add(records.record(at: next), at: next, of: range, to: &builder)
                next = next.next
            }
            guard next > range.offsets.lowerBound else { break }
            covered.append(range.offsets.lowerBound..<next)
        }
        return (builder.batch, covered)
    }

    private func add(
        _ found: Record?,
        at offset: Offset,
        of range: ShareRange,
        to builder: inout BatchBuilder
    ) {
        let record = found.flatMap { $0.byteCount <= Limits.deadLetterRecordBytesMax ? $0 : nil }
        let message =
            range.deadLetterCause == .rejected
            ? "Offset rejected by client." : "Offset delivery count exceeded the threshold."
        // A record that was moved back from a dead-letter topic still has its earlier cause.
        let kept: [Header] = (record?.headers ?? .none).filter {
            $0.name[0..<min($0.name.count, Self.headerPrefix.count)] != Self.headerPrefix
        }
        let added: [Header] = [
            ("__dlq.errors.topic", topic),
            ("__dlq.errors.partition", ByteSlice("\(partition)")),
            ("__dlq.errors.offset", ByteSlice("\(offset.number)")),
            ("__dlq.errors.group", group),
            ("__dlq.errors.delivery.count", ByteSlice("\(range.deliveryCount)")),
            ("__dlq.errors.message", ByteSlice(message)),
        ]
        builder.add(
            key: record?.key,
            value: record?.value,
            timestamp: timestamp,
            headers: Array(kept.prefix(RecordLimits.headersPerRecordMax - added.count)) + added
        )
    }
}

/// Finds records at ascending offsets, and decompresses each batch at most once.
private struct RecordCursor {
    var sources: ArraySlice<StoredBatch>
    var reader: MartletStreams.RecordReader?
    var current: Record?

    mutating func record(at offset: Offset) -> Record? {
        while let batch = sources.first, batch.lastOffset < offset {
            sources.removeFirst()
            (reader, current) = (nil, nil)
        }
        guard let batch = sources.first, batch.baseOffset <= offset else { return nil }
        if reader == nil, let header = batch.header, let payload = try? batch.decompressedPayload()
        {
            reader = .init(payload, of: header)
        }
        while current.map({ $0.offset < offset }) ?? true, let next = try? reader?.next() {
            current = next
        }
        return current?.offset == offset ? current : nil
    }
}

extension Record {
    /// An upper bound of the encoded size, without the fixed fields.
    fileprivate var byteCount: Int {
        headers.reduce((key?.count ?? 0) + (value?.count ?? 0)) {
            $0 + $1.name.count + ($1.value?.count ?? 0) + 10
        }
    }
}
