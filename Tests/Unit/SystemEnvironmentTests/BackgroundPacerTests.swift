import MartletEnvironment
import MartletModel
import Testing

@testable import MartletSystemEnvironment

@Suite struct BackgroundPacerTests {
    @Test func onlyRecentSmallCommitsAreYieldedTo() {
        let (scheduler, now) = (DiskScheduler(), Instant(1_000_000_000))
        var found: [Bool] = []
        for (count, size) in [(3, 100), (1, 100), (13, 1 << 20), (1, 100)] {
            for _ in 0..<count { scheduler.noteCommit(byteCount: size, nanoseconds: 1, at: now) }
            found.append(scheduler.demand(at: now) != nil)
        }
        found.append(scheduler.demand(at: now + 1_000_000_000) != nil)
        #expect(found == [false, true, false, true, false])
    }

    /// After a mebibyte that took the given milliseconds, beside commits with a baseline of one.
    @Test func pausesFollowTheCommitsDelayButNeverStarveTheWork() {
        let cases: [(slice: UInt64, commit: UInt64, journalRate: Int)] = [
            (2, 1, 0), (2, 2, 0), (2, 50, 0), (20, 50, 0), (40, 50, 0), (2, 50, 128 << 20),
        ]
        let pauses = cases.map {
            var pacer = BackgroundPacer()
            let demand = DiskScheduler.Demand(
                baselineNanoseconds: 1_000_000,
                recentNanoseconds: $0.commit * 1_000_000,
                bytesPerSecond: $0.journalRate
            )
            return pacer.pause(after: 1 << 20, in: $0.slice * 1_000_000, under: demand) / 1_000_000
        }
        #expect(pauses == [0, 2, 6, 11, 0, 0])
    }

    /// On a disk that syncs in 5 ms and writes a byte in 5 ns, 2 MB take three syncs' time.
    @Test func aSliceAdaptsToTheDisk() {
        var slice = BulkSlice()
        for _ in 0..<100 {
            let time = UInt64(5_000_000 + 5 * slice.byteCount)
            slice.observe(slice.byteCount, nanoseconds: time, baseline: 5_000_000)
        }
        #expect((1_500_000...2_500_000).contains(slice.byteCount))
    }

    @Test func aWriteInSlicesArrivesWhole() throws {
        let scheduler = DiskScheduler()
        // In the future, so that they stay recent however long the test takes.
        for _ in 0..<4 { scheduler.noteCommit(byteCount: 1, nanoseconds: 1, at: Instant(.max)) }
        try withDirectory { root in
            let disk = SystemDisk(root: root, as: .background(scheduler))
            let bytes = Array(String(repeating: "0123456", count: 130_000).utf8)
            let (file, all) = (try disk.open("f", .create), ByteSlice(bytes))
            try disk.write(
                file,
                at: 5,
                [all[0..<10], .empty, all[10..<700_000], all[700_000..<all.count]]
            )
            let isWhole = try disk.read(file, at: 5, count: 1 << 20) == bytes
            #expect(isWhole)
        }
    }
}
