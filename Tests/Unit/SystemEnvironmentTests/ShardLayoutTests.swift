import Foundation
import MartletModel
import Testing

@testable import MartletSystemEnvironment

@Suite final class ShardLayoutTests: Sendable {
    private let path = FileManager.default.temporaryDirectory
        .appendingPathComponent("martlet-shards-\(UUID().uuidString)").path

    deinit { try? FileManager.default.removeItem(atPath: path) }

    private var identity: String {
        get throws { try String(contentsOfFile: path + "/node.json", encoding: .utf8) }
    }

    private func open(_ shards: ShardRequest) throws(DataDirectoryError) -> DataDirectory {
        try DataDirectory.open(
            path,
            cluster: { _ in ClusterID(1) },
            node: NodeID(2),
            name: "n1",
            shards: shards
        )
    }

    @Test func aUsedDirectoryKeepsItsOneShard() throws {
        _ = try open(.exactly(1))
        #expect(try open(.automatic(4)).shards.shardCount == 1)
    }

    @Test func shardsCannotBecomeFewer() throws {
        _ = try open(.automatic(3))
        #expect(
            try identity.contains("\"format\" : 4,") && identity.contains("\"shards\" : \"0:3\"")
        )
        #expect(throws: DataDirectoryError.tooFewShards(path, requested: 2, recorded: 3)) {
            try open(.exactly(2))
        }
        #expect(try open(.automatic(1)).shards.shardCount == 3)
    }

    @Test func growingKeepsTheRangesOfStoredGroups() throws {
        try open(.exactly(1)).grow(to: 2, after: GroupID(1_030))
        try open(.exactly(3)).grow(to: 3, after: GroupID(1_030))
        try open(.exactly(4)).grow(to: 4, after: GroupID(1_031))
        #expect(try open(.exactly(4)).shards.text == "0:1,1031:3,1032:4")
    }

    @Test func aShardThatIsNotRecordedIsRejected() throws {
        _ = try open(.exactly(2))
        let folder = path + "/shard-2"
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        #expect(throws: DataDirectoryError.unknownShard(folder, recorded: 2)) {
            try open(.exactly(3))
        }
    }

    @Test(arguments: ["", "0", "0:0", "1:2", "0:33", "0:2,5:2", "0:1,5:2,5:3", "0:2,", "0:-1"])
    func invalidLayoutsAreRejected(_ text: String) { #expect(ShardLayout(text) == nil) }

    @Test func watermarksOnlyRiseAndAreWrittenOnceASecond() throws {
        let directory = try open(.exactly(2))
        func stored() throws -> UInt64 {
            try JournalWatermarks(in: directory).watermark(of: ShardID(1))
        }
        let watermarks = try JournalWatermarks(in: directory)
        watermarks.record(5, of: ShardID(1), at: Instant(1))
        watermarks.record(9, of: ShardID(1), at: Instant(2))
        #expect(try stored() == 5)
        watermarks.record(7, of: ShardID(1), at: Instant(2_000_000_000))
        #expect(try stored() == 9)
        watermarks.record(10, of: ShardID(1), at: Instant(2_000_000_001))
        watermarks.flush()
        #expect(try stored() == 10)
    }

    @Test func aCorruptWatermarkFileIsReset() throws {
        let directory = try open(.exactly(2))
        try JournalWatermarks(in: directory).record(5, of: .home, at: Instant(1))
        #expect(try !JournalWatermarks(in: directory).wasReset)
        let file = URL(filePath: path + "/watermarks")
        var bytes = try Data(contentsOf: file)
        bytes[9] ^= 1
        try bytes.write(to: file)
        let watermarks = try JournalWatermarks(in: directory)
        #expect(watermarks.wasReset && watermarks.watermark(of: .home) == 0)
    }
}
