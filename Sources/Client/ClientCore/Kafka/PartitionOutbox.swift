internal import DequeModule
internal import MartletBytes
internal import MartletCompression
internal import MartletModel
internal import MartletRecords

/// The batches of one partition that are not acknowledged, and what may be sent of them.
///
/// A pure value. A node takes a producer's batches in the order of their sequences, once each, and
/// remembers the last five. So at most five are under way; when one fails, nothing is sent until the
/// others have their answers, most of which say that they are out of order; then all that is left
/// goes again with the sequences it had, and what was taken without our knowing is known to the node.
///
/// The first batch goes alone: a partition that does not know the producer takes any sequence.
struct PartitionOutbox {
    /// What came of sending a batch.
    enum Outcome: Equatable {
        case taken(offset: Int64)

        /// Nothing is known, or it failed for what passes.
        case again

        /// It never will be taken, and none behind it has been.
        case refused
    }

    private struct Batch {
        let number: Int
        var builder: BatchBuilder
        var baseSequence: Int32?
        var isUnderWay = false
    }

    /// What a node remembers of a producer, and so what may be under way at once.
    static let batchesUnderWayMax = 5

    private let producerID: ProducerID
    private let producerEpoch: ProducerEpoch

    private let codec: CompressionCodec

    /// Bytes after which a batch ends, before it is compressed.
    private let batchBytesWanted: Int

    private var batches = Deque<Batch>()
    private var lastNumber = 0
    private var nextSequence: Int32 = 0
    private var isKnown = false
    private var isDraining = false

    init(
        _ producerID: ProducerID,
        _ producerEpoch: ProducerEpoch,
        codec: CompressionCodec = .none,
        batchBytesWanted: Int
    ) {
        self.codec = codec
        self.producerID = producerID
        self.producerEpoch = producerEpoch
        self.batchBytesWanted = batchBytesWanted
    }

    var isEmpty: Bool { batches.isEmpty }

    /// Of all its batches, those under way, too.
    var byteCount: Int { batches.reduce(0) { $0 + $1.builder.byteCount } }

    /// Whether a record would begin a batch.
    var isAtBatchEnd: Bool { batches.last.map { !isOpen($0) } ?? true }

    private func isOpen(_ batch: Batch) -> Bool {
        batch.baseSequence == nil && !batch.isUnderWay
            && batch.builder.byteCount < batchBytesWanted
    }

    mutating func add(_ record: ProducedRecord) {
        let bytes = record.byteCount
        if isAtBatchEnd || (batches.last?.builder.byteCount ?? 0) + bytes > batchBytesWanted {
            lastNumber += 1
            let builder = BatchBuilder(attributes: BatchAttributes(codec: codec))
            batches.append(Batch(number: lastNumber, builder: builder))
        }
        batches[batches.count - 1].builder.add(
            key: record.key,
            value: record.value,
            timestamp: record.timestamp,
            headers: record.headers
        )
    }

    /// The next batch to be sent, with a number to tell its outcome by; batches that may still grow
    /// only if the outbox is to be emptied.
    mutating func next(emptying: Bool) -> (number: Int, records: ByteSlice)? {
        let underWay = batches.count { $0.isUnderWay }
        guard !isDraining, underWay < (isKnown ? Self.batchesUnderWayMax : 1),
            let place = batches.firstIndex(where: { !$0.isUnderWay }),
            emptying || place < batches.count - 1 || !isOpen(batches[place])
        else { return nil }
        let sequence = batches[place].baseSequence ?? nextSequence
        if batches[place].baseSequence == nil {
            nextSequence = sequence.advanced(over: batches[place].builder.recordCount)
        }
        batches[place].baseSequence = sequence
        batches[place].isUnderWay = true
        batches[place].builder.sign(producerID, producerEpoch, baseSequence: sequence)
        return (batches[place].number, compressed(batches[place].builder))
    }

    private func compressed(_ builder: BatchBuilder) -> ByteSlice {
        guard let records = codec.compressed(builder.records) else {
            preconditionFailure("no memory to compress a batch in")
        }
        return builder.batch(holding: records)
    }

    /// How many records were in the batch, if they have left the outbox.
    @discardableResult
    mutating func settle(_ number: Int, _ outcome: Outcome) -> Int? {
        guard let place = batches.firstIndex(where: { $0.number == number }) else { return nil }
        batches[place].isUnderWay = false
        defer { if !batches.contains(where: \.isUnderWay) { isDraining = false } }
        switch outcome {
        case .again:
            isDraining = true
            return nil
        case .taken:
            isKnown = true
        case .refused:
            isDraining = true
            // None behind it was taken: they move up, or their sequences would have a gap for ever.
            nextSequence = batches[place].baseSequence ?? nextSequence
            for later in batches.indices where later > place { batches[later].baseSequence = nil }
        }
        return batches.remove(at: place).builder.recordCount
    }

    /// Whether a batch's sequence must have come too early, as one before it is not taken yet.
    func isBehindOthers(_ number: Int) -> Bool { isDraining || batches.first?.number != number }
}

extension Int32 {
    /// Sequences begin anew at 0 after 2³¹−1.
    fileprivate func advanced(over count: Int) -> Int32 {
        (self &+ Int32(truncatingIfNeeded: count)) & .max
    }
}
