import MartletController
import MartletFormats
import MartletKeyspace
import MartletModel
import Testing

@testable import MartletCacheStore

@Suite struct DurableKeyTests {
    private let partitions = DurablePartitions()

    @Test func slotsAreThoseOfRedisCluster() {
        let slots = ["123456789", "foo", "{user1000}.following", "user1000", "a{}b", ""].map {
            HashSlot.of(ByteSlice($0))
        }
        #expect(slots[0] == 0x31c3 && slots[1] == 12_182 && slots[2] == slots[3])
        #expect(slots[4] != slots[5])
        for count in [1, 3, 12, 255, 256] {
            let prefix = DurablePrefix(.empty, id: 1, partitionCount: count)
            for index in 0..<count {
                let slots = [prefix.firstSlot(of: index), prefix.firstSlot(of: index + 1) - 1]
                #expect(slots.map(prefix.index) == [index, index])
            }
        }
    }

    /// Each `#` is a random number; the replies of these commands have a defined order.
    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func largeCollectionsAgreeWithTheVolatileStore(seed: UInt64) throws {
        let templates = [
            "rpush l # #", "lpush l # #", "linsert l before # #", "linsert l after # #",
            "lset l # #",
            "lrem l 1 #", "lpop l", "lrange l # -#", "lindex l -#", "lpos l #",
            "lmove l m left right",
            "zadd z # # -# #", "zincrby z -#.5 #", "zrem z #", "zrank z #",
            "zrange z # # withscores",
            "zrangebyscore z -# (# limit 1 9", "zpopmax z", "zremrangebyrank z # 3",
            "zcount z -# #",
            "zunionstore y 2 z s", "zrange y 0 5 withscores", "sadd s # #", "srem s #", "scard s",
            "hset h # # # #", "hincrby h # #", "hdel h #", "hlen h", "hmget h # #",
            "copy l c replace",
            "rename c d", "llen d", "append a #", "setrange a # x", "get a", "rename a b",
            "expire h 9#",
            "ttl h", "type d", "sintercard 1 s",
        ]
        let volatile = Store(kilobytes: 65_536)
        var random = EvictionPolicy(.lru, seed: seed)
        for _ in 0..<3_000 {
            let line = templates[random.random(below: templates.count)].replacing(/#/) { _ in
                String(1 + random.random(below: 200))
            }
            try #require(try partitions.run(line) == volatile.run(line), "\(line)")
        }
        for key in "l m z y s h c d a b".words { try partitions.run("del \(key)") }
        try partitions.settle()
        #expect(partitions.rowCount == 0)
    }

    @Test(
        arguments: [
            (
                "hset k # v",
                ["hset k 7 w": 2, "hdel k 7": 2, "hget k 8": 0, "rename k j": 4, "del j": 3]
            ),
            ("sadd k #", ["sadd k new": 2, "spop k": 2, "srandmember k": 0, "expire k 5": 1]),
            ("zadd k # #", ["zincrby k 9 7": 4, "zpopmin k": 3, "zrank k 70": 0]),
            (
                "rpush k #",
                ["lpush k x": 2, "rpop k": 2, "linsert k after 900 x": 2, "lset k 5 y": 2]
            ),
        ] as [(String, KeyValuePairs<String, Int>)]
    )
    func aChangeWritesAFewRowsAtAnySize(fill: String, changes: KeyValuePairs<String, Int>) throws {
        let lines = (0..<2_000).map { fill.replacing("#", with: "\($0)").words }
        _ = try partitions.execute(partitions.batch(lines))
        for (line, count) in changes {
            try partitions.run(line)
            #expect(partitions.writtenRows == count, "\(line)")
        }
    }

    @Test(arguments: ["before", "after"])
    func insertionsAtOnePlaceSeldomRelabel(side: String) throws {
        let volatile = Store(kilobytes: 65_536)
        var rows = 0
        for line in ["rpush l a pivot z"] + (0..<1_000).map({ "linsert l \(side) pivot \($0)" }) {
            try volatile.run(line)
            try partitions.run(line)
            rows += partitions.writtenRows
        }
        #expect(try partitions.run("lrange l 0 -1") == volatile.run("lrange l 0 -1"))
        #expect((2_100..<30_000).contains(rows))
    }

