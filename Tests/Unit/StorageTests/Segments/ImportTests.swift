import MartletCheckers
import MartletCompression
import MartletEnvironment
import MartletModel
import MartletStorage
import MartletStreams
import Testing

/// Imports into a partition and its segments, compared with the list of the source's records.
struct ImportTests {
    private static let epoch = LeaderEpoch(1)

    /// A log with gaps between and inside its batches.
    ///
    /// Record timestamps are 1,000 plus the offset.
    private struct Source {
        var batches: [RecordBatch] = []
        var records: [Record] = []
        let start: Int64
        var end: Int64

        init(_ random: inout SeededGenerator) throws {
            start = [0, 7, 5_000_000_000].randomElement(using: &random) ?? 0
            end = start
            for _ in 0..<60 {
                end += [0, 0, 1, 9, 3_000_000_000].randomElement(using: &random) ?? 0
                let span = Int64.random(in: 1...6, using: &random)
                let deltas = (0..<span).filter { _ in Int.random(in: 0..<3, using: &random) > 0 }
                if !deltas.isEmpty {
                    let codec = CompressionCodec.allCases.randomElement(using: &random) ?? .gzip
                    let batch = try sparseBatch(at: end, span: span, deltas, codec)
                    batches.append(batch)
                    records += try decoded(batch)
                }
                end += span
            }
            end += Int64.random(in: 0...2, using: &random)
        }

        /// The write of a range of batches, with the gap after them.
        func write(_ range: Range<Int>) -> ImportCommand {
            let bound = { (index: Int) in
                index == 0
                    ? Offset(start)
                    : index == batches.count ? Offset(end) : batches[index].header.baseOffset
            }
            return .write(
                offsets: bound(range.lowerBound)..<bound(range.upperBound),
                batches: Array(batches[range])
            )
        }
    }

    /// Sends a command through the envelope, its validation and the log's encoding.
    @discardableResult
    private func send(
        _ command: ImportCommand,
        to partition: inout Partition
    ) throws -> Result<Int64, PartitionRefusal> {
        let bytes = ImportEnvelope.batch(command, source: "source")
        #expect(ImportEnvelope.isEnvelope(bytes))
        var decodedBytes = 0
        let valid = try ImportEnvelope.normalized(RecordBatch(bytes), decodedBytes: &decodedBytes)
        let decoded = try ImportCommand(decoding: ImportEnvelope(valid).command)
        return partition.apply(importing: decoded, epoch: Self.epoch, at: .zero)
            .map(\.lastOffset.next.number)
    }

    private func restarted(_ partition: Partition, from start: Offset) throws -> Partition {
        var chunks = PartitionChunks(partition, batchesFrom: start)
        var assembler = PartitionAssembler()
        while let chunk = chunks.next() { try assembler.receive(chunk) }
        return try assembler.finished()
    }

    private func records(in batches: [StoredBatch]) throws -> [Record] {
        try batches.map { try RecordBatch($0.stamped) }.filter { !$0.header.attributes.isControl }
            .flatMap(decoded)
    }

    @Test(arguments: 0..<25)
    func repeatedAndReorderedWritesLeaveExactlyTheSource(seed: Int) throws {
        var random = SeededGenerator(seed: seed)
        let source = try Source(&random)
        let disk = MemoryDisk()
        var segments = try opened(on: disk, .small(1_000))
        var partition = Partition()
        try send(.begin(logStart: Offset(source.start)), to: &partition)
        var copied = 0
        while copied < source.batches.count {
            let first = Int.random(
                in: max(0, copied - 3)...min(copied + 1, source.batches.count - 1),
                using: &random
            )
            let end = min(first + Int.random(in: 1...4, using: &random), source.batches.count)
            let result = try send(source.write(first..<end), to: &partition)
            if first > copied {
                #expect(result == .failure(.importOutOfOrder))
            } else {
                #expect(result == .success(partition.highWatermark.number))
                copied = max(copied, end)
            }
            guard Int.random(in: 0..<4, using: &random) == 0 else { continue }
            let manifest = try segments.flush(partition)
            disk.crash()
            segments = try opened(on: disk, .small(1_000), manifest: manifest)
            partition = try restarted(partition, from: manifest.endOffset ?? .zero)
            #expect(partition.imports.isActive)
        }
        _ = try segments.flush(partition)
        let stored = try segments.all(from: source.start)
        #expect(try records(in: stored) == source.records)
        #expect(
            stored.map(\.baseOffset) == [Offset(source.start)]
                + stored.dropLast().map(\.lastOffset.next)
        )
        #expect(partition.logStartOffset.number == source.start)
        #expect(partition.highWatermark.number == source.end)

