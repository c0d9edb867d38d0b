import MartletController
import MartletFormats
import MartletModel
import Testing

@testable import MartletCacheStore

/// With a short key and its header it takes 1 KiB from any allocator; 1,000 bytes take 1.25 KiB from jemalloc.
private let kilobyteValue = ByteSlice([UInt8](repeating: 0, count: 980))

let testScripts = ScriptEngine()

extension Batch {
    /// Each unit is a list of commands, whose words are divided by spaces; `_` stands for a space within one.
    init(_ units: [[String]], in database: UInt8 = 0, of tenant: TenantID = .default) throws {
        let operations = try units.joined().map { line in
            let isScript = line.hasPrefix("eval")
            let words = line.split(separator: " ").map {
                isScript ? $0.replacing("_", with: " ") : $0
            }
            let request = Request(words.map { ByteSlice(String($0)) })
            return try Operation(try #require(Command(request)), request, database: database)
        }
        self.init(
            tenant: tenant,
            version: .two,
            epoch: 0,
            rules: 0,
            units: units.map(\.count),
            operations: operations
        )
        reach = .all
    }
}

extension Store {
    convenience init(kilobytes: Int, _ kind: EvictionPolicy.Kind = .lru) {
        self.init(limitBytes: kilobytes << 10, policy: EvictionPolicy(kind, seed: 1))
    }

    @discardableResult
    func run(
        _ line: String,
        in database: UInt8 = 0,
        of tenant: TenantID = .default,
        now: Int64 = 1_000
    ) throws -> Reply {
        let batch = try Batch([[line]], in: database, of: tenant)
        let result = MemoryRound(on: self, of: tenant, now: now).execute(
            batch,
            scripts: testScripts
        )
        return try #require(result?.separateReplies.first).decoded
    }

    fileprivate func fill(_ prefix: String, _ numbers: Range<Int>, of tenant: TenantID = .default) {
        let value = Value(kilobyteValue)
        for number in numbers {
            put(value, at: CacheKey(ByteSlice("\(prefix)\(number)")), of: tenant, now: 1_000)
        }
    }

    fileprivate func count(_ prefix: String, _ numbers: Range<Int>) -> Int {
        numbers.count { contains(CacheKey(ByteSlice("\(prefix)\($0)")), of: .default, now: 1_000) }
    }
}

// The commands' replies are compared with Valkey's in Tests/Conformance/suite/test_cache.py.
@Suite struct StoreTests {
    @Test func aDeletedTenantLeavesOnlyItsPartOfTheSums() throws {
        let store = Store(kilobytes: 100)
        for line in ["set k 1", "get k"] { try store.run(line) }
        store.remove(.default)
        store.maintain(now: 1_000)
        let left = [store.stripes[0].tallies.count, store.usedBytes, Int(store.counters.hits)]
        #expect(left == [0, 0, 1])
    }

    /// Writes to one hash tag must displace the cold keys of other stripes, and never a small tenant's.
    @Test(arguments: ["new", "{tag}"])
    func stripesShareOneLimit(prefix: String) {
        let store = Store(
            limitBytes: 4 << 20,
            policy: EvictionPolicy(.lru, seed: 1),
            stripeCount: 4
        )
        store.fill("small", 0..<200, of: TenantID(7))
        store.fill("cold", 0..<4_000)
        let (view, value) = (
            store.makeView(), Store.Value(kilobyteValue)
        )
        var (globalCount, peak) = (0, 0)
        for number in 0..<1_500 {
            let key = CacheKey(ByteSlice("\(prefix)\(number)"))
            view.confined(to: 1 << view.stripe(of: key.partition)) {
                _ = view.put(value, at: key, of: .default, now: 2_000)
            }
            if view.owesEviction { globalCount += 1 }
            view.evict()
            peak = max(peak, store.usedBytes)
        }
        #expect(peak <= store.limitBytes && store.usage(of: TenantID(7)).keys == 200)
        #expect(store.count(prefix, 0..<1_500) > 1_400)
        #expect(prefix == "{tag}" || globalCount < 500)
    }

