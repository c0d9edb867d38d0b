import MartletController
import MartletFormats
import MartletModel
import Testing

@testable import MartletCacheStore

// The commands' replies are compared with Valkey's in Tests/Conformance/suite/test_cache_families.py.
@Suite struct StreamAndFieldTests {
    /// The same keys in memory and in rows, which must give the same replies.
    private struct Both {
        let store = Store(kilobytes: 16_384)
        let partitions = DurablePartitions()

        @discardableResult
        func run(_ line: String) throws -> Reply {
            let reply = try store.run(line, now: partitions.now)
            #expect(try partitions.run(line) == reply, "\(line.prefix(80))")
            return reply
        }

        func addEntries(_ count: Int) throws {
            let lines = (1...count).map { "xadd x \($0) n v" }
            for line in lines { try store.run(line) }
            _ = try partitions.execute(partitions.batch(lines.map(\.words)))
        }

        func sweep() throws {
            for _ in 0..<20 { store.maintain(now: partitions.now) }
            try partitions.settle()
        }
    }

    private static let names = "fields 500 " + (0..<500).map { "f\($0)" }.joined(separator: " ")
    private static let pairs = "fields 500 " + (0..<500).map { "f\($0) v" }.joined(separator: " ")

    @Test(arguments: [
        ("hlen h", Reply.integer(1)), ("hget h f99", .null), ("hexists h f99", .integer(0)),
        ("hstrlen h f99", .integer(0)), ("hmget h f99", .array([.null])),
        ("hgetall h", .array([.bulk("a"), .bulk("1")])), ("hvals h", .array([.bulk("1")])),
        ("hrandfield h -2", .array([.bulk("a"), .bulk("a")])), ("hdel h f99", .integer(0)),
        ("hscan h 0 count 999 novalues", .array([.bulk("0"), .array([.bulk("a")])])),
        ("hset h f99 v", .integer(1)), ("hsetnx h f99 v", .integer(1)),
        ("hincrby h f99 2", .integer(2)), ("httl h fields 1 f99", .array([.integer(-2)])),
        ("hpersist h fields 1 f99", .array([.integer(-2)])),
        ("hexpire h 9 fields 1 f99", .array([.integer(-2)])),
        ("hgetex h persist fields 1 f99", .array([.null])),
        ("hsetex h fxx fields 1 f99 v", .integer(0)),
        ("hsetex h keepttl fields 1 f99 v", .integer(1)),
    ])
    func anExpiredFieldIsAbsentBeforeItIsReclaimed(_ line: String, _ expected: Reply) throws {
        let both = Both()
        for line in ["hset h a 1", "hsetex h px 5 \(Self.pairs)"] { try both.run(line) }
        both.partitions.now += 6
        #expect(try both.run(line) == expected)
        let count = try #require(both.run("hlen h").integer)
        try both.sweep()
        #expect(try both.run("hlen h") == .integer(count))
        #expect(both.partitions.rowCount == 2 + count && both.store.usedBytes < 20_000)
    }

    @Test func aHashExpiresWithItsLastField() throws {
        let both = Both()
        for line in ["hset h a 1", "hsetex h px 5 \(Self.pairs)", "copy h c", "hdel c a"] {
            try both.run(line)
        }
        both.partitions.now += 6
        #expect(try both.run("exists c") == .integer(0) && both.run("hdel h a") == .integer(1))
        try both.sweep()
        #expect(both.partitions.rowCount == 0 && both.store.keyCount == 0)
    }

    @Test func aLargeTrimOrGroupIsReclaimedLater() throws {
        let both = Both()
        try both.addEntries(3_000)
        for line in ["xgroup create x g 0", "xreadgroup group g c streams x >"] {
            try both.run(line)
        }
        #expect(try both.run("xtrim x maxlen 1") == .integer(2_999))
        #expect(both.partitions.writtenRows == 1)
        #expect(
            try both.run("xdel x 5") == .integer(0) && both.run("xrange x - +").elements.count == 1
        )
        for line in ["xgroup destroy x g", "xgroup create x g 0"] { try both.run(line) }
        #expect(try both.run("xpending x g").elements.first == .integer(0))
        try both.sweep()
        #expect(both.partitions.rowCount == 4 && both.store.usedBytes < 20_000)
    }

    @Test func trimmedEntriesDoNotReturnWhenTheLastIDFalls() throws {
        let both = Both()
        try both.addEntries(1_100)
        for line in ["xtrim x maxlen 0", "xsetid x 1", "xadd x 2 n v"] { try both.run(line) }
        try both.sweep()
        #expect(try both.run("xrange x - +").elements.map(\.elements[0]) == [.bulk("2-0")])
    }

    @Test func aFullStoreLetsConsumersDrainAStream() throws {
        let partitions = DurablePartitions()
        for line in (1...4).map({ "xadd x \($0) n v" }) + ["xgroup create x g 0"] {
            try partitions.run(line)
        }
        func isRefused(_ line: String) throws -> Bool {
            var batch = try partitions.batch(line)
            batch.durable?.isOverQuota = true
            return try partitions.execute(batch).separateReplies[0].isErrorReply
        }
        #expect(try isRefused("xadd x 5 n v"))
        #expect(try (0..<20).contains { try isRefused("xgroup create x \($0) 0") })
        for number in 0..<20 { #expect(try !isRefused("xgroup destroy x \(number)")) }
        for line in [
            "xreadgroup group g c streams x >", "xautoclaim x g d 0 0", "xack x g 1", "xdel x 1",
            "xtrim x maxlen 0",
        ] { #expect(try !isRefused(line), "\(line)") }
    }

    @Test func aWaitingConsumerSeldomWrites() throws {
        let partitions = DurablePartitions()
        try partitions.run("xgroup create x g 0 mkstream")
        let written = try (0..<7).map { _ in
            partitions.now += 2_000
            let reply = try partitions.run("xreadgroup group g c block 0 streams x >")
            #expect(reply == .null)
            return partitions.writtenRows
        }
        #expect(written == [2, 0, 0, 0, 0, 0, 2])
    }

    @Test(arguments: [
        "xadd x maxlen 0 * n v", "xreadgroup group g d streams x >", "xack x g 1",
        "xautoclaim x g d 0 0", "xgroup destroy x g", "del x", "hpexpire h 9 fields 1 a",
        "hpersist e \(names)", "hset e f1 w", "hpexpire e 0 \(names)",
    ])
    func aSavepointUndoes(_ line: String) throws {
        let store = Store(kilobytes: 4_096)
        for line in [
            "xadd x 1 n v", "xadd x 2 n v", "xgroup create x g 0",
            "xreadgroup group g c count 1 streams x >", "hset h a 1", "hsetex e ex 9 \(Self.pairs)",
        ] { try store.run(line) }
        let keys = ["x", "h", "e"]
        let before = try keys.map { try store.run("exportkey \($0)") }
        let savepoint = Savepoint(in: store, of: .default, now: 1_000, undoBytesMax: .max)
        for key in keys { savepoint.save(CacheKey(ByteSlice(key))) }
        try store.run(line)
        #expect(try keys.map { try store.run("exportkey \($0)") } != before)
        savepoint.rollBack()
        #expect(try keys.map { try store.run("exportkey \($0)") } == before)
    }
}
