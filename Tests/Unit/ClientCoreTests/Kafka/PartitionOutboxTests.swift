import MartletBytes
import MartletModel
import MartletStreams
import Testing

@testable import MartletClientCore

struct PartitionOutboxTests {
    private static func outbox(batchBytes: Int = 1) -> PartitionOutbox {
        PartitionOutbox(ProducerID(7), ProducerEpoch(0), batchBytesWanted: batchBytes)
    }

    private static func record(_ number: Int) -> ProducedRecord {
        ProducedRecord(value: ByteSlice("\(number)"), timestamp: 1)
    }

    private static func send(
        _ outbox: inout PartitionOutbox
    ) throws -> (number: Int, records: ByteSlice) {
        let batch = outbox.next(emptying: true)
        return try #require(batch)
    }

    @Test func theFirstBatchGoesAlone() throws {
        var outbox = Self.outbox()
        for number in 0..<9 { outbox.add(Self.record(number)) }
        let first = try Self.send(&outbox)
        #expect(outbox.next(emptying: true) == nil)
        outbox.settle(first.number, .taken(offset: 0))
        var underWay = 0
        while outbox.next(emptying: true) != nil { underWay += 1 }
        #expect(underWay == PartitionOutbox.batchesUnderWayMax)
    }

    @Test func aBatchThatMayGrowWaitsForMoreUnlessAllIsToGo() {
        var outbox = Self.outbox(batchBytes: 1_000)
        outbox.add(Self.record(1))
        #expect(outbox.next(emptying: false) == nil)
        #expect(outbox.next(emptying: true) != nil)
        outbox.add(Self.record(2))
        #expect(outbox.byteCount > 0 && !outbox.isEmpty)
    }

    @Test func recordsBehindARefusedBatchTakeItsSequences() throws {
        var outbox = Self.outbox()
        for number in 0..<3 { outbox.add(Self.record(number)) }
        let first = try Self.send(&outbox)
        outbox.settle(first.number, .taken(offset: 0))
        let second = try Self.send(&outbox)
        let third = try Self.send(&outbox)
        #expect(outbox.settle(second.number, .refused) == 1)
        #expect(outbox.isBehindOthers(third.number))
        outbox.settle(third.number, .again)
        let again = try Self.send(&outbox)
        #expect(again.number == third.number)
        #expect(try RecordBatch(again.records).header.baseSequence == 1)
    }

    /// Requests and answers are lost, nodes refuse, leaders pause: each record that is not refused is
    /// in the log once, in its order.
    @Test(arguments: 0..<200)
    func whateverIsLostEachRecordIsTakenOnceAndInOrder(seed: UInt64) throws {
        var random = LoadRandom(seed: seed)
        var outbox = Self.outbox(batchBytes: 100)
        var log = NaiveLog()
        var underWay: [(number: Int, records: ByteSlice)] = []
        var sent = 0
        var refused: [Int] = []
        var steps = 0
        while sent < 60 || !outbox.isEmpty {
            steps += 1
            try #require(steps < 100_000)
            if sent < 60, random.next() % 3 != 0 {
                outbox.add(Self.record(sent))
                sent += 1
            }
            if let batch = outbox.next(emptying: random.next() % 4 == 0 || sent == 60) {
                underWay.append(batch)
            }
            guard !underWay.isEmpty, random.next() % 2 == 0 else { continue }
            let batch = underWay.removeFirst()
            switch random.next() % 10 {
            case 0: outbox.settle(batch.number, .again)
            case 1:
                _ = try log.take(batch.records)
                outbox.settle(batch.number, .again)
            default:
                switch try log.take(batch.records) {
                case .taken: outbox.settle(batch.number, .taken(offset: 0))
                case .tooEarly:
                    #expect(outbox.isBehindOthers(batch.number))
                    outbox.settle(batch.number, .again)
                case .refused(let numbers):
                    refused += numbers
                    outbox.settle(batch.number, .refused)
                }
            }
        }
        #expect(log.numbers == (0..<60).filter { !refused.contains($0) })
    }
}

/// A partition that takes a producer's batches in their order, and refuses each that holds a record
/// that ends in 13.
private struct NaiveLog {
    enum Answer {
        case taken
        case tooEarly
        case refused([Int])
    }

    private(set) var numbers: [Int] = []
    private var nextSequence: Int32 = 0
    private var isKnown = false

    mutating func take(_ bytes: ByteSlice) throws -> Answer {
        let batch = try RecordBatch(bytes)
        var reader = try #require(batch.records)
        var found: [Int] = []
        while let record = try reader.next() {
            found.append(try #require(Int(record.value?.text ?? "")))
        }
        if found.contains(where: { $0 % 100 == 13 }) { return .refused(found) }
        let sequence = batch.header.baseSequence
        guard !isKnown || sequence >= nextSequence else { return .taken }
        guard !isKnown || sequence == nextSequence else { return .tooEarly }
        isKnown = true
        nextSequence = sequence + Int32(found.count)
        numbers += found
        return .taken
    }
}
