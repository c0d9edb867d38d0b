import MartletCheckers
import MartletModel
import MartletStreams
import Testing

/// Replicas that compact when they like, against a list of all records.
struct CompactionModelTests {
    @Test(arguments: 0..<8)
    func everyReplicaKeepsTheLastValueOfEachKey(seed: Int) {
        var model = CompactionModel(seed: seed)
        #expect(model.firstDifference(steps: 120) == nil)
    }

    #if MARTLET_MUTANTS
    @Test(arguments: CompactionMutant.allCases)
    func everyPlantedBugIsFound(mutant: CompactionMutant) {
        let isFound = (0..<24).contains { seed in
            var model = CompactionModel(seed: seed)
            for index in model.replicas.indices {
                model.replicas[index].partition.compactionMutant = mutant
            }
            return model.firstDifference(steps: 250) != nil
        }
        #expect(isFound)
    }
    #endif
}

/// A partition and its batches as a disk has them.
struct CompactedReplica {
    var partition = Partition()
    var batches: [StoredBatch] = []
    var done = Compaction()

    /// Takes from the partition what it has more.
    mutating func flush() {
        let end = batches.last?.lastOffset.next ?? .zero
        let read = try? partition.read(from: end, bytesMax: .max, isolation: .readUncommitted)
        batches += read?.batches ?? []
    }

    /// Once; there may be more to do if there are many keys.
    mutating func compact(keysMax: Int) throws {
        flush()
        guard done != partition.compaction else { return }
        var compactor = Compactor(partition, keysMax: keysMax)
        for batch in batches where batch.lastOffset >= done.end {
            guard compactor.learn(batch, payload: batch.payload) else { break }
        }
        batches = try batches.compactMap { batch in
            switch compactor.left(of: batch, payload: batch.payload) {
            case .whole: batch
            case .nothing: nil
            case .part(let records): try batch.keeping(records, payload: records.payload)
            }
        }
        done = compactor.compaction
        partition.forgetCompacted(before: done.end)
    }

    /// Begins anew from its snapshot, which holds what the disk has not, from `start` on.
    mutating func restart(from start: Offset) throws {
        flush()
        let chunks = SnapshotTests.chunks(of: partition, from: start.number)
        var back = try SnapshotTests.assembled(chunks)
        #if MARTLET_MUTANTS
        back.compactionMutant = partition.compactionMutant
        #endif
        swap(&partition, &back)
    }

    /// What a consumer has that reads committed records from the start on.
    func consumedFromDisk() -> [ConsumedRecord] {
        let end = partition.lastStableOffset
        let aborted = partition.abortedTransactions(in: .zero..<end)
        return Self.consumed(batches.filter { $0.lastOffset < end }, aborted)
    }

    func consumedFromMemory() throws -> [ConsumedRecord] {
        let read = try partition.read(
            from: partition.memoryStartOffset,
            bytesMax: .max,
            isolation: .readCommitted
        )
        return Self.consumed(read.batches, read.abortedTransactions)
    }

    /// As Java's consumer does it.
    private static func consumed(
        _ batches: [StoredBatch],
        _ aborted: [AbortedTransaction]
    ) -> [ConsumedRecord] {
        var waiting = aborted.sorted { $0.firstOffset < $1.firstOffset }
        var aborting: Set<ProducerID> = []
        var found: [ConsumedRecord] = []
        for batch in batches {
            guard let header = batch.header else { continue }
            while let next = waiting.first, next.firstOffset <= batch.lastOffset {
                aborting.insert(next.producerID)
                waiting.removeFirst()
            }
            guard !header.attributes.isControl else {
                if batch.isAbort { aborting.remove(header.producerID) }
                continue
            }
            if header.attributes.isTransactional, aborting.contains(header.producerID) { continue }
            found += batch.allRecords.map { ($0.offset.number, $0.key, $0.value) }
        }
        return found
    }
}

typealias ConsumedRecord = (offset: Int64, key: ByteSlice?, value: ByteSlice?)

extension StoredBatch {
    fileprivate var payload: ByteSlice { received[RecordBatchHeader.byteCount..<byteCount] }