    /// `converging` always inserts between the last two elements that it has inserted.
    @Test(
        arguments: ["before", "after", "converging"],
        [(1_000, 10), (400, 8_000), (140, 70_000)]
    )
    func insertionsAtOnePlaceWriteLittleAtAnyElementSize(
        side: String,
        elements: (count: Int, bytes: Int)
    ) throws {
        func value(_ number: Int) -> String {
            "\(number)" + String(repeating: "v", count: elements.bytes)
        }
        var expected = [-1, -2, -3]
        _ = try partitions.execute(partitions.batch([["rpush", "l"] + expected.map(value)]))
        for number in 0..<elements.count {
            let pivot = side == "converging" && number > 0 ? number - 1 : -2
            let isAfter = side == "converging" ? number.isMultiple(of: 2) : side == "after"
            let words = ["linsert", "l", isAfter ? "after" : "before", value(pivot), value(number)]
            _ = try partitions.execute(partitions.batch([words]))
            try #require(partitions.writtenBytes < (1 << 20) + elements.bytes + 1_000)
            expected.insert(
                number,
                at: try #require(expected.firstIndex(of: pivot)) + (isAfter ? 1 : 0)
            )
        }
        let volatile = Store(kilobytes: 1 << 20)
        for number in expected { try volatile.run("rpush l \(value(number))") }
        let agrees = try partitions.run("lrange l 0 -1") == volatile.run("lrange l 0 -1")
        #expect(agrees && partitions.longestKeyBytes < 80)
    }

    @Test(arguments: ["0 1 #", "# 0 1", "# 0 1 #", "# 0 1 x y #"])
    func largeNeighboursDoNotMakeLabelsGrow(list: String) throws {
        let large = String(repeating: "v", count: 1_100_000)
        try partitions.run("rpush l " + list.replacing("#", with: large))
        for number in 2..<600 {
            let side = number.isMultiple(of: 2) ? "after" : "before"
            try partitions.run("linsert l \(side) \(number - 2) \(number)")
            try #require(partitions.writtenBytes < 1_000)
            try partitions.run("lrem l 1 \(number - 2)")
        }
        let first = try #require(list.words.firstIndex(of: "0"))
        let volatile = Store(kilobytes: 1_024)
        try volatile.run("rpush l 598 599")
        let kept = try partitions.run("lrange l \(first) \(first + 1)")
        #expect(try kept == volatile.run("lrange l 0 1") && partitions.longestKeyBytes < 48)
    }

    @Test func labelsStayShortLateInALargeUnit() throws {
        var unit = [["rpush", "l", "0", "1", String(repeating: "v", count: 5 << 20)]]
        for number in 2..<600 {
            let side = number.isMultiple(of: 2) ? "after" : "before"
            unit += ["linsert l \(side) \(number - 2) \(number)", "lrem l 1 \(number - 2)"].map(
                \.words
            )
        }
        _ = try partitions.execute(partitions.batch(unit))
        #expect(partitions.writtenBytes > 5 << 20 && partitions.longestKeyBytes < 48)
    }

    @Test(arguments: 1...5 as ClosedRange<UInt64>)
    func labelsFitBetweenAnyNeighbours(seed: UInt64) throws {
        var random = EvictionPolicy(.lru, seed: seed)
        var (labels, index) = ([ListLabels.Label](), 0)
        for _ in 0..<2_000 {
            if random.random(below: 200) == 0 { index = random.random(below: labels.count + 1) }
            let lower = index > 0 ? labels[index - 1] : []
            let upper = index < labels.count ? labels[index] : []
            let count = 1 + random.random(below: 3)
            let gapMin = UInt128(1) << random.random(below: 20)
            let free = ListLabels(count: count, after: lower, before: upper, gapMin: gapMin)
            labels.insert(contentsOf: (0..<count).map { free[$0] }, at: index)
            index += random.random(below: count + 1)
        }
        let isOrdered = zip(labels, labels.dropFirst()).allSatisfy {
            $0.lexicographicallyPrecedes($1)
        }
        #expect(isOrdered && labels.contains { $0.count > 3 })
    }

    @Test func aHashThatNoReplyHoldsCanBeListedAndScanned() throws {
        let (volatile, value) = (Store(kilobytes: 1 << 20), String(repeating: "v", count: 15 << 20))
        for line in (0..<9).map({ ["hset", "h", "f\($0)", value] }) {
            _ = try partitions.execute(partitions.batch([line]))
            try volatile.run(line.joined(separator: " "))
        }
        for run in [partitions.run, { try volatile.run($0) }] as [(String) throws -> Reply?] {
            let counts = try ["hkeys h", "hrandfield h 9", "hgetall h"].map {
                try run($0)?.elements.count
            }
            let pages = try ["hscan h 0 count 1", "hscan h 0 novalues", "hscan h 0 match f1"].map {
                try run($0)?.elements.last?.elements.count
            }
            #expect(counts == [9, 9, 0] && pages == [2, 9, 2])
        }
    }

