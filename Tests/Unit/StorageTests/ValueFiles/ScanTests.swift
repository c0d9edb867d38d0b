import MartletCheckers
import MartletKeyspace
import MartletModel
import Testing

@testable import MartletStorage

/// What readers fetch from a file of 1,000 values.
@Suite struct ScanTests {
    /// The share of each value that is random; the rest is the same in all of them.
    private static let randomPercents = [100, 60, 20, 2]

    private let disk = MemoryDisk()
    private let group = GroupID(2_000)
    private let history = HistoryID(seed: 7)

    private struct Stored {
        let values: [ByteSlice]
        let files: ValueManifest
        let file: MemoryDisk.File

        var valueBytes: Int { values.reduce(0) { $0 + $1.count } }
    }

    @Test(arguments: randomPercents, [200, 2_000])
    func readsInAnyOrderFetchTheirValuesAboutOnce(randomPercent: Int, bytes: Int) throws {
        let stored = try store(bytes: bytes, randomPercent: randomPercent)
        var random = SeededGenerator(seed: 1)
        let orders = [
            stored.values.indices.shuffled(using: &random), Array(stored.values.indices),
            // Each short run makes the reader read ahead in vain.
            stride(from: 0, to: 1_000, by: 4).shuffled(using: &random).flatMap { $0..<$0 + 4 },
        ]
        for (order, timesMax) in zip(orders, [2.05, 1.05, 2.05]) {
            let byteCount = try read(order, of: stored).reduce(0, +)
            #expect(Double(byteCount) < timesMax * Double(stored.valueBytes))
        }
    }

    @Test func readersInPositionOrderFetchManyBlocksAtOnce() throws {
        let stored = try store(bytes: 200, randomPercent: 100)
        #expect(try read(Array(stored.values.indices), of: stored).count < 30)
        stored.file.readCounts = []
        try ValueReader(on: disk, in: "groups").verify(stored.files.files[0], group: group)
        #expect(stored.file.readCounts.count < 15)
    }

    @Test func valuesThatCompressTogetherShareBlocks() throws {
        let stored = try store(bytes: 2_000, randomPercent: 2)
        #expect(stored.files.byteCount < stored.valueBytes / 5)
    }

    @Test func damageThatWasReadAheadCostsOnlyItsOwnValue() throws {
        let stored = try store(bytes: 200, randomPercent: 100)
        let file = stored.files.files[0]
        stored.file.bytes[file.block(at: 500).offset + 50] ^= 1
        let reader = ValueReader(on: disk, in: "groups")
        let lost = stored.values.indices.filter { (try? value($0, of: stored, reader)) == nil }
        #expect(lost == [500])
        #expect(throws: (any Error).self) { try reader.verify(file, group: group) }
    }

    private func store(bytes: Int, randomPercent: Int) throws -> Stored {
        var random = SeededGenerator(seed: 1)
        func noise(_ count: Int) -> [UInt8] {
            (0..<count).map { _ in UInt8(truncatingIfNeeded: random.next()) }
        }
        let shared = noise(bytes - bytes * randomPercent / 100)
        let values = (0..<1_000).map { _ in ByteSlice(shared + noise(bytes - shared.count)) }
        let header = KeyspaceSnapshotHeader(
            revision: Revision(1_001),
            compactRevision: .zero,
            time: .zero
        )
        var replica = KeyspaceReplica(try Keyspace(header: header, leases: []))
        replica.flushesTail = true
        replica.keyspace.restore(ValueLayout(history: history, inlineBytesMax: 8))
        for (index, value) in values.enumerated() {
            let revision = Revision(Int64(index) + 2)
            let record = SnapshotRecord(
                position: ChangePosition(revision: revision),
                key: ByteSlice("k\(index)"),
                value: value,
                createRevision: revision,
                version: 1
            )
            try replica.keyspace.restore(record)
        }
        let files = try ValueStore(on: disk, in: "groups").flush(replica, of: group).manifest
        let path = ValueFolder(in: "groups", of: group).path(of: files.files[0].number)
        return Stored(values: values, files: files, file: try #require(disk.files[path]))
    }

    /// Returns the size of each read from the disk.
    private func read(_ order: [Int], of stored: Stored) throws -> [Int] {
        stored.file.readCounts = []
        let reader = ValueReader(on: disk, in: "groups")
        #expect(try order.allSatisfy { try value($0, of: stored, reader) == stored.values[$0] })
        return stored.file.readCounts
    }

    private func value(
        _ index: Int,
        of stored: Stored,
        _ reader: ValueReader<MemoryDisk>
    ) throws -> ByteSlice {
        let handle = ValueHandle(
            history: history,
            position: ChangePosition(revision: Revision(Int64(index) + 2)),
            digest: ValueDigest(of: stored.values[index])
        )
        return try reader.value(of: handle, in: stored.files, group: group)
    }
}
