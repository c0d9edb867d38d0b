import MartletController
import MartletFormats
import MartletModel
import Testing

@testable import MartletCacheStore

@Suite struct MemoryRoundTests {
    private let store = Store(kilobytes: 1_024, .expiring)
    private let ranges = [
        BackedRange("a:"..<"a;", keyspace: "a"), BackedRange("b:"..<"b;", keyspace: "b"),
    ]

    /// A round in which `a:1` is stored as `1`, and `a:2` and `b:1` are absent.
    private func begin() -> MemoryRound {
        var data = BackedData()
        data.keys = [CacheKey("a:1"), CacheKey("a:2"), CacheKey("b:1")]
        data.values[data.keys[0]] = Store.Value("1")
        return MemoryRound(on: store, of: .default, now: 1_000, ranges: ranges, data: data)
    }

    private func replies(_ round: MemoryRound, _ units: [String]...) throws -> [Reply] {
        round.execute(try Batch(units), scripts: testScripts)?.separateReplies.map(\.decoded) ?? []
    }

    @Test(arguments: [true, false])
    func volatileWritesDependOnTheCommit(isCertain: Bool) throws {
        try store.run("rpush list old")
        let round = begin()
        #expect(
            try replies(round, ["incr a:1", "rpush list new"], ["lpop list"], ["set fresh 1"]).count
                == 4
        )
        #expect(round.finish().changes.map(\.value) == [Store.Value("2")] && round.hasJointWrite)
        _ = round.rollBack(isCertain: isCertain)
        #expect(try store.run("lrange list 0 -1").elements == (isCertain ? [.bulk("old")] : []))
        #expect(store.keyCount == (isCertain ? 1 : 0))
    }

    @Test(arguments: [
        ["set a:2 1", "set b:1 1"], ["get b:1", "del a:1"], ["rename list a:2"],
        ["del a:1", "flushdb"],
    ])
    func aUnitThatCannotBeOneCommitIsRefusedWhole(unit: [String]) throws {
        try store.run("rpush list old")
        let round = begin()
        let answers = try replies(round, ["set volatile 1"] + unit)
        #expect(
            answers.count == unit.count + 1
                && answers.allSatisfy { $0 == answers[0] && $0 != .status("OK") }
        )
        #expect(round.finish().changes.isEmpty && !round.hasVolatileWrites)
        #expect(try store.run("keys *").elements == [.bulk("list")])
    }

    @Test func aRoundEndsBeforeAnotherKeyspace() throws {
        let round = begin()
        #expect(
            try replies(round, ["set a:2 1"], ["get b:1"], ["set b:1 1"], ["set a:1 3"]).count == 2
        )
        #expect(round.finish().changes.map(\.key.bytes) == ["a:2"] && !round.hasJointWrite)
    }

    @Test func aScriptRevealsItsUndeclaredKeysAndLeavesNothing() throws {
        let round = begin()
        let script = "redis.call('set','v',1)_for_i=1,4_do_redis.call('incr','a:'..i)_end"
        #expect(try replies(round, ["eval \(script) 0"]).isEmpty)
        #expect(round.needs.keys.map(\.bytes) == ["a:3", "a:4"])
        #expect(round.finish().changes.isEmpty && store.keyCount == 0)
    }

    @Test func copiesServeOnlyReads() throws {
        store.putCopy(Store.Value("1"), at: CacheKey("a:1"), of: .default, now: 1_000)
        for (line, usesCopies, count) in [
            ("get a:1", true, 2), ("get a:1", false, 1), ("get a:2", true, 1), ("del a:1", true, 1),
            ("keyversion a:1", true, 1), ("dbsize", true, 1), ("keys v*", true, 2),
        ] {
            let round = MemoryRound(
                on: store,
                of: .default,
                now: 1_000,
                ranges: ranges,
                usesCopies: usesCopies
            )
            #expect(try replies(round, ["set v 1"], [line]).count == count, "\(line)")
        }
    }
}