    @Test(arguments: UInt64(1)...3)
    func aTableAgreesWithADictionaryAndAScanMissesNothing(seed: UInt64) {
        var random = EvictionPolicy(.lru, seed: seed)
        let table = EntryTable()
        var model: [ByteSlice: ByteSlice] = [:]
        var (cursor, unseen) = (UInt64(0), Set<ByteSlice>())
        for step in 0..<6_000 {
            let key = CacheKey(ByteSlice("k\(random.random(below: 300))"))
            let position = table.position(of: key)
            #expect(position.map { table.entries[$0].value } == model[key.bytes])
            let value = ByteSlice(
                [UInt8](repeating: UInt8(step % 256), count: random.random(below: 200))
            )
            // The table grows and shrinks in turn.
            if random.random(below: 10) < (step / 1_500 % 2 == 0 ? 2 : 10) {
                table.remove(key.bytes)
                model[key.bytes] = nil
                unseen.remove(key.bytes)
            } else {
                if let position {
                    table.update(at: position) { $0.setValue(value) }
                } else {
                    _ = table.insert(Entry(key, value: value))
                }
                model[key.bytes] = value
            }
            if cursor == 0 { unseen = Set(model.keys) }
            let range = table.scanRange(from: cursor, count: 3)
            unseen.subtract(table.entries[range].map(\.key))
            cursor = UInt64(range.lowerBound)
            #expect(cursor > 0 || unseen.isEmpty)
        }
        #expect(table.count == model.count)
    }

    @Test func everyByteIsAccountedForAndReturned() throws {
        let store = Store(kilobytes: 4_096)
        store.fill("k", 0..<500)
        for field in 0..<200 { try store.run("hset h f\(field) value") }
        try store.run("setrange k1 50000 x")
        try store.run("set gone 1 px 5")
        #expect((560_000..<900_000).contains(store.usedBytes))
        #expect(store.usedBytes == store.usage(of: .default).bytes)
        store.maintain(now: 1_006)
        #expect(store.keyCount == 501 && store.counters.expired == 1)
        store.drop(.default)
        #expect(store.keyCount == 0 && store.usedBytes > 500_000)
        store.maintain(now: 1_006)
        #expect(store.usedBytes == 0)
    }

    @Test func lruKeepsWhatIsInUse() throws {
        let store = Store(kilobytes: 1_024)
        store.fill("hot", 0..<50)
        for round in 0..<50 {
            store.fill("cold", round * 100..<round * 100 + 100)
            for number in 0..<50 { try store.run("touch hot\(number)") }
            #expect(store.usedBytes <= store.limitBytes)
        }
        #expect(store.count("hot", 0..<50) >= 49 && store.count("cold", 0..<1_000) < 10)
        #expect(store.keyCount > 750)
    }

    @Test(arguments: [(EvictionPolicy.Kind.lfu, 50...50), (.lru, 0...1)])
    func onlyLFUKeepsPopularKeysThroughAScan(
        kind: EvictionPolicy.Kind,
        kept: ClosedRange<Int>
    ) throws {
        let store = Store(kilobytes: 1_024, kind)
        store.fill("hot", 0..<50)
        for number in 0..<500 { try store.run("touch hot\(number % 50)") }
        store.fill("cold", 0..<4_000)
        #expect(kept.contains(store.count("hot", 0..<50)))
        #expect(store.count("cold", 3_999..<4_000) == 1)
    }

    @Test func aTenantLosesNothingBelowItsShare() {
        let store = Store(kilobytes: 2_048)
        let (busy, late) = (TenantID(1), TenantID(2))
        store.fill("k", 0..<200)
        store.fill("k", 0..<3_000, of: busy)
        #expect(store.usage(of: busy).bytes > 1_600 << 10)
        store.fill("k", 0..<3_000, of: late)
        #expect(store.usage(of: .default).keys == 200)
        #expect(abs(store.usage(of: busy).bytes - store.usage(of: late).bytes) < 40 << 10)
    }

    @Test func aFullStoreEvictsOnlyExpiringKeysAndThenRefusesGrowth() throws {
        let (store, value) = (Store(kilobytes: 256, .expiring), String(repeating: "v", count: 980))
        for number in 0..<100 { try store.run("set lease\(number) \(value) ex 100") }
        let replies = try (0..<300).map { try store.run("set k\($0) \(value)") }
        let storedCount = replies.count { $0 == .status("OK") }
        #expect((150..<300).contains(storedCount) && store.count("k", 0..<300) == storedCount)
        #expect(
            store.count("lease", 0..<100) == 0
                && replies.last == .error(CommandError.memoryFull.text)
        )
        #expect(try store.run("set k0 \(value)") == .status("OK"))
        #expect(try store.run("mset k1 1 a \(value) b \(value)") == replies.last)
        #expect(try store.run("strlen k1") == .integer(980))
        #expect(try store.run("set small 1", of: TenantID(7)) == .status("OK"))
        for number in 0..<40 { try store.run("del k\(number)") }
        #expect(try store.run("set new \(value)") == .status("OK"))
    }