    @Test func repeatedMembersCountTowardsWhatAUnitMayRead() throws {
        try partitions.run("sadd s \(String(repeating: "m", count: 60_000))")
        #expect(
            try partitions.execute(partitions.batch("srandmember s -400000")).separateReplies[0]
                .hasPrefix("-ERR not executed")
        )
    }

    @Test func anExpiredKeyStaysAwayWhenTheClockGoesBack() throws {
        for line in ["set a 1 px 10", "sadd b x", "pexpire b 10", "set c 1 px 5000"] {
            try partitions.run(line)
        }
        partitions.now += 11
        #expect(try partitions.run("get a") == .null)
        partitions.now -= 11
        #expect(try partitions.run("get a") == .null)
        partitions.now += 11
        try partitions.settle()
        #expect(partitions.rowCount == 2)
        partitions.now += 5_000
        try partitions.settle()
        #expect(partitions.rowCount == 0)
    }

    @Test func aScriptThatLeavesItsSlotHasNoEffect() throws {
        let partitions = DurablePartitions(count: 2)
        let source = "redis.call('rpush', KEYS[1], 'x'); redis.pcall('set', ARGV[1], 1); return 1"
        let replies = try ["{a}2", "{b}2"].map {
            try partitions.execute(partitions.batch([["eval", source, "1", "{a}1", $0]]))
                .separateReplies[0]
        }
        #expect(replies[0].decoded == .integer(1) && replies[1].hasPrefix("-CROSSSLOT"))
        #expect(try partitions.run("llen {a}1") == .integer(1))
    }

    @Test func withoutRoomKeysCanStillBeReadAndDeleted() throws {
        let lines = [
            "set a 1", "hset h f v g w", "rpush l" + String(repeating: " x", count: 5_000),
            "zadd z 1 a 2 b", "xadd x 1-1 f v", "xadd x 2-1 f v", "xadd x 3-1 f v",
            "xgroup create x g 0",
        ]
        for line in lines { try partitions.run(line) }
        for (line, isRejected) in [
            ("set b 1", true), ("hset h e v", true), ("get a", false), ("hdel h f", false),
            ("expire a 9", false), ("del h", false), ("lpop l", false), ("ltrim l 0 9", false),
            ("lrem l 1 x", false), ("rpush l y", true), ("zpopmin z", false),
            ("xadd x * f v", true),
            ("xreadgroup group g c streams x >", false), ("xclaim x g d 0 2-1", false),
            ("xack x g 1-1", false), ("xdel x 1-1", false), ("xtrim x maxlen 1", false),
        ] {
            var batch = try partitions.batch(line)
            batch.durable?.isOverQuota = true
            #expect(
                try partitions.execute(batch).separateReplies[0].hasPrefix("-OOM") == isRejected,
                "\(line)"
            )
        }
        #expect(try partitions.run("exists b") == .integer(0))
    }

    @Test func writesApplyOnlyOnTheirBaseRevision() throws {
        var keyspace = Keyspace()
        for value: ByteSlice in ["first", "second"] {
            let writes = RowWrites(base: .initial, changes: [("k", value)], needsRoom: true)
            _ = try keyspace.apply(.writeRows(writes), at: .zero).get()
        }
        #expect(try keyspace.rowTable.value(of: #require(keyspace.rowTable.row("k"))) == "first")
    }

    @Test func aRoundThatNeedsAnEvictedValueHasNoOutcome() throws {
        let value = String(repeating: "v", count: 200)
        for line in ["set a \(value)", "set b \(value)", "hset h f \(value)"] {
            try partitions.run(line)
        }
        partitions.evictValues()
        for line in ["expire a 9", "type a", "hstrlen h f", "hset h f w", "set a 1"] {
            try partitions.run(line)
        }
        var round = PartitionRound(after: nil, of: .default, scripts: .init(), now: 0, seed: 1)
        round.jobs = try ["set c 1", "get b"].compactMap {
            PartitionRound.Job(try partitions.batch($0))
        }
        #expect(round.run(on: partitions.keyspaces[0], mayTakeLong: true) == nil)
    }

    @Test(arguments: ["lrange k 0 -1", "lrem k 0 x", "ltrim k 0 9999", "copy k j"])
    func longWorkIsLeftToAnotherThread(line: String) throws {
        try partitions.run("rpush k" + String(repeating: " x", count: 20_000))
        var round = PartitionRound(after: nil, of: .default, scripts: .init(), now: 0, seed: 1)
        round.jobs = [try #require(PartitionRound.Job(partitions.batch(line)))]
        let finishes = [false, true].map {
            round.run(on: partitions.keyspaces[0], mayTakeLong: $0) != nil
        }
        #expect(finishes == [false, true])
    }
}
