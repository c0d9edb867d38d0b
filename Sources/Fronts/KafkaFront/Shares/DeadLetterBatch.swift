internal import MartletModel
internal import MartletStorage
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
        var (ranges, sources) = (ranges[...], sources[...])
        var next = ranges.first?.offsets.lowerBound ?? end
        var range: ShareRange? {
            next < end && builder.byteCount < Limits.deadLetterBatchBytes ? ranges.first : nil
        }

        /// Adds the letters up to `last`, whose records `payload` has if they can be read.
        func addLetters(
            through last: Offset,
            from payload: ByteSlice?,
            _ header: RecordBatchHeader?
        ) {
            var records = RecordCursor(payload, of: header)
            while next <= last, let range {
                add(records.record(at: next), at: next, of: range, to: &builder)
                if next > range.offsets.lowerBound { covered.removeLast() }
                next = next.next
                covered.append(range.offsets.lowerBound..<next)
                guard next == range.offsets.upperBound else { continue }
                ranges.removeFirst()
                next = ranges.first?.offsets.lowerBound ?? end
            }
        }

        while range != nil, let batch = sources.popFirst() {
            guard batch.lastOffset >= next else { continue }
            batch.withDecompressedPayload {
                addLetters(through: batch.lastOffset, from: $0, batch.header)
            }
        }
        addLetters(through: end, from: nil, nil)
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

/// Finds the records of one batch at ascending offsets.
private struct RecordCursor {
    private var reader: MartletStreams.RecordReader?
    private var current: Record?

    init(_ payload: ByteSlice?, of header: RecordBatchHeader?) {
        if let payload, let header { reader = .init(payload, of: header) }
    }

    mutating func record(at offset: Offset) -> Record? {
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
