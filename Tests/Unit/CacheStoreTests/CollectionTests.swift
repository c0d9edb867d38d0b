import MartletController
import MartletFormats
import MartletModel
import Testing

@testable import MartletCacheStore

@Suite struct CollectionTests {
    @Test func aTreeOfThreeLevelsAgreesWithASortedArray() throws {
        var random = EvictionPolicy(.lru, seed: 1)
        var (tree, model) = (RankTree<Int>(), [Int]())
        for step in 0..<10_000 {
            if step < 5_000 {
                let number = random.random(below: 3_000)
                let rank = tree.rank { $0 < number }
                tree.insert(number, at: rank)
                model.insert(number, at: rank)
            } else {
                let rank = [0, model.count - 1, random.random(below: model.count)][step % 3]
                tree.remove(at: rank)
                model.remove(at: rank)
            }
            guard step % 250 == 0 else { continue }
            let part = random.random(below: model.count)..<tree.count
            let sizes = (8 * model.count)...(64 * model.count + 64)
            try #require(
                tree[part] == Array(model.sorted()[part]) && sizes.contains(tree.byteCount)
            )
        }
    }

    @Test(arguments: ["sadd k #", "zadd k # m#", "rpush k #", "hset k # v"])
    func aLargeValueIsAccountedForUntilItIsFreed(_ template: String) throws {
        let store = Store(kilobytes: 4_096)
        for number in 0..<300 { try store.run(template.replacing("#", with: "\(number)"), in: 9) }
        for line in ["copy k a", "copy k b", "rename b c"] { try store.run(line, in: 9) }
        let (used, exported) = (store.usedBytes, try store.run("exportkey k", in: 9))
        for line in ["del k", "set a 1"] { try store.run(line, in: 9) }
        let held = store.usedBytes
        store.maintain(now: 1_000)
        #expect(held > used - 1_000 && store.usedBytes < used - 600 * 48)
        #expect(try store.run("exportkey c", in: 9) == exported)
        store.drop(.default)
        store.maintain(now: 1_000)
        #expect(store.usedBytes == 0)
    }

    @Test func evictionReachesEveryDatabase() throws {
        let store = Store(kilobytes: 512)
        let value = String(repeating: "x", count: 2_000)
        for database: UInt8 in [0, 5, 15, 1] {
            for number in 0..<400 { try store.run("rpush k\(number) \(value)", in: database) }
        }
        #expect(store.databases(of: .default, now: 1_000).map(\.database) == [1])
    }

    @Test func aCommandBeyondALimitChangesNothing() throws {
        let store = Store(kilobytes: 256)
        for number in 0..<1_500 { try store.run("sadd full \(number)") }
        try store.run("sadd s a")
        for line in [
            "smove s full a", "sunionstore s full", "copy full s replace",
            "srandmember s -\(Int.max)",
        ] {
            // The executor would start a new unit, with all its work left.
            store.unitStartWork = store.workBytes - Batch.workBytesMax
            let request = Request(line.words.map { ByteSlice($0) })
            let command = try #require(Command(request))
            let isError = RESPWriter.encode {
                store.execute(command, request, inDatabase: 0, of: .default, now: 1_000, reply: &$0)
                { _, _ in }
            }.isErrorReply
            let members = try store.run("smembers s")
            #expect(isError && members == .array([.bulk("a")]), "\(line)")
        }
    }
}
