import MartletFormats
import MartletModel
import Testing

@testable import MartletCacheStore

/// Rounds that only read, work on large collections, the sweep, and what they count.
@Suite struct DurableRoundTests {
    private let partitions = DurablePartitions()

    private func fill(_ template: String, count: Int) throws {
        for start in stride(from: 0, to: count, by: 10_000) {
            let lines = (start..<min(count, start + 10_000)).map {
                template.replacing("#", with: "\($0)").words
            }
            _ = try partitions.execute(partitions.batch(lines))
        }
    }

    @Test func aReadThatCannotFinishLeavesTheOthersAlone() throws {
        for line in ["set cold \(String(repeating: "v", count: 200))", "set old 1 px 5", "set a 1"]
        {
            try partitions.run(line)
        }
        partitions.evictValues()
        partitions.now += 6
        let states = try partitions.read(
            "get cold",
            "strlen cold",
            "get old",
            "mget a old",
            "get a"
        ).map {
            switch $0 {
            case .done(let result): result.separateReplies[0].text
            case .blocked: "blocked"
            case .needsThread: "thread"
            }
        }
        #expect(states == ["thread", "thread", "blocked", "blocked", "$1\r\n1\r\n"])
    }

    @Test(arguments: [
        "get a", "get none", "get l", "get timed", "mget a none timed", "mget a l", "set l v",
        "set timed v", "set none v",
    ])
    func aShortcutAgreesWithTheExecutor(line: String) throws {
        let other = DurablePartitions()
        for line in ["set a 1", "rpush l x", "set timed 1 px 50"] {
            for each in [partitions, other] { try each.run(line) }
        }
        let replies = try other.execute(other.batch(line, "ping")).separateReplies
        #expect(try partitions.run(line) == replies[0].decoded)
        #expect(partitions.counts == other.counts && partitions.writtenBytes == other.writtenBytes)
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func theJobsOfARoundSeeEachOthersChanges(seed: UInt64) throws {
        let templates = [
            "rpush l# # #", "lpush l# #", "lpop l#", "lrange l# 0 -1", "lmove l# l# left right",
            "lrem l# 1 #", "del l# z#", "zadd z# # # -# #", "zpopmin z#", "zrank z# #",
            "zunionstore z# 2 z# z#", "zrange z# 0 -1 withscores", "xadd x# * f #", "xlen x#",
            "xtrim x# maxlen 2", "xread streams x# x# 0 0", "copy x# x# replace",
        ]
        let volatile = Store(kilobytes: 65_536)
        var random = EvictionPolicy(.lru, seed: seed)
        for _ in 0..<20 {
            let lines = (0..<100).map { _ in
                templates[random.random(below: templates.count)].replacing(/#/) { _ in
                    String(random.random(below: 6))
                }
            }
            let results = try partitions.round(lines.map { try partitions.batch($0) }, in: 0)
            for (line, result) in zip(lines, results) {
                let expected = try volatile.run(line)
                try #require(result.separateReplies[0].decoded == expected, "\(line)")
            }
        }
    }

    @Test func aSearchReadsNoElementThatDiffers() throws {
        let padding = String(repeating: "v", count: 200)
        try fill("rpush l #\(padding)", count: 300)
        try partitions.run("rpush l short")
        partitions.evictValues()
        #expect(try partitions.run("lpos l 999\(padding)") == .null)
        #expect(try partitions.run("lrem l 0 short") == .integer(1))
    }

    @Test(arguments: [
        ("rpush k #", "ltrim k 5 9", "lrange k 0 -1"),
        ("rpush k #", "ltrim k -3 -1", "lrange k 0 -1"),
        ("zadd k # m#", "zremrangebyrank k 2 -3", "zrange k 0 -1 withscores"),
        ("zadd k # m#", "zremrangebyscore k -inf 5996", "zmscore k m0 m5999"),
    ])
    func trimmingMostOfACollectionWritesOnlyTheRest(
        template: String,
        trim: String,
        read: String
    ) throws {
        let volatile = Store(kilobytes: 65_536)
        for number in 0..<6_000 { try volatile.run(template.replacing("#", with: "\(number)")) }
        try fill(template, count: 6_000)
        for line in ["pexpire k 9000", trim] { try partitions.run(line) }
        #expect(partitions.writtenRows < 20)
        let more = template.replacing("#", with: "7")
        for line in [trim, more] { try volatile.run(line) }
        try partitions.run(more)
        try partitions.settle()
        #expect(try partitions.run(read) == volatile.run(read) && partitions.rowCount < 20)
        #expect(try partitions.run("pttl k") == .integer(9_000))
    }

    @Test func theSweepCatchesUpWithExpiredKeysAndFields() throws {
        try fill("set k# 1 px 500", count: 10_000)
        try fill("hsetex h px 500 fields 1 f# v", count: 2_000)
        try partitions.run("hset h kept v")
        try partitions.settle()
        partitions.now += 501
        for _ in 0..<16 { _ = try partitions.round([], in: 0, sweeps: true) }
        #expect(partitions.rowCount == 3 && partitions.counts.map(\.expired).reduce(0, +) == 10_000)
    }

    @Test func earlierWritesDoNotEnlargeTheSweepOfADeletedCollection() throws {
        try partitions.settle()
        try fill("rpush l #", count: 20_000)
        try partitions.run("del l")
        _ = try partitions.round([], in: 0, sweeps: true)
        #expect((1_000..<3_000).contains(partitions.writtenRows))
    }

    @Test func unitsListAndClearTheirPartition() throws {
        try fill("set k# 1", count: 3_000)
        for line in ["set gone 1 px 5", "set timed 1 px 806", "rpush l a"] {
            try partitions.run(line)
        }
        partitions.now += 6
        try partitions.settle()
        let sizes = HomeUsage(try #require(try partitions.run("usage"))).databases
        #expect(
            sizes.map { [$0.keys, $0.expiring, Int($0.averageLifetime)] } == [[3_002, 1, 800]]
        )
        let unit = try partitions.batch(
            "set new 1",
            "flushdb",
            "randomkey",
            "set a 1",
            "randomkey",
            "dbsize"
        )
        let replies = try partitions.execute(unit).separateReplies.map(\.decoded)
        #expect([replies[2], replies[4], replies[5]] == [.null, .bulk("a"), .integer(1)])
        try partitions.settle()
        #expect(partitions.rowCount == 1)
    }
}
