import MartletFormats
import MartletModel
import Testing

@testable import MartletCacheStore

@Suite struct DurableWatchTests {
    private let partitions = DurablePartitions()

    private func isUnchanged(since version: Reply?) throws -> Bool {
        try partitions.run("checkversion k \(#require(version?.integer))") == .integer(1)
    }

    @Test(
        arguments: [
            ([], ["set k 1", "del k"]), (["set k 1"], ["set k 1"]),
            (["set k 1"], ["expire k 9", "persist k"]), (["hset k f v"], ["hset k f w"]),
            (["set k 1"], ["del k"]), (["rpush j a"], ["rename j k"]), (["set k 1"], ["flushall"]),
            ([], ["rpush k a", "lpop k"]), (["xadd k 1 f v"], ["xadd k 2 f v", "xdel k 2"]),
            (["xadd k 1 f v"], ["expire k 9", "persist k"]),
        ] as [([String], [String])]
    )
    func everyChangeIsNoticed(before: [String], changes: [String]) throws {
        for line in before { try partitions.run(line) }
        let version = try partitions.run("keyversion k")
        try partitions.run("set other 1")
        partitions.elect()
        #expect(try isUnchanged(since: version))
        for line in changes { try partitions.run(line) }
        // Another client's WATCH must not revive the version.
        try partitions.run("keyversion k")
        #expect(try !isUnchanged(since: version))
    }

    @Test(arguments: [true, false])
    func aKeyThatComesAndGoesWithinARoundIsNoticed(isOneUnit: Bool) throws {
        let (version, lines) = (try partitions.run("keyversion k"), ["set k 1", "del k"])
        let units = isOneUnit ? [lines] : lines.map { [$0] }
        _ = try partitions.round(units.map { try partitions.batch($0.map(\.words)) }, in: 0)
        #expect(try !isUnchanged(since: version))
    }

    @Test func anAbsentKeyOutlastsTheDeletionOfOthers() throws {
        let version = try partitions.run("keyversion k")
        for command in ["set # 1", "del #", "keyversion #"] {
            let lines = (0..<5_000).map { command.replacing("#", with: "other\($0)").words }
            _ = try partitions.execute(partitions.batch(lines))
        }
        for line in ["del k", "lpop k", "set k 1 xx", "flushall"] { try partitions.run(line) }
        #expect(try isUnchanged(since: version))
    }

    @Test(arguments: ["set k 2", "del k", "get k"])
    func aChangeBeforeTheWatchInItsRoundDoesNotCount(change: String) throws {
        try partitions.run("set k 1 px 5")
        partitions.now += 6
        let batches = try [change, "keyversion k"].map { try partitions.batch($0) }
        let results = try partitions.round(batches, in: 0)
        let version = results[1].separateReplies[0].decoded
        #expect(try results.count == 2 && isUnchanged(since: version))
        for line in ["set k 3", "del k"] { try partitions.run(line) }
        #expect(try !isUnchanged(since: version))
    }

    @Test(arguments: [true, false])
    func aChangeAfterTheWatchInItsRoundCounts(isFinalized: Bool) throws {
        var batches = try ["set k 1", "keyversion k", "set k 2"].map { try partitions.batch($0) }
        batches[1].isFinalized = isFinalized
        let results = try partitions.round(batches, in: 0)
        if results.count < batches.count { _ = try partitions.execute(batches[2]) }
        #expect(try !isUnchanged(since: results[1].separateReplies[0].decoded))
    }

    @Test func aWatchBeforeTheUpgradeIsFinalizedStoresNothing() throws {
        var batch = try partitions.batch("keyversion k")
        batch.isFinalized = false
        let version = try partitions.execute(batch).separateReplies[0].decoded
        #expect(try partitions.rowCount == 0 && isUnchanged(since: version))
    }

    @Test func theSweepOfAStreamIsNoChange() throws {
        _ = try partitions.execute(partitions.batch((1...3_000).map { "xadd k \($0) f v".words }))
        try partitions.run("xtrim k maxlen 1")
        let version = try partitions.run("keyversion k")
        try partitions.settle()
        #expect(try partitions.rowCount < 9 && isUnchanged(since: version))
    }

    @Test func onlyACrowdedPartitionForgetsOldWatches() throws {
        let old = try partitions.run("keyversion k")
        partitions.now += 2 * WatchTable.ageMilliseconds
        try partitions.settle()
        #expect(try isUnchanged(since: old))
        for part in 0..<10 {
            var batch = try partitions.batch((0..<500).map { ["keyversion", "\(part):\($0)"] })
            batch.units = batch.operations.map { _ in 1 }
            _ = try partitions.execute(batch)
        }
        for (time, count) in [
            (WatchTable.fullAgeMilliseconds, 5_000), (WatchTable.ageMilliseconds, 0),
        ] {
            partitions.now += time
            try partitions.settle()
            #expect(
                count == 0
                    ? partitions.rowCount <= WatchTable.smallCount : partitions.rowCount == count
            )
        }
        #expect(try !isUnchanged(since: old))
    }

    @Test func anExpiryIsAChange() throws {
        try partitions.run("set k 1 px 5")
        let version = try partitions.run("keyversion k")
        partitions.now += 6
        #expect(try !isUnchanged(since: version))
    }
}
