import MartletController
import MartletFormats
import MartletModel
import Testing

@testable import MartletCacheStore

@Suite struct AllowanceTests {
    enum Home: CaseIterable { case durable, volatile }

    /// One home with a string, a list and a stream, whose values exceed `small`.
    private struct Site {
        let home: Home
        let store = Store(kilobytes: 1_024, .expiring)
        let partitions = DurablePartitions()

        init(_ home: Home) throws {
            self.home = home
            let large = AllowanceTests.large
            _ = try execute([
                "set s \(large)", "rpush l \(large) next", "xadd x 1-1 f \(large)",
                "xgroup create x g 0",
            ])
        }

        func execute(_ units: [String]..., within allowance: Allowance? = nil) throws -> BatchResult
        {
            var batch = try Batch(units)
            batch.allowance = allowance
            guard home == .durable else {
                let round = MemoryRound(on: store, of: .default, now: 1_000)
                return try #require(round.execute(batch, scripts: testScripts))
            }
            batch.durable = DurableStep(.execute, in: partitions.prefix.partition(0))
            return try partitions.execute(batch)
        }

        /// The hits and the misses.
        var lookups: [Int] {
            let all = partitions.counts + [KeyCounts().adding(store.counters, times: 1)]
            return [all.reduce(0) { $0 + $1.hits }, all.reduce(0) { $0 + $1.misses }]
        }

        /// What clients can see of the keys.
        func contents() throws -> [ByteSlice] {
            try execute([
                "get s", "pttl s", "get n", "lrange l 0 -1", "lrange m 0 -1", "xinfo groups x",
                "xpending x g - + 9", "dbsize",
            ]).separateReplies
        }
    }

    private static let large = String(repeating: "v", count: 2_000)
    private static let small = Allowance(bytes: 1_000, isStrict: true)

    private static let units: [[String]] = [
        ["getdel s"], ["getex s px 5000"], ["set s new get"], ["lpop l"], ["blpop l 0"],
        ["lmove l m left right"], ["xreadgroup group g c streams x >"],
        ["incr n", "rpush m a", "get s"],
        [
            "eval redis.call('incr','n');redis.call('publish','c','m');return_redis.call('lpop','l') 0"
        ],
    ]

    private func sizeAsked(by result: BatchResult) throws -> Int {
        let bytes: Int? = if case .needsMemory(let bytes) = result { bytes } else { nil }
        return try #require(bytes)
    }

    @Test(arguments: Home.allCases, units)
    func anUndoneUnitLeavesNothingAndThenTakesEffectOnce(home: Home, unit: [String]) throws {
        let (site, unlimited) = (try Site(home), try Site(home))
        let before = try site.contents()
        let bytes = try sizeAsked(by: site.execute(unit, within: Self.small))
        #expect(try site.contents() == before)

        let result = try site.execute(unit, within: Allowance(bytes: bytes, isStrict: true))
        #expect(try result == unlimited.execute(unit))
        let after = try site.contents()
        #expect(try after == unlimited.contents())
        #expect(after != before)
    }

    @Test(arguments: Home.allCases, [["mget s absent"], ["get absent", "lrange l 0 0"]])
    func aRepeatedReadIsCountedOnce(home: Home, unit: [String]) throws {
        let site = try Site(home)
        let before = site.lookups
        let bytes = try sizeAsked(by: site.execute(unit, within: Self.small))
        #expect(site.lookups == before)
        _ = try site.execute(unit, within: Allowance(bytes: bytes, isStrict: true))
        #expect(site.lookups == before.map { $0 + 1 })
    }

    @Test(arguments: Home.allCases)
    func aBatchEndsBeforeAUnitThatExceedsIt(home: Home) throws {
        let site = try Site(home)
        let result = try site.execute(["incr n"], ["lpop l"], ["incr n"], within: Self.small)
        #expect(result.separateReplies == [":1\r\n"])
        #expect(
            try site.execute(["get n", "llen l"]).separateReplies == ["$1\r\n1\r\n", ":2\r\n"]
        )
    }

    @Test(arguments: Home.allCases)
    func anUndoneWriteEndsNoWatch(home: Home) throws {
        let site = try Site(home)
        let replies = try site.execute(["keyversion l"]).separateReplies
        let version = try #require(replies.first?.decoded.integer)
        _ = try sizeAsked(
            by: site.execute(["checkversion l \(version)", "lpop l"], within: Self.small)
        )
        #expect(try site.execute(["checkversion l \(version)"]).separateReplies == [.passedCheck])
    }

    @Test(arguments: [(["lpop l"], false), (["get s", "flushdb"], true)])
    func aVolatileWriteThatCannotBeUndoneIsAnswered(unit: [String], isStrict: Bool) throws {
        let allowance = Allowance(bytes: Self.small.bytes, isStrict: isStrict)
        let replies = try Site(.volatile).execute(unit, within: allowance).separateReplies
        #expect(replies.first?.decoded == .bulk(ByteSlice(Self.large)))
    }

    @Test func rowsThatARequestDoesNotCarryCount() throws {
        let site = try Site(.durable)
        let bytes = try sizeAsked(by: site.execute(["setrange p 5000 x"], within: Self.small))
        #expect(site.partitions.writtenRows == 0)
        let allowance = Allowance(bytes: bytes, isStrict: true)
        #expect(
            try site.execute(["setrange p 5000 x"], within: allowance).separateReplies == [
                ":5001\r\n"
            ]
        )
        #expect(
            try site.execute(["append q \(Self.large)"], within: Self.small).separateReplies == [
                ":2000\r\n"
            ]
        )
    }

    @Test func aLateOriginalDoesNotRunAfterItsCopyWasUndone() throws {
        let partitions = try Site(.durable).partitions
        var original = try partitions.batch("lpop l")
        original.durable?.delivery = Delivery(sender: 9, slot: 3, number: 1)
        var copy = original
        copy.durable?.delivery?.isRepeated = true
        copy.allowance = Self.small
        let bytes = try sizeAsked(by: partitions.execute(copy))
        #expect(try partitions.execute(original) == .needsMemory(bytes: bytes))
        #expect(try partitions.run("llen l") == .integer(2))
    }

    /// The keys `b` and `a` are in the first and the last partition.
    @Test func aSpanningUnitIsAbortedInEveryPartition() throws {
        let partitions = DurablePartitions(count: 3)
        try partitions.run("set a \(Self.large)")
        var (results, mayWait) = ([BatchResult](), [Bool]())
        let unit = try partitions.spanning(["incr b", "getdel a"])
        let outcome = try partitions.drive(unit) { _, sent in
            var batch = sent
            batch.allowance = Self.small
            let result = try partitions.execute(batch)
            results.append(result)
            mayWait.append(batch.durable?.mustNotWaitForMemory == false)
            return result
        }
        #expect(outcome == .rejected && mayWait == [true, false, true])
        #expect(UnitOutcome(rejectedWith: results) != .rejected)
        #expect(partitions.rowCount == 1 && partitions.records.allSatisfy(\.isEmpty))
    }
}