    @Test func aHandoverTakesEveryKeyButCopies() throws {
        let (source, target) = (Store(kilobytes: 4_096), Store(kilobytes: 4_096))
        source.fill("k", 0..<500)
        for line in ["zadd z 1 a", "pexpire z 500"] { try source.run(line, in: 3) }
        source.putCopy(Store.Value("v"), at: CacheKey("copy"), of: .default, now: 1_000)
        for _ in 0..<100 where source.keyCount > 0 {
            let page = source.takeKeys(of: .default, byteCount: 50_000, now: 1_000) { _ in true }
            #expect(
                target.restore(try KeyPage(decoding: page.encoded), now: 1_000) { _ in true } == 0
            )
        }
        #expect(source.keyCount == 0 && target.keyCount == 501)
        #expect(try target.run("pttl z", in: 3) == .integer(500))
    }

    @Test func aWatchSurvivesOtherWatchesAndAFlushOfOtherKeys() throws {
        let store = Store(kilobytes: 1_024)
        try store.run("set present 1")
        let versions = try ["absent", "present"].map {
            try #require(try store.run("keyversion \($0)").integer)
        }
        let last = try (0..<5_000).map { try store.run("keyversion k\($0)") }.last
        #expect(last?.integer == nil)
        #expect(try store.run("checkversion present \(versions[1])") == .integer(1))
        try store.run("flushall")
        #expect(try store.run("checkversion absent \(versions[0])") == .integer(1))
        #expect(try store.run("checkversion present \(versions[1])") == .integer(0))
        #expect(try store.run("keyversion later", now: 12_000).integer != nil)
    }

    @Test func oneKeyCannotTakeTheWholeStore() throws {
        let store = Store(kilobytes: 64)
        let full = Reply.error("OOM the key and its value would be larger than 32768 bytes")
        try store.run("set k old")
        #expect(try store.run("setrange k 40000 x") == full)
        #expect(try store.run("get k") == .bulk("old"))
        #expect(try (0..<500).map { try store.run("hset h \($0) v") }.last == full)
    }

    @Test func aWatchedKeyNoticesEveryChange() throws {
        let store = Store(kilobytes: 64)
        for (change, now) in [
            ("set k 2 px 10", Int64(1_000)), ("exists k", 2_000), ("hset k f v", 2_000),
        ] {
            let version = try #require(try store.run("keyversion k").integer)
            try store.run("set other 1")
            #expect(try store.run("checkversion k \(version)") == .integer(1))
            try store.run(change, now: now)
            #expect(try store.run("checkversion k \(version)", now: now) == .integer(0))
        }
    }

    /// Nodes of different versions must agree on these.
    @Test func keysAreSpreadByTheirHashTags() {
        #expect(
            ["", "user:1", "{a}x", "y{a}{b}", "a", "{}a"].map(CacheKey.partition) == [
                0, 119, 16, 16, 16, 12,
            ]
        )
        var counts = [Int](repeating: 0, count: CacheOwnership.partitionCount)
        for number in 0..<25_600 { counts[CacheKey.partition(of: ByteSlice("key:\(number)"))] += 1 }
        #expect(counts.allSatisfy { (60...140).contains($0) })
    }

    @Test(arguments: [0, 1, 61, 62, 63, 64, 127, 500])
    func aPatternMatchesAtEveryLength(_ count: Int) {
        let run = String(repeating: "a", count: count)
        let glob = Glob(ByteSlice("*\(run)[^a]*?"))
        #expect(glob.matches(ByteSlice("\(run)bc")))
        #expect(glob.matches(ByteSlice("aaa\(run)baaa")))
        #expect(!glob.matches(ByteSlice("\(run)b")))
        #expect(!glob.matches(ByteSlice("\(run)aaaa")))
        #expect(Glob(ByteSlice(run)).matches(ByteSlice(run)))
        #expect(!Glob(ByteSlice(run)).matches(ByteSlice(run + "a")))
    }

    @Test func aPatternWithManyStarsIsCheap() {
        let glob = Glob(ByteSlice(String(repeating: "a*", count: 100) + "b"))
        #expect(!glob.matches(ByteSlice(String(repeating: "a", count: 2_000))))
    }
}
