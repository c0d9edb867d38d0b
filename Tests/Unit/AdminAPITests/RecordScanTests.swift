import MartletCheckers
import MartletClientCore
import MartletOperations
import Testing

@testable import MartletAdminAPI
@testable import MartletModel
@testable import MartletStreams

@Suite struct RecordScanTests {
    /// Partitions with gaps, as compaction and aborted transactions leave them; timestamps are unique.
    private struct Topic {
        var logs: [Int32: [Record]] = [:]
        var ends: [Int32: Int64] = [:]
        var random: SeededGenerator

        init(seed: UInt64, recordCount: Int) {
            random = SeededGenerator(seed: seed)
            let count = Int32.random(in: 1...4, using: &random)
            for index in 0..<count { (logs[index], ends[index]) = ([], 0) }
            for time in 0..<Int64(recordCount) {
                let index = Int32.random(in: 0..<count, using: &random)
                let gap: Int64 = Int.random(in: 0..<400, using: &random) == 0 ? 100_000 : time % 2
                let offset = ends[index, default: 0] + gap
                logs[index]?.append(Record(offset: Offset(offset), timestamp: time, headers: .none))
                ends[index] = offset + 1
            }
            // The last offsets may be transaction markers.
            ends = ends.mapValues { $0 + 2 }
        }

        /// Like a broker, it has room for at least one partition.
        mutating func fetch(_ offsets: [Int32: Int64]) -> [Int32: FetchedPartition] {
            var fetched: [Int32: FetchedPartition] = [:]
            for (index, offset) in offsets.sorted(by: { $0.key < $1.key }) {
                let rest = (logs[index] ?? []).drop { $0.offset.number < offset }
                let records = rest.prefix(Int.random(in: 1...300, using: &random))
                let next = rest.dropFirst(records.count).first?.offset.number ?? ends[index] ?? 0
                fetched[index] =
                    fetched.isEmpty || Bool.random(using: &random)
                    ? FetchedPartition(records: Array(records), nextOffset: next)
                    : FetchedPartition(records: [], nextOffset: offset)
            }
            return fetched
        }

        /// The timestamps of all pages, with a filter that keeps every `step`th record.
        mutating func readAll(isBackward: Bool, limit: Int, step: Int64, isLate: Bool) -> [Int64] {
            var (ranges, times) = (ends.mapValues { 0..<$0 }, [Int64]())
            for _ in 0..<20_000 {
                var scan = RecordScan<Int64>(ranges, isBackward: isBackward, limit: limit) {
                    record,
                    _ in
                    record.timestamp % step == 0 ? (record.timestamp, 1) : nil
                }
                while case let offsets = scan.nextFetch(isLate: isLate), !offsets.isEmpty {
                    scan.receive(fetch(offsets), for: offsets)
                }
                #expect(scan.items.count <= limit && scan.unavailable.isEmpty)
                #expect(isLate || !scan.hasMore || scan.items.count == limit)
                (ranges, times) = (scan.remaining, times + scan.items)
                if !scan.hasMore { return times }
            }
            Issue.record("the pages do not end")
            return times
        }
    }

    @Test(arguments: UInt64(1)...6, [false, true])
    func pagesCoverEveryRecordOnceAndInOrder(seed: UInt64, isBackward: Bool) {
        for (count, limit, step) in [(0, 5, 1), (300, 7, 1), (7_000, 3, 2_500)] {
            var topic = Topic(seed: seed, recordCount: count)
            let expected = Array(stride(from: 0, to: Int64(count), by: step))
            let times = topic.readAll(
                isBackward: isBackward,
                limit: limit,
                step: Int64(step),
                isLate: false
            )
            #expect(times == (isBackward ? expected.reversed() : expected))
        }
    }

    @Test(arguments: [false, true])
    func pagesThatEndEarlyStillAdvanceAndLoseNothing(isBackward: Bool) {
        for seed in UInt64(1)...5 {
            var topic = Topic(seed: seed, recordCount: 100)
            let times = topic.readAll(isBackward: isBackward, limit: 500, step: 1, isLate: true)
            #expect(times.sorted() == Array(0..<100))
        }
    }

    @Test func aPartitionThatDoesNotAnswerKeepsItsPosition() {
        var scan = RecordScan<Int64>([0: 0..<1, 1: 3..<9], isBackward: false, limit: 9) {
            record,
            _ in
            (record.timestamp, 1)
        }
        let record = Record(offset: Offset(0), timestamp: 7, headers: .none)
        let offsets = scan.nextFetch()
        scan.receive([0: FetchedPartition(records: [record], nextOffset: 1)], for: offsets)
        let rest = scan.nextFetch()
        #expect(rest.isEmpty)
        #expect(scan.items == [7] && !scan.hasMore && scan.remaining == [0: 1..<1, 1: 3..<9])
    }

    @Test func aPostponedRecordStartsTheNextPage() {
        var scan = RecordScan<Int64>([0: 0..<4], isBackward: false, limit: 9) { record, _ in
            (record.timestamp, 1)
        }
        let times: [Int64] = [0, 1, 2, 3]
        let records = times.map { Record(offset: Offset($0), timestamp: $0, headers: .none) }
        let verdicts: [ScanVerdict] = [.skip, .keep, .postpone, .keep]
        let offsets = scan.nextFetch()
        scan.receive([0: FetchedPartition(records: records, nextOffset: 4)], for: offsets)
        let rest = scan.nextFetch { verdicts[Int($0)] }
        #expect(rest.isEmpty && scan.items == [1])
        #expect(scan.remaining == [0: 2..<4])
    }

    @Test func cursorsRoundTrip() throws {
        let cursor = OffsetCursor(positions: [0, 1 << 52, OffsetCursor.end, 127], topicTag: 7)
        #expect(try OffsetCursor(decoding: Cursor.bytes(of: cursor.text)) == cursor)
        #expect(throws: APIError.self) { try OffsetCursor(decoding: ByteSlice([0x80])) }
    }
}
