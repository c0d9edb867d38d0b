import MartletHost
import MartletKafkaWire
import MartletModel
import MartletStreams
import Testing

@testable import MartletBackup

/// A partition with interleaved transactions, which serves fetches as a broker does.
private struct ModelLog: PartitionSource {
    struct Entry {
        var offset: Int64
        var bytes: ByteSlice

        /// Nil for a marker.
        var key: Int?

        /// The index into `transactions`.
        var transaction: Int?
    }

    struct Transaction {
        var producer: Int64
        var first: Int64
        var marker: (offset: Int64, isCommit: Bool)?
    }

    var entries: [Entry] = []
    var transactions: [Transaction] = []
    var start: Int64 = 0
    var end: Int64 = 0
    var seed: UInt64
    var valuePrefix = "at"

    /// A second passes with every four offsets.
    static let firstSecond: Int64 = 1_800_000_000
    static func second(of offset: Int64) -> Int64 { firstSecond + offset / 4 }

    var timeline: [AppendTimeline.Span] {
        stride(from: 0, to: end, by: 4).map {
            let second = UInt32(Self.second(of: $0))
            return AppendTimeline.Span(first: second, last: second, end: Offset(min($0 + 4, end)))
        }
    }

    var stableEnd: Int64 { max(start, transactions.first { $0.marker == nil }?.first ?? end) }

    mutating func next(_ bound: Int) -> Int {
        seed = seed &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
        return Int(seed >> 33) % bound
    }

    /// Producer 0 uses no transactions.
    mutating func grow(by count: Int, producers: Int = 4) {
        for _ in 0..<count {
            let producer = Int64(next(producers))
            var open = transactions.firstIndex { $0.producer == producer && $0.marker == nil }
            if let open, next(3) == 0 {
                let isCommit = next(3) > 0
                transactions[open].marker = (end, isCommit)
                let marker = ControlRecord(
                    verdict: isCommit ? .commit : .abort,
                    coordinatorEpoch: 0
                )
                let bytes = marker.batch(
                    producerID: ProducerID(producer),
                    producerEpoch: ProducerEpoch(0),
                    timestamp: Self.second(of: end) * 1_000
                )
                append(bytes, key: nil, in: nil)
                continue
            }
            if open == nil, producer > 0 {
                open = transactions.count
                transactions.append(Transaction(producer: producer, first: end))
            }
            var builder = BatchBuilder(
                attributes: BatchAttributes(isTransactional: producer > 0),
                producerID: ProducerID(producer),
                producerEpoch: ProducerEpoch(0),
                baseSequence: 0
            )
            builder.add(key: nil, value: ByteSlice("\(valuePrefix) \(end)"), timestamp: 0)
            append(builder.batch, key: next(12), in: open)
        }
    }

    private mutating func append(_ batch: ByteSlice, key: Int?, in transaction: Int?) {
        var writer = ByteWriter()
        writer.integer(end.byteSwapped)
        writer.slice(batch[8..<batch.count])
        entries.append(Entry(offset: end, bytes: writer.slice, key: key, transaction: transaction))
        end += 1
    }

    /// What a `read_committed` consumer gets if the open transactions abort.
    var committed: [Entry] {
        entries.filter { entry in
            entry.key != nil
                && entry.transaction.map { transactions[$0].marker?.isCommit == true } != false
        }
    }

    mutating func compact() {
        let stable = committed.filter { $0.offset < stableEnd }
        let replaced = stable.filter { old in
            stable.contains { $0.key == old.key && $0.offset > old.offset }
        }
        entries.removeAll { entry in replaced.contains { $0.offset == entry.offset } }
    }

    mutating func deleteRecords(before offset: Int64) {
        start = max(start, offset)
        entries.removeAll { $0.offset < offset }
    }

    func fetch(from position: Int64, committedOnly: Bool) -> FetchResponse.Partition? {
        guard position >= start else { return nil }
        let limit = committedOnly ? stableEnd : end
        var answer = FetchResponse.Partition()
        answer.highWatermark = end
        answer.records = ByteSlices(
            entries.filter { $0.offset >= position && $0.offset < limit }.prefix(5).map(\.bytes)
        )
        answer.abortedTransactions = transactions.filter {
            committedOnly && $0.marker?.isCommit == false && $0.marker?.offset ?? 0 >= position
        }.map { FetchResponse.AbortedTransaction(producerID: $0.producer, firstOffset: $0.first) }
        return answer
    }
}

@Suite struct PartitionCopierTests {
    let repository = BackupRepository(MemoryStore())