        _ = try partition.compact(before: Offset(source.end), tombstonesFor: 0, at: .zero).get()
        let manifest = try segments.compact(partition)
        partition.forgetCompacted(before: manifest.compaction.end)
        #expect(manifest.endOffset?.number == source.end)
        let latest = Dictionary(source.records.map { ($0.key, $0) }) { $1 }.values
        let kept = try records(in: segments.all(from: source.start))
        #expect(
            kept.filter { $0.value != nil }
                == latest.filter { $0.value != nil }.sorted { $0.offset < $1.offset }
        )

        try send(.finish, to: &partition)
        partition = try restarted(partition, from: Offset(source.end))
        #expect(try send(source.write(0..<1), to: &partition) == .failure(.importFinished))
        let appended = try partition.append(produced, epoch: Self.epoch, at: .zero).get()
        #expect(appended.baseOffset.number == source.end)
        #expect(try segments.flush(partition).endOffset?.number == source.end + 1)
    }

    @Test(arguments: 0..<10)
    func timeLookupsFindRecordsAndNeverGaps(seed: Int) throws {
        var random = SeededGenerator(seed: seed)
        let source = try Source(&random)
        var partition = Partition()
        try send(.begin(logStart: Offset(source.start)), to: &partition)
        try send(source.write(0..<source.batches.count), to: &partition)
        func found(_ query: OffsetQuery) throws -> Offset? {
            switch partition.offset(for: query, isolation: .readCommitted) {
            case .found(let place): place.offset
            case .none: nil
            case .compressed(let batch, let search):
                search.record(in: batch, payload: try batch.decompressedPayload())?.offset
            }
        }
        let stamps: [Int64] = source.records.map(\.timestamp)
        let times: [Int64] = [0] + stamps + stamps.map { $0 + 1 }
        for time in times {
            #expect(
                try found(.timestamp(time)) == source.records.first { $0.timestamp >= time }?.offset
            )
        }
        #expect(try found(.maxTimestamp) == source.records.last?.offset)
    }

    /// One of the counts puts the two ends of the jump into different chunks of memory.
    @Test(arguments: [0, 1, 255, 256], [false, true])
    func everyPositionInAJumpReadsTheNextRecord(batchCount: Int64, isTrimmed: Bool) throws {
        let (end, next) = (Offset(batchCount), Offset(1 << 45))
        let position = end + 9
        var partition = Partition()
        try send(.begin(logStart: .zero), to: &partition)
        let batches = try (0..<batchCount).map { try sparseBatch(at: $0, span: 1, [0], .none) }
        try send(.write(offsets: .zero..<end, batches: batches), to: &partition)
        let jump = ImportCommand.write(offsets: end..<next, batches: [])
        #expect(jump.isJump)
        for _ in 0..<2 { #expect(try send(jump, to: &partition) == .success(next.number)) }
        try send(.finish, to: &partition)
        _ = try partition.append(produced, epoch: Self.epoch, at: .zero).get()
        if isTrimmed { _ = try partition.deleteRecords(before: position, at: .zero).get() }
        for start in [Offset.zero, partition.logStartOffset] {
            partition = try restarted(partition, from: start)
            #expect(partition.memoryStartOffset <= partition.logStartOffset)
        }
        let read = try partition.read(from: position, bytesMax: .max, isolation: .readCommitted)
        #expect(read.batches.map(\.baseOffset) == [next + -1, next])
        let segments = try opened(on: MemoryDisk(), .small(100))
        #expect(try segments.flush(partition).endOffset == next.next)
        #expect(try records(in: segments.all(from: position.number)).map(\.offset) == [next])
    }

    @Test func anImportedPartitionAcceptsTheEpochsOfItsSource() throws {
        var partition = Partition()
        #expect(partition.end(of: LeaderEpoch(7), current: Self.epoch) == nil)
        try send(.begin(logStart: Offset(5)), to: &partition)
        #expect(partition.end(of: LeaderEpoch(7), current: Self.epoch)?.offset == Offset(5))
    }

    @Test func producersAndImportersExcludeEachOther() throws {
        var ordinary = Partition()
        _ = try ordinary.append(produced, epoch: Self.epoch, at: .zero).get()
        #expect(try send(.begin(logStart: .zero), to: &ordinary) == .failure(.importFinished))
        #expect(try send(.finish, to: &ordinary) == .success(1))
        #expect(ordinary.imports == .unused)

        var copy = Partition()
        #expect(try send(.begin(logStart: Offset(5)), to: &copy) == .success(5))
        #expect(try send(.begin(logStart: Offset(9)), to: &copy) == .success(5))
        #expect(copy.append(produced, epoch: Self.epoch, at: .zero) == .failure(.readOnly))
        let marker = TransactionMarker(
            producerID: ProducerID(1),
            producerEpoch: ProducerEpoch(0),
            verdict: .abort,
            coordinatorEpoch: 0,
            timestamp: 0,
            isEpochOwn: false
        )
        _ = try copy.write(marker, epoch: Self.epoch, at: .zero).get()
        #expect(copy.highWatermark == Offset(5))
        let across = try sparseBatch(at: 4, span: 3, [0, 2], .none)
        let write = ImportCommand.write(offsets: Offset(4)..<Offset(7), batches: [across])
        #expect(try send(write, to: &copy) == .failure(.importOutOfOrder))
        let rest = try #require(try across.suffix(from: Offset(5), of: across.payload))
        #expect(try decoded(rest) == Array(decoded(across).suffix(1)))
        #expect(
            try send(.write(offsets: Offset(5)..<Offset(7), batches: [rest]), to: &copy)
                == .success(7)
        )
    }

    @Test func invalidBatchesAreRejected() throws {
        var transactional = BatchBuilder(
            attributes: BatchAttributes(isTransactional: true),
            producerID: ProducerID(3),
            producerEpoch: ProducerEpoch(0),
            baseSequence: 0
        )
        transactional.add(key: nil, value: "value", timestamp: 1)
        let sound = try sparseBatch(at: 0, span: 3, [0, 2], .none)
        var damaged = sound.bytes.array
        damaged[damaged.count - 2] ^= 1
        let invalid: [[RecordBatch]] = [
            [try RecordBatch(transactional.batch)],
            [try RecordBatch(ByteSlice(damaged))],
            [try sparseBatch(at: 0, span: 3, [2, 1], .none)],
            [try sparseBatch(at: 0, span: 3, [0, 3], .none)],
            [try sparseBatch(at: 8, span: 3, [0], .none)],
            [try sound.withPayload("not gzip", codec: .gzip)],
            [sound, sound],
        ]
        var partition = Partition()
        try send(.begin(logStart: .zero), to: &partition)
        for batches in invalid {
            #expect(throws: BatchError.self) {
                try send(.write(offsets: .zero..<Offset(10), batches: batches), to: &partition)
            }
        }
        let stripped = try RecordBatch(transactional.batch).withoutProducer()
        #expect(
            try send(.write(offsets: .zero..<Offset(1), batches: [stripped]), to: &partition)
                == .success(1)
        )
        #expect(partition.activeProducers.isEmpty)
    }

    @Test func storedCommandsAndSnapshotsStayReadable() throws {
        func numbers(_ values: UInt8...) -> [UInt8] {
            values.flatMap { [$0, 0, 0, 0, 0, 0, 0, 0] }
        }
        #expect(
            try ImportCommand(decoding: ByteSlice([1] + numbers(7))) == .begin(logStart: Offset(7))
        )
        #expect(
            try ImportCommand(decoding: ByteSlice([2] + numbers(7, 9)))
                == .write(offsets: Offset(7)..<Offset(9), batches: [])
        )
        #expect(try ImportCommand(decoding: ByteSlice([3])) == .finish)
        let states: [([UInt8], PartitionImportState)] = [
            ([], .unused), ([1] + numbers(5), .active(timestamp: 5)), ([2], .finished),
        ]
        for (suffix, state) in states {
            var assembler = PartitionAssembler()
            try assembler.receive(ByteSlice([16] + numbers(7, 7, 7, 0, 0, 1) + suffix))
            let partition = try assembler.finished()
            #expect(partition.imports == state)
        }
    }

    private var produced: ByteSlice {
        var builder = BatchBuilder()
        builder.add(key: "key", value: "produced", timestamp: 1)
        return builder.batch
    }
}