    var allRecords: [Record] {
        guard let batch = try? RecordBatch(stamped), var reader = batch.records else { return [] }
        var records: [Record] = []
        while let record = try? reader.next() { records.append(record) }
        return records
    }

    fileprivate var isAbort: Bool {
        allRecords.first.flatMap { ControlRecord($0) }?.verdict == .abort
    }
}

struct CompactionModel {
    var replicas = [CompactedReplica(), CompactedReplica()]
    private var random: SeededGenerator
    private var time: Int64 = 0
    private var offset: Int64 = 0

    /// All that was ever written, but for markers.
    private var written: [Written] = []
    private var markers: [Int64] = []

    /// Each of the two transactional producers' first offset, while it has one open.
    private var open: [Int64: Int64] = [:]
    private var sequences: [Int64: Int32] = [:]
    private var compactions: [(end: Int64, time: Int64)] = []

    private static let tombstoneMilliseconds: Int64 = 1_000

    private struct Written {
        var offset: Int64
        var producer: Int64
        var key: ByteSlice
        var value: ByteSlice?

        /// Nil while that is open.
        var isCommitted: Bool?
    }

    init(seed: Int) { random = SeededGenerator(seed: seed) }

    private mutating func pick(_ bound: Int64) -> Int64 {
        Int64.random(in: 0..<bound, using: &random)
    }

    mutating func firstDifference(steps: Int) -> String? {
        do {
            for number in 0..<steps {
                time += pick(200)
                try step()
                if let difference = try readDifference() {
                    return "step \(number): \(difference)"
                }
            }
            // At the end both have done what the log says.
            for index in replicas.indices {
                while replicas[index].done != replicas[index].partition.compaction {
                    try replicas[index].compact(keysMax: 5)
                }
            }
            return try readDifference() ?? restDifference()
        } catch {
            return "\(error)"
        }
    }

    private mutating func step() throws {
        switch pick(12) {
        case 0..<7: try append(producer: -1)
        case 7, 8: try append(producer: 1 + pick(2))
        case 9: try endTransaction(of: 1 + pick(2))
        case 10: try compact()
        case 11 where pick(4) == 0:
            let index = Int(pick(2))
            let end = replicas[index].partition.highWatermark
            try replicas[index].restart(from: pick(2) == 0 ? end : Offset(pick(offset + 1)))
        default: try replicas[Int(pick(2))].compact(keysMax: Int(3 + pick(10)))
        }
    }

    private mutating func append(producer: Int64) throws {
        let isTransactional = producer > 0
        let sequence = sequences[producer, default: 0]
        var builder = BatchBuilder(
            attributes: BatchAttributes(isTransactional: isTransactional),
            producerID: ProducerID(producer),
            producerEpoch: ProducerEpoch(isTransactional ? 0 : -1),
            baseSequence: isTransactional ? sequence : -1
        )
        if isTransactional, open[producer] == nil { open[producer] = offset }
        let count = 1 + pick(4)
        for index in 0..<count {
            let name = "key \(pick(8))"
            // Some keys are too long to stand for themselves.
            let key = ByteSlice(pick(2) == 0 ? name : name + " with a name that is long")
            let value = pick(4) == 0 ? nil : ByteSlice("\(offset + index)")
            builder.add(key: key, value: value, timestamp: time + pick(50))
            written.append(
                Written(
                    offset: offset + index,
                    producer: producer,
                    key: key,
                    value: value,
                    isCommitted: isTransactional ? nil : true
                )
            )
        }
        sequences[producer] = sequence + Int32(count)
        for index in replicas.indices {
            try replicas[index].partition.take(builder.batch, at: time)
        }
        offset += count
    }

    private mutating func endTransaction(of producer: Int64) throws {
        let verdict: TransactionVerdict = pick(2) == 0 ? .commit : .abort
        let end = TransactionMarker(
            producerID: ProducerID(producer),
            producerEpoch: ProducerEpoch(0),
            verdict: verdict,
            coordinatorEpoch: 0,
            timestamp: time,
            isEpochOwn: false
        )
        var isWritten = false
        for index in replicas.indices {
            isWritten = try !replicas[index].partition.end(end, at: time).isRepeated
        }
        guard isWritten else { return }
        markers.append(offset)
        offset += 1
        open[producer] = nil
        for index in written.indices
        where written[index].producer == producer && written[index].isCommitted == nil {
            written[index].isCommitted = verdict == .commit
        }
    }

