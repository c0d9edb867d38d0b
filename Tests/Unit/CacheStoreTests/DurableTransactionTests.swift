import MartletController
import MartletFormats
import MartletModel
import Testing

@testable import MartletCacheStore

@Suite struct DurableTransactionTests {
    enum Fault: CaseIterable {
        case coordinatorFails, replyLost, requestLost, rejected, settledMeanwhile
    }

    /// Their slots are in the partitions 2, 0 and 1 of three.
    private static let keys = ["a", "b", "c"]

    private static func values(in partitions: DurablePartitions) throws -> [Reply?] {
        try keys.map { try partitions.run("get \($0)") }
    }

    /// A commit on three partitions has seven batches.
    @Test(arguments: Fault.allCases, 0..<8)
    func aFaultAtAnyBatchLeavesAllOrNothing(fault: Fault, number: Int) throws {
        let partitions = DurablePartitions(count: 3)
        let unit = try partitions.spanning(Self.keys.map { "set \($0) new" })
        let outcome = try partitions.drive(unit) { count, batch in
            guard count == number else { return try partitions.execute(batch) }
            switch fault {
            case .coordinatorFails: return nil
            case .requestLost: return .unknown
            case .rejected: return .rejected
            case .replyLost:
                _ = try partitions.execute(batch)
                return .unknown
            case .settledMeanwhile:
                try partitions.settle()
                return try partitions.execute(batch)
            }
        }
        try partitions.settle()
        let values = try Self.values(in: partitions)
        let isApplied = values[0] == .bulk("new")
        #expect(values == Array(repeating: isApplied ? .bulk("new") : .null, count: 3))
        #expect(partitions.rowCount == (isApplied ? 3 : 0))
        #expect(isApplied || number <= 3)
        if case .replies = outcome { #expect(isApplied) }
        if outcome == .rejected { #expect(!isApplied) }
    }

    @Test(arguments: 0..<7)
    func aReadNeverSeesPartOfAWrite(startsAt number: Int) throws {
        for pause in 0..<6 {
            let partitions = DurablePartitions(count: 3)
            let write = try partitions.spanning(Self.keys.map { "set \($0) new" })
            let read = try partitions.spanning(Self.keys.map { "get \($0)" })
            let outcome = try partitions.drive(read) { count, batch in
                guard count == pause else { return try partitions.execute(batch) }
                try partitions.drive(write) { $0 > number ? nil : try partitions.execute($1) }
                return try partitions.execute(batch)
            }
            if case .replies(let replies) = outcome { #expect(Set(replies).count == 1) }
            #expect(number < 6 || outcome != .rejected)
        }
    }

    @Test(arguments: [(3, 2), (20_000, 6)])
    func aLargeUnitGetsMoreTimeToCommit(count: Int, seconds: Int) throws {
        let partitions = DurablePartitions(count: 3)
        let unit = try partitions.spanning(
            Self.keys.map { "set \($0) 1" } + (3..<count).map { "set k\($0) 1" }
        )
        try partitions.drive(unit) { $0 == 0 ? try partitions.execute($1) : nil }
        #expect(partitions.records[0].map { Int($0.seconds) } == [seconds])
    }

    @Test(arguments: [(2, true), (20, true), (70, false)])
    func aSlowUnitIsPreparedAgainWithMoreTime(seconds: Int, succeeds: Bool) throws {
        let partitions = DurablePartitions(count: 3)
        let unit = try partitions.spanning(Self.keys.map { "incr \($0)" })
        let outcome = try partitions.drive(unit) { _, batch in
            if case .prepare(let record, _) = batch.durable?.action,
                batch.durable?.partition.index == 2
            {
                partitions.delay += UInt64(seconds) * 1_000_000_000
                if seconds >= record.seconds { try partitions.settle() }
            }
            return try partitions.execute(batch)
        }
        #expect(outcome == (succeeds ? .replies([":1\r\n", ":1\r\n", ":1\r\n"]) : .rejected))
        let value: Reply = succeeds ? .bulk("1") : .null
        #expect(try Self.values(in: partitions) == [value, value, value])
    }

    @Test func aChangedWatchedKeyStopsAllPartitions() throws {
        let partitions = DurablePartitions(count: 3)
        let version = try #require(try partitions.run("keyversion a")?.integer)
        try partitions.run("set a other")
        let unit = try partitions.spanning(["checkversion a \(version)", "set b new", "set c new"])
        #expect(try partitions.drive(unit) == .replies(Array(repeating: .failedCheck, count: 3)))
        #expect(try Self.values(in: partitions) == [.bulk("other"), .null, .null])
    }

    @Test func aScanShowsEveryKeyThatExistsThroughout() throws {
        let partitions = DurablePartitions(count: 5)
        for number in 0..<300 { try partitions.run("set k\(number) 1") }
        let options = try ScanOptions(Request(["scan", "0", "count", "7"]), of: .scan)
        var (cursor, found, calls) = (UInt64(0), [ByteSlice](), 0)
        repeat {
            let listing = DurableListing(
                .scan(options, cursor: cursor),
                in: [partitions.prefix],
                database: 0,
                of: .default
            )
            guard case .replies(let replies) = try partitions.drive(listing) else { break }
            let page = replies[0].decoded.elements
            (cursor, calls) = (UInt64(page[0].integer ?? 0), calls + 1)
            found += page[1].elements.compactMap(\.bytes)
            for line in ["set new\(calls) 1", "del new\(calls / 2)"] { try partitions.run(line) }
        } while cursor != 0 && calls < 100
        #expect(found.filter { $0.hasPrefix("k") }.count == 300 && Set(found).count == found.count)
        #expect((43..<60).contains(calls))
    }

    @Test func aFlushDoesNotSucceedWhileOneOfItsBatchesMayStillArrive() throws {
        let partitions = DurablePartitions(count: 3)
        let flush = DurableListing(
            .clear(isAllDatabases: true),
            in: [partitions.prefix],
            database: 0,
            of: .default
        )
        let outcome = try partitions.drive(flush) {
            $0 == 1 ? .unknown : try partitions.execute($1)
        }
        #expect(String(describing: outcome).contains("flush again"))
    }

    @Test func aListingWaitsForAnAcknowledgedTransaction() throws {
        let partitions = DurablePartitions(count: 3)
        let unit = try partitions.spanning(Self.keys.map { "set \($0) new" })
        try partitions.drive(unit) { unit.outcome == nil ? try partitions.execute($1) : nil }
        func count() throws -> UnitOutcome? {
            try partitions.drive(
                DurableListing(.count, in: [partitions.prefix], database: 0, of: .default)
            )
        }
        #expect(try count() == .rejected)
        try partitions.settle()
        #expect(try count() == .replies(["*1\r\n:3\r\n"]))
    }
}