private func decoded(_ batch: RecordBatch) throws -> [Record] {
    var reader = batch.records(in: try batch.decompressedPayload())
    var records: [Record] = []
    while let record = try reader.next() { records.append(record) }
    return records
}

/// A batch as compaction leaves it, with its `maxTimestamp` unset; every fifth offset is a tombstone.
private func sparseBatch(
    at base: Int64,
    span: Int64,
    _ deltas: [Int64],
    _ codec: CompressionCodec
) throws -> RecordBatch {
    var payload: [UInt8] = []
    for delta in deltas {
        let offset = base + delta
        let value: [UInt8] = offset % 5 == 0 ? [1] : [2, UInt8(truncatingIfNeeded: offset)]
        let zigzag = UInt8(2 * delta)
        let body: [UInt8] = [0, zigzag, zigzag, 2, UInt8(offset % 7)] + value + [0]
        payload += [UInt8(2 * body.count)] + body
    }
    var header = ByteWriter()
    header.integer(base.byteSwapped)
    header.integer(Int32(49).byteSwapped)
    header.integer(Int32(0))
    header.byte(2)
    header.integer(Int32(0))
    header.integer(Int16(0))
    header.integer(Int32(span - 1).byteSwapped)
    header.integer((1_000 + base).byteSwapped)
    header.slice(ByteSlice([UInt8](repeating: 0xff, count: 22)))
    header.integer(Int32(deltas.count).byteSwapped)
    let compressed = try #require(codec.compressed(ByteSlice(payload)))
    return try RecordBatch(header.slice).withPayload(compressed, codec: codec)
}