    private mutating func compact() throws {
        // As its leader would choose it, and now and then more than may be.
        let end = pick(3) == 0 ? pick(offset + 2) : replicas[0].partition.compactableEnd.number
        let bound = min(open.values.min() ?? .max, offset)
        let command = PartitionCommand.compact(
            before: Offset(end),
            tombstoneMilliseconds: Self.tombstoneMilliseconds
        )
        var isTaken = false
        for index in replicas.indices {
            let outcome = replicas[index].partition.apply(
                command,
                epoch: LeaderEpoch(1),
                at: GroupTime(time)
            )
            if case .success = outcome { isTaken = true }
        }
        guard isTaken == (end <= bound) else {
            throw Difference("a compaction before \(end) of \(bound): \(isTaken)")
        }
        if isTaken { compactions.append((end, time)) }
    }

    private struct Difference: Error, CustomStringConvertible {
        let description: String

        init(_ description: String) { self.description = description }
    }

    /// Whoever reads from the start, whatever was compacted until then, ends with the same values.
    private mutating func readDifference() throws -> String? {
        let stable = open.values.min() ?? offset
        var expected: [ByteSlice: ByteSlice] = [:]
        for record in written where record.offset < stable && record.isCommitted == true {
            expected[record.key] = record.value
        }
        for index in replicas.indices {
            replicas[index].flush()
            var values: [ByteSlice: ByteSlice] = [:]
            for record in replicas[index].consumedFromDisk() {
                guard let key = record.key else { return "a record without a key" }
                values[key] = record.value
            }
            guard values == expected else {
                return "replica \(index) reads \(values), not \(expected)"
            }
            guard replicas[index].batches.last?.lastOffset.number ?? -1 == offset - 1 else {
                return "replica \(index) does not end at \(offset)"
            }
            let start = replicas[index].partition.memoryStartOffset.number
            let inMemory = try replicas[index].consumedFromMemory().map(\.offset)
            let committed = written.filter {
                $0.offset >= start && $0.offset < stable && $0.isCommitted == true
            }
            guard inMemory == committed.map(\.offset) else {
                return "replica \(index) has \(inMemory) in memory from \(start) on"
            }
        }
        return nil
    }

    /// What is left, record by record.
    private func restDifference() -> String? {
        let end = compactions.map(\.end).max() ?? 0
        let expected = written.filter { record in
            // The one before the end stays, whatever it is.
            guard record.offset < end - 1 else { return true }
            guard record.isCommitted == true else { return false }
            let isReplaced = written.contains {
                $0.key == record.key && $0.isCommitted == true && $0.offset < end
                    && $0.offset > record.offset
            }
            return !isReplaced && (record.value != nil || !isExpired(record.offset))
        }
        let expectedMarkers = markers.filter { $0 >= end - 1 || !isExpired($0) }
        for (index, replica) in replicas.enumerated() {
            let markers = replica.batches
                .filter { $0.header?.attributes.isControl ?? false }.map(\.baseOffset.number)
            guard markers == expectedMarkers else {
                return "replica \(index) has the markers \(markers), not \(expectedMarkers)"
            }
            let left = replica.batches
                .filter { !($0.header?.attributes.isControl ?? true) }
                .flatMap(\.allRecords)
            guard left.map(\.offset.number) == expected.map(\.offset),
                left.map(\.value) == expected.map(\.value), left.map(\.key) == expected.map(\.key)
            else {
                return "replica \(index) has \(left.map(\.offset)), not \(expected.map(\.offset))"
            }
        }
        return nil
    }

    /// Whether a tombstone was to be compacted for long enough by the last time that anything was.
    private func isExpired(_ offset: Int64) -> Bool {
        guard let first = compactions.first(where: { $0.end > offset }), let last = compactions.last
        else { return false }
        return last.time - first.time >= Self.tombstoneMilliseconds
    }
}
