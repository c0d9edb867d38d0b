import MartletController
import MartletFormats
import MartletModel
import Synchronization
import Testing

@testable import MartletCacheStore

@Suite struct BlockedClientsTests {
    private final class Wakes: Sendable {
        let ids = Mutex<[UInt64]>([])
        func take() -> [UInt64] { ids.withLock { exchange(&$0, with: []) } }
    }

    private let audience = Audience()
    private let wakes = Wakes()
    private var blocked: BlockedClients { audience.blocked }

    private func at(_ milliseconds: UInt64) -> Instant { .zero + milliseconds * 1_000_000 }

    private func enter(_ id: UInt64, _ text: String = "blpop k 0") throws {
        let request = Request(text.split(separator: " ").map { ByteSlice(String($0)) })
        let operation = try Operation(try #require(Command(request)), request, database: 0)
        blocked.enter(id, for: operation, of: .default)
    }

    private func hold(_ id: UInt64) {
        blocked.hold(id, until: at(2_000)) { [wakes] in wakes.ids.withLock { $0.append(id) } }
    }

    private func write(_ key: ByteSlice = "k") {
        blocked.noteChange(of: CacheKey(key), of: .default, exists: true)
    }

    @Test func aWriteWakesTheFirstPopAndEveryReader() throws {
        for (id, text) in zip(
            1...,
            ["blpop k 0", "blpop k 0", "xread block 0 streams k 0", "blpop other 0"]
        ) {
            try enter(UInt64(id), text)
            hold(UInt64(id))
        }
        write()
        #expect(wakes.take() == [1, 3])
    }

    @Test func eachLaneWakesOnlyItsFirst() throws {
        let (first, second) = (
            "xreadgroup group g c streams k >", "xreadgroup group h c streams k >"
        )
        for (id, text) in zip(
            1...,
            ["bzpopmin k 0", first, first, second, "blpop k 0", "blpop k 0"]
        ) {
            try enter(UInt64(id), text)
            hold(UInt64(id))
        }
        for _ in 0..<2 { write() }
        #expect(wakes.take() == [1, 2, 4, 5])
        blocked.leave(2, hasSucceeded: true)
        #expect(wakes.take() == [3])
    }

    @Test(
        arguments: [
            "xadd k * f v", "del k", "set k 1", "flushall", "pexpire k 5", "move k 1", "rename k j",
            "copy j k replace", "xgroup destroy k g",
        ],
        [true, false]
    )
    func eachChangeOfAStreamWakesItsConsumers(change: String, isDurable: Bool) throws {
        let (store, partitions) = (Store(kilobytes: 1_024), DurablePartitions())
        store.serve(audience)
        partitions.audience = audience
        func run(_ line: String) throws {
            _ = try isDurable ? partitions.run(line) : store.run(line)
        }
        for line in ["xgroup create k g 0 mkstream", "rpush j a"] { try run(line) }
        func wait() throws {
            try enter(1, "xreadgroup group g c streams k >")
            hold(1)
        }
        try wait()
        for line in ["xlen k", "xread streams k 0", "rpush j b"] { try run(line) }
        #expect(wakes.take() == [])
        try run(change)
        if change.hasPrefix("pexpire") {
            _ = wakes.take()
            try wait()
            partitions.now += 1_000
            isDurable ? try partitions.settle() : store.maintain(now: partitions.now)
        }
        #expect(wakes.take() == [1])
    }

    @Test func aWriteDuringTheAttemptIsNotMissed() throws {
        try enter(1)
        write()
        hold(1)
        #expect(wakes.take() == [1])
    }

    @Test func aRepeatedAttemptKeepsItsPlaceAndOneThatStaysAwayPassesItOn() throws {
        for id: UInt64 in [1, 2] {
            try enter(id)
            hold(id)
        }
        write()
        try enter(1)
        hold(1)
        write()
        #expect(wakes.take() == [1, 1])
        blocked.advance(to: at(500))
        #expect(wakes.take() == [2])
        blocked.advance(to: at(1_000))
        #expect(blocked.isEmpty)
    }

    @Test func aHoldEndsByItself() throws {
        try enter(1)
        hold(1)
        blocked.advance(to: at(1_999))
        #expect(wakes.take() == [])
        blocked.advance(to: at(2_000))
        #expect(wakes.take() == [1])
    }
}

@Suite struct ReachTests {
    private static func rights(on key: ByteSlice) -> Reach.Rights {
        if key == "a:secret" || key.hasPrefix("a:b:") && !key.hasPrefix("a:b:c") { return [] }
        return key.hasPrefix("a:") ? .all : .list
    }

    private let reach = Reach(
        prefixes: ["a:b:c", "a:", "a:b:", "unused"],
        keys: ["a:secret"],
        spansSlots: true,
        rights: Self.rights
    )

    @Test(arguments: [
        "", "a", "a:", "a:secret", "a:secrets", "a:b", "a:b:", "a:b:x", "a:b:c", "a:b:cd", "unused",
    ])
    func aPeerGetsTheRightsOfEachKey(key: String) throws {
        var writer = ByteWriter()
        reach.write(to: &writer)
        var reader = ByteReader(writer.slice)
        #expect(
            try Reach(from: &reader).rights(on: ByteSlice(key)) == Self.rights(on: ByteSlice(key))
        )
    }

    @Test func aListingNeedsEveryKeyThatItCanMatch() {
        #expect(
            ["", "a:", "a:b:c", "a:x"].map { reach.includesAllKeys(under: $0, in: 0) } == [
                false, false, true, true,
            ]
        )
    }
}
