import MartletFormats
import MartletKeyspace
import MartletModel
import Testing

@testable import MartletCacheStore

@Suite struct DurableDeliveryTests {
    private let partitions = DurablePartitions()

    private func forwarded(
        _ line: String,
        number: UInt64 = 1,
        isRepeated: Bool = false
    ) throws -> Batch {
        var batch = try partitions.batch(line)
        batch.durable?.delivery = Delivery(sender: 9, slot: 3, number: number)
        batch.durable?.delivery?.isRepeated = isRepeated
        return batch
    }

    @Test(arguments: [[false, true], [true, false], [true, true]], [true, false])
    func copiesOfABatchRunOnceAndGetItsReply(repeats: [Bool], isOneRound: Bool) throws {
        try partitions.run("rpush l a b c")
        let copies = try repeats.map { try forwarded("lpop l", isRepeated: $0) }
        let results =
            isOneRound ? try partitions.round(copies, in: 0) : try copies.map(partitions.execute)
        #expect(results.map(\.separateReplies) == [["$1\r\na\r\n"], ["$1\r\na\r\n"]])
        #expect(try partitions.run("llen l") == .integer(2))
    }

    @Test(arguments: [true, false])
    func aLateOriginalDoesNotRunAfterItsCopyHasFoundNothing(isSlotReused: Bool) throws {
        _ = try partitions.execute(forwarded("lpop l", isRepeated: true))
        _ = try partitions.execute(
            isSlotReused ? forwarded("rpush l a", number: 2) : partitions.batch("rpush l a")
        )
        _ = try partitions.execute(forwarded("lpop l"))
        #expect(try partitions.run("llen l") == .integer(1))
    }

    @Test func aReceiptKeepsTheMessagesOfAScript() throws {
        let line = "eval redis.call('incr','n');redis.call('publish','c','m') 0"
        let results = try [false, true].map {
            try partitions.execute(forwarded(line, isRepeated: $0))
        }
        #expect(results[0] == results[1] && results[1].surcharge.messages.count == 1)
    }

    @Test func onlyAForwardedBatchWithAnEffectLeavesAReceipt() throws {
        _ = try partitions.execute(forwarded("lpop l"))
        try partitions.run("set a 1")
        #expect(partitions.rowCount == 1)
        for number in 2..<9 {
            _ = try partitions.execute(forwarded("incr a", number: UInt64(number)))
        }
        #expect(try partitions.rowCount == 2 && partitions.run("dbsize") == .integer(1))
    }

    @Test func aReceiptNeedsNoRoomAndExpires() throws {
        try partitions.run("rpush l a")
        var batch = try forwarded("lpop l")
        batch.durable?.isOverQuota = true
        let before = partitions.keyspaces[0].revision
        #expect(try partitions.execute(batch).separateReplies == ["$1\r\na\r\n"])
        for (revision, count) in [(before, 1), (before.next, 0)] {
            _ = try partitions.round([], in: 0, sweeps: true, expiredReceipts: revision)
            #expect(partitions.rowCount == count)
        }
    }

    /// The format of feature level 16.
    @Test func aReceiptHasItsStoredForm() throws {
        _ = try partitions.execute(forwarded("incr a", number: 5))
        let table = partitions.keyspaces[0].rowTable
        let row = try #require(table.row(ByteSlice([0x72, 9, 0, 0, 0, 0, 0, 0, 0, 3])))
        #expect(try table.value(of: row).array == [5, 0, 1, 4, 4] + Array(":1\r\n".utf8))
    }
}
