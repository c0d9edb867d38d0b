import Foundation
import MartletModel
import MartletSystemEnvironment
import Testing

@testable import MartletGroups
@testable import MartletStorage

@Suite struct SleepFileTests {
    /// Format 1: `first`, then `second`.
    private let fixture: [UInt8] = [
        12, 0, 0, 0, 252, 207, 64, 136, 1, 10, 7, 3, 2, 50, 1, 8, 3, 2, 60, 0, 2, 0, 0, 0, 227, 64,
        22, 221, 1, 111,
    ]
    private let first = SleepReport(
        elapsedMilliseconds: 10,
        records: [record(7, time: 50, isRunning: true), record(8, time: 60)],
        isComplete: true
    )
    private let second = SleepReport(elapsedMilliseconds: 111, records: [], isComplete: false)

    private static func record(
        _ group: UInt64,
        time: Int64,
        isRunning: Bool = false
    ) -> SleepReport.Record {
        .init(
            group: GroupID(group),
            index: LogIndex(3),
            term: Term(2),
            time: GroupTime(time),
            isRunning: isRunning
        )
    }

    @Test func laterBlocksAdvanceOnlyRunningRecords() {
        #expect(
            SleepReport.replay(ByteSlice(fixture)) == [
                Self.record(7, time: 150), Self.record(8, time: 60),
            ]
        )
    }

    @Test func damageNeverAddsTime() {
        for position in fixture.indices {
            var flipped = fixture
            flipped[position] ^= 0x10
            let expected: [Int64] = position < first.encoded.count ? [] : [50, 60]
            for bytes in [flipped, Array(fixture[..<position])] {
                #expect(SleepReport.replay(ByteSlice(bytes)).map(\.time.number) == expected)
            }
        }
    }

    @Test func changesAreAppendedAndACompleteReportReplacesTheFile() throws {
        let root = FileManager.default.temporaryDirectory.appending(path: "sleep-\(UUID())")
        try FileManager.default.createDirectory(at: root, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: root) }
        var file = SleepFile(on: SystemDisk(root: root.path), besides: "shard-0/groups")
        #expect(try file.load().isEmpty)
        for report in [first, second] { _ = file.save(report) }
        #expect(try Data(contentsOf: root.appending(path: "shard-0/clocks/sleep")) == Data(fixture))
        try Data([1]).write(to: root.appending(path: "shard-0/clocks/sleep.tmp"))
        _ = file.save(first)
        #expect(try file.load().map(\.time.number) == [50, 60])
        for folder in ["clocks", "clocks.copy"] {
            let path = root.appending(path: "shard-0/\(folder)/sleep")
            for length in [fixture.count - 1, 0] {
                for report in [first, second] { _ = file.save(report) }
                try Data(fixture[..<length]).write(to: path)
                #expect(try file.load().map(\.time.number) == [150, 60])
            }
            try FileManager.default.removeItem(at: path)
            #expect(try file.load().map(\.time.number) == [150, 60])
        }
    }
}