    /// Backs up a log that changes before and after the cut, and returns its state at the cut.
    private func backUp(
        _ log: inout ModelLog,
        _ mutability: PartitionCopier.Mutability,
        at second: Int64,
        isRestarted: Bool = false,
        committing: [ProducerID: Int64] = [:],
        change: (inout ModelLog, _ attempt: Int) -> Void
    ) async throws -> (summary: BackupSummary, cut: ModelLog) {
        var cut = log
        let summary = try await repository.backUp(at: second, runningSince: isRestarted ? .max : 0)
        { writer, tenant in
            let previous = writer.parent.tenants.first?.topics[0].partitions[0]
            var copier = PartitionCopier(
                writer,
                previous: previous,
                mutability: mutability,
                chunkBytes: 400
            )
            for attempt in 0... {
                let (start, stableEnd) = (log.start, log.stableEnd)
                change(&log, attempt)
                guard try await copier.catchUp(from: log, logStart: start, stableEnd: stableEnd)
                else { continue }
                change(&log, attempt)
                cut = log
                change(&log, attempt)
                let end = cut.end
                let finished = try await copier.finish(from: log, end: end, committing: committing)
                guard var partition = finished else { continue }
                partition.date(by: cut.timeline, compactedEnd: 0)
                tenant.topics = [BackupCatalog.Topic(name: "t", id: "1")]
                tenant.topics[0].partitions = [partition]
                return
            }
        }
        return (summary, cut)
    }

