import MartletCheckers
import MartletModel
import MartletStreams
import Testing

/// Whatever bytes come, nothing traps, and what is taken is bounded by them.
struct GarbageTests {
    private static func garbage(_ random: inout SeededGenerator) -> ByteSlice {
        let count = Int.random(in: 0...200, using: &random)
        return ByteSlice((0..<count).map { _ in UInt8.random(in: 0...255, using: &random) })
    }

    /// Some bytes of something sound changed, lost or doubled.
    private static func mangled(_ bytes: ByteSlice, _ random: inout SeededGenerator) -> ByteSlice {
        var array = bytes.array
        for _ in 0..<Int.random(in: 1...4, using: &random) where !array.isEmpty {
            let place = Int.random(in: 0..<array.count, using: &random)
            switch Int.random(in: 0..<4, using: &random) {
            case 0: array[place] = UInt8.random(in: 0...255, using: &random)
            case 1: array[place] = [0, 1, 0x7f, 0x80, 0xff].randomElement(using: &random) ?? 0
            case 2: array.removeSubrange(place...)
            default: array.insert(contentsOf: array[place...].prefix(9), at: place)
            }
        }
        return ByteSlice(array)
    }

    private static func read(_ batch: RecordBatch) {
        guard var records = batch.records else { return }
        var count = 0
        while let record = try? records.next() {
            count += 1 + record.headers.map { $0.name.count }.count
        }
        #expect(count <= batch.bytes.count)
    }

    private static func validate(_ bytes: ByteSlice, under rules: ProduceRules, now: Int64) {
        guard let batch = try? RecordBatch.produced(bytes, under: rules) else { return }
        _ = try? batch.validateRecords(in: batch.payload, under: rules, now: now)
    }

    /// What is wrong with a batch's records, by one who reads them all.
    private static func fault(of batch: RecordBatch) -> BatchError? {
        guard var records = batch.records else { return nil }
        var index: Int32 = 0
        while true {
            do {
                guard try records.next() != nil else { return nil }
            } catch {
                guard index < batch.header.recordCount else { return .invalid(.recordCount) }
                return .recordsInvalid([InvalidRecord(index: index, .malformed)])
            }
            index += 1
        }
    }

    @Test(arguments: 0..<10)
    func recordsAreTakenIfAReaderCanReadThem(seed: Int) throws {
        var random = SeededGenerator(seed: seed)
        var builder = BatchBuilder()
        for number in 0..<6 as Range<Int64> {
            let value = ByteSlice(
                [UInt8](repeating: 1, count: Int.random(in: 0...80, using: &random))
            )
            let headers: [(name: ByteSlice, value: ByteSlice?)] =
                number % 2 == 0 ? [("name", "x"), ("n", nil)] : []
            builder.add(
                key: number % 3 == 0 ? nil : "k",
                value: value,
                timestamp: 7,
                headers: headers
            )
        }
        let sound = builder.batch
        var refusedCount = 0
        for _ in 0..<2_000 {
            let place = Int.random(in: 61..<sound.count, using: &random)
            let byte = sound[place] &+ UInt8.random(in: 0...3, using: &random)
            let batch = try RecordBatch(changed(sound, at: place, to: byte, resealed: true))
            let expected = Self.fault(of: batch)
            if expected != nil { refusedCount += 1 }
            let found: BatchError?
            do throws(BatchError) {
                _ = try batch.validateRecords(in: batch.payload, under: ProduceRules(), now: 0)
                found = nil
            } catch {
                found = error
            }
            #expect(found == expected, "byte \(place) is \(byte)")
        }
        #expect(refusedCount > 100)
    }

    @Test(arguments: 0..<10)
    func batches(seed: Int) {
        var random = SeededGenerator(seed: seed)
        var builder = BatchBuilder(
            producerID: ProducerID(1),
            producerEpoch: ProducerEpoch(1),
            baseSequence: 3
        )
        for number in 0..<5 as Range<Int64> {
            builder.add(
                key: "key",
                value: "value",
                timestamp: number,
                headers: [("name", "x"), ("n", nil)]
            )
        }
        let sound = builder.batch
        for _ in 0..<500 {
            let bytes =
                Bool.random(using: &random) ? Self.garbage(&random) : Self.mangled(sound, &random)
            if let batch = try? RecordBatch(bytes) { Self.read(batch) }
            Self.validate(bytes, under: ProduceRules(), now: 5_000)
            _ = try? StoredBatch(stamped: bytes)
            _ = RecordBatch.byteCount(atStartOf: bytes)
            // With the checksum right again, what is behind it is reached.
            if bytes.count > 61, bytes.count == sound.count {
                let resealed = changed(bytes, at: 30, to: bytes[30], resealed: true)
                Self.validate(resealed, under: ProduceRules(), now: .max)
                Self.validate(
                    resealed,
                    under: ProduceRules(isCompacted: true),
                    now: 0
                )
                var partition = Partition()
                _ = partition.append(resealed, epoch: LeaderEpoch(1), at: .zero)
            }
        }
    }

    @Test(arguments: 0..<10)
    func commands(seed: Int) {
        var random = SeededGenerator(seed: seed)
        for _ in 0..<300 {
            let command = CommandTests.commands.randomElement(using: &random)?.encoded ?? .empty
            let bytes =
                Bool.random(using: &random) ? Self.garbage(&random) : Self.mangled(command, &random)
            guard let decoded = try? PartitionCommand(decoding: bytes) else { continue }
            var partition = Partition()
            _ = partition.apply(decoded, epoch: LeaderEpoch(1), at: GroupTime(1 << 53))
        }
    }

    @Test(arguments: 0..<10)
    func snapshots(seed: Int) throws {
        var random = SeededGenerator(seed: seed)
        var partition = Partition()
        for number in 0..<20 as Range<Int32> {
            let bytes = sequenced(
                number / 4,
                producer: Int64(number % 4),
                isTransactional: number % 4 > 1
            )
            try partition.take(bytes, epoch: number / 5)
        }
        _ = try partition.end(marker(.abort, producer: 2))
        let sound = SnapshotTests.chunks(of: partition)
        for _ in 0..<300 {
            var chunks = sound
            let place = Int.random(in: 0..<chunks.count, using: &random)
            chunks[place] = Self.mangled(chunks[place], &random)
            guard var back = try? SnapshotTests.assembled(chunks) else { continue }
            // What was believed can be lived with.
            _ = try? back.read(from: back.logStartOffset, bytesMax: .max, isolation: .readCommitted)
            _ = back.offset(for: .maxTimestamp, isolation: .readUncommitted)
            _ = back.append(sequenced(3, producer: 3), epoch: .init(.max), at: GroupTime(1 << 53))
            _ = back.write(marker(.commit, producer: 3), epoch: .init(.max), at: .zero)
            _ = back.deleteRecords(before: Offset(-1), at: .zero)
        }
    }
}