    private func offsets(in id: String) async throws -> [Int64] {
        let reader = try await BackupReader(id, in: repository, wrapper: nil)
        var offsets: [Int64] = []
        try await reader.forEach(reader.catalog().chunks) { chunk, bytes in
            for batch in try RecordBatch.all(in: bytes) {
                #expect(
                    !batch.header.attributes.isTransactional && batch.endOffset.number <= chunk.end
                )
                offsets.append(batch.header.baseOffset.number)
            }
        }
        return offsets
    }

    @Test(arguments: 1...25 as ClosedRange<UInt64>)
    func everyBackupHasExactlyWhatWasCommittedAtItsCut(seed: UInt64) async throws {
        var log = ModelLog(seed: seed)
        for second in 1...6 as ClosedRange<Int64> {
            let (summary, cut) = try await backUp(&log, .appendOnly, at: second) { log, attempt in
                log.grow(by: log.next(12))
                if attempt < 2, log.next(8) == 0 { log.deleteRecords(before: log.stableEnd - 2) }
            }
            let restored = try await offsets(in: summary.id).filter { $0 >= cut.start }
            #expect(restored == cut.committed.map(\.offset))
        }
    }

    @Test(arguments: 1...25 as ClosedRange<UInt64>)
    func compactionNeverCostsAKeyItsValueAtTheCut(seed: UInt64) async throws {
        var log = ModelLog(seed: seed)
        for second in 1...6 as ClosedRange<Int64> {
            let (summary, cut) = try await backUp(&log, .compacted, at: second) { log, attempt in
                log.grow(by: log.next(20))
                if attempt < 3 { log.compact() }
            }
            let restored = try await offsets(in: summary.id)
            let latest = Dictionary(cut.committed.map { ($0.key, $0.offset) }) { $1 }
            #expect(Set(latest.values).isSubset(of: restored))
            #expect(restored == Set(restored).sorted() && restored.allSatisfy { $0 < cut.end })
        }
    }

    @Test(arguments: [PartitionCopier.Mutability.appendOnly, .compacted])
    func onlyNewRecordsAreUploaded(mutability: PartitionCopier.Mutability) async throws {
        var log = ModelLog(seed: 1)
        log.grow(by: 100, producers: 1)
        let first = try await backUp(&log, mutability, at: 1) { _, _ in }.summary
        log.grow(by: 2, producers: 1)
        let second = try await backUp(&log, mutability, at: 2) { _, _ in }.summary
        let names = try await repository.manifest(second.id).objects.keys
        #expect(names.count { !$0.hasPrefix(first.id) } == 2, "one chunk and the catalog")
        #expect(try await offsets(in: second.id) == Array(0..<102))
    }

    /// After a restart even an equal last batch proves nothing; without one, a clone took the parent.
    @Test(arguments: [true, false], [5, 10])
    func aRolledBackLogIsCopiedAgain(isRestarted: Bool, newCount: Int) async throws {
        var log = ModelLog(seed: 1)
        log.grow(by: 60, producers: 1)
        var lost = log
        lost.valuePrefix = "no"
        lost.grow(by: 9, producers: 1)
        if isRestarted { lost.valuePrefix = log.valuePrefix }
        lost.grow(by: 1, producers: 1)
        _ = try await backUp(&lost, .appendOnly, at: 1) { _, _ in }
        log.grow(by: newCount, producers: 1)
        log.deleteRecords(before: 5)
        let id = try await backUp(&log, .appendOnly, at: 2, isRestarted: isRestarted) { _, _ in }
            .summary.id
        let reader = try await BackupReader(id, in: repository, wrapper: nil)
        var payloads: [ByteSlice] = []
        try await reader.forEach(reader.catalog().chunks) {
            payloads += try RecordBatch.all(in: $1).map(\.payload)
        }
        let expected = try log.entries.map { try RecordBatch($0.bytes).payload }
        let shared = reader.manifest.objects.keys.count { !$0.hasPrefix(id) }
        #expect(payloads == expected)
        #expect(shared >= 8)
    }

    @Test func aCommitThatWasDecidedAtTheCutNeedsNoMarker() async throws {
        var log = ModelLog(seed: 1)
        while log.transactions.count(where: { $0.marker == nil }) < 2 { log.grow(by: 1) }
        let index = try #require(log.transactions.firstIndex { $0.marker == nil })
        let committing = [ProducerID(log.transactions[index].producer): Int64(0)]
        let id = try await backUp(&log, .appendOnly, at: 1, committing: committing) { _, _ in }
            .summary.id
        log.transactions[index].marker = (log.end, true)
        #expect(try await offsets(in: id) == log.committed.map(\.offset))
    }

    @Test(arguments: 1...5 as ClosedRange<UInt64>)
    func aRestoreToATimeHasWhatWasCommittedByThen(seed: UInt64) async throws {
        var (log, id) = (ModelLog(seed: seed), "")
        for second in 1...3 as ClosedRange<Int64> {
            log.grow(by: 40)
            id = try await backUp(&log, .appendOnly, at: second) { _, _ in }.summary.id
        }
        let reader = try await BackupReader(id, in: repository, wrapper: nil)
        for second in ModelLog.firstSecond...ModelLog.second(of: log.end) + 1 {
            var tenant = try await reader.catalog().tenants[0]
            let notes = try await tenant.truncate(after: second * 1_000, reading: reader)
            let partition = tenant.topics[0].partitions[0]
            var restored: [Int64] = []
            try await reader.forEach(partition.chunks) {
                restored += try partition.restoredBatches(in: $1).map(\.header.baseOffset.number)
            }
            let expected = log.committed.filter { entry in
                let marker = entry.transaction.flatMap { log.transactions[$0].marker?.offset }
                return ModelLog.second(of: marker ?? entry.offset) < second
            }
            #expect(restored == expected.map(\.offset) && notes.isEmpty)
            #expect(restored.allSatisfy { $0 < partition.end })
        }
    }

    @Test func aRestoreToATimeRoundsALittleAndOtherwiseRefuses() async throws {
        var log = ModelLog(seed: 1)
        log.grow(by: 8, producers: 1)
        let id = try await backUp(&log, .appendOnly, at: 1) { _, _ in }.summary.id
        let reader = try await BackupReader(id, in: repository, wrapper: nil)
        let start = UInt32(ModelLog.firstSecond)
        func outcome(
            _ seconds: ClosedRange<UInt32>?,
            compactedEnd: Int64 = 0
        ) async throws -> String {
            var tenant = try await reader.catalog().tenants[0]
            tenant.topics[0].partitions[0].timeline = nil
            if let seconds {
                let (first, last) = (seconds.lowerBound, seconds.upperBound)
                tenant.topics[0].partitions[0].date(
                    by: [AppendTimeline.Span(first: first, last: last, end: Offset(8))],
                    compactedEnd: compactedEnd
                )
            }
            do {
                let time = Int64(start + 90) * 1_000
                return try await tenant.truncate(after: time, reading: reader).joined()
            } catch let error as CLIError {
                return error.cause
            }
        }
        #expect(
            try await outcome(start + 60...start + 119).hasSuffix("before 2027-01-15T08:01:00Z")
        )
        #expect(
            try await outcome(start...start + 599).hasSuffix("08:00:00Z and 2027-01-15T08:10:00Z")
        )
        #expect(try await outcome(0...start + 100).contains("imported"))
        #expect(try await outcome(nil).contains("did not record commit times"))
        #expect(try await outcome(start + 95...start + 95, compactedEnd: 4).contains("compacted"))
    }

    @Test func frequentBackupsDoNotAccumulateSmallChunks() async throws {
        var log = ModelLog(seed: 1)
        var id = ""
        for second in 1...40 as ClosedRange<Int64> {
            log.grow(by: 1, producers: 1)
            id = try await backUp(&log, .appendOnly, at: second) { _, _ in }.summary.id
        }
        #expect(try await repository.manifest(id).objectCount < 24)
        #expect(try await offsets(in: id) == Array(0..<40))
    }
}
