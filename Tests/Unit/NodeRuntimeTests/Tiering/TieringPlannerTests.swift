import MartletModel
import MartletStreams
import Testing

@testable import MartletNodeRuntime

struct TieringPlannerTests {
    /// Segments of 100 bytes per record, whose timestamps are their end offsets; the time is 100.
    private func planner(
        ends: [Int64],
        localStart: Int64? = nil,
        _ change: (inout TieringPolicy) -> Void = { _ in }
    ) throws -> TieringPlanner {
        var partition = try Partition(records: 40)
        for end in ends { partition.upload(to: end) }
        if let localStart { partition.accepts(.trimLocal(before: Offset(localStart))) }
        var (policy, backlog) = (TieringPolicy(), Backlog())
        change(&policy)
        (backlog.byteCount, backlog.oldest) = (500, 90)
        var settings = TieringSettings(store: UnusedStore())
        settings.unmergedSegmentsMax = 9
        return TieringPlanner(
            partition: partition,
            policy: policy,
            backlog: backlog,
            settings: settings,
            now: 100
        )
    }

    @Test func aSmallBacklogWaitsUntilALimitNeedsIt() throws {
        #expect(try !planner(ends: []).needsUpload)
        #expect(try planner(ends: []) { $0.localMilliseconds = 10 }.needsUpload)
        #expect(try planner(ends: []) { $0.roll.milliseconds = 10 }.needsUpload)
        #expect(try planner(ends: []) { $0.localBytes = 499 }.needsUpload)
        #expect(try !planner(ends: [40]) { $0.localBytes = 0 }.needsUpload)
    }

    @Test func localLimitsDeleteWholeUploadedSegments() throws {
        let ends: [Int64] = [10, 20, 30]
        #expect(try planner(ends: ends).localStart == nil)
        #expect(try planner(ends: ends) { $0.localMilliseconds = 75 }.localStart == Offset(20))
        #expect(try planner(ends: ends) { $0.localBytes = 1_501 }.localStart == Offset(10))
        #expect(try planner(ends: ends) { $0.localBytes = 0 }.localStart == Offset(30))
    }

    @Test func aFutureTimestampKeepsNoSegmentOnDisk() throws {
        func localStart(_ timestamps: [Int64], seenAt times: [Int64] = []) throws -> Int64? {
            let template: TieringPlanner = try planner(ends: []) { $0.localMilliseconds = 50 }
            var (partition, uploadTimes) = (template.partition, UploadTimes())
            for (index, timestamp) in timestamps.enumerated() {
                let start: Int64 = Int64(index) * 10
                var new = segment(start..<start + 10, generation: partition.remote.generation)
                (new.maxTimestamp, new.retentionTimestamp) = (timestamp, timestamp)
                partition.accepts(.append(new, from: Offset(start), tombstonesEnd: .zero))
                if index < times.count { uploadTimes.note(partition, at: times[index]) }
            }
            return TieringPlanner(
                partition: partition,
                policy: template.policy,
                backlog: template.backlog,
                settings: template.settings,
                now: 100,
                uploadTimes: uploadTimes
            ).localStart?.number
        }
        #expect(try localStart([900, 10, 90]) == 20)
        #expect(try localStart([900, 90, 10]) == nil)
        // The first timestamp was in the future when it was uploaded.
        #expect(try localStart([99, 900, 900], seenAt: [10, 49, 50]) == 20)
    }

    @Test func onlySegmentsWithoutALocalCopyAreCompacted() throws {
        let ends: [Int64] = [10, 20, 30]
        #expect(
            try planner(ends: ends) { $0.compaction = CompactionRules() }.segmentsToCompact == nil
        )
        let trimmed = try planner(ends: ends, localStart: 20) { $0.compaction = CompactionRules() }
        #expect(trimmed.segmentsToCompact?.map(\.endOffset.number) == [10, 20])
    }

    @Test func expiredTombstonesCauseOneMoreCompaction() throws {
        let first = try planner(ends: [10], localStart: 10) {
            $0.compaction = CompactionRules(tombstoneMilliseconds: 50)
        }
        var (partition, times) = (first.partition, [Int64]())
        for time in Int64(0)..<200 {
            if partition.needsTombstoneExpiry(after: 50, at: GroupTime(time)) {
                _ = partition.compact(before: .zero, tombstonesFor: 50, at: GroupTime(time))
            }
            let next = TieringPlanner(
                partition: partition,
                policy: first.policy,
                backlog: first.backlog,
                settings: first.settings,
                now: first.now
            )
            guard next.segmentsToCompact != nil else { continue }
            let target = partition.remoteCompaction(before: Offset(10), tombstonesFor: 50)
            let new = segment(9..<10, generation: partition.remote.generation)
            partition.accepts(.replace([new], from: .zero, compaction: target), at: time)
            times.append(time)
        }
        #expect(times == [0, 50])
    }

    @Test func aLongListMergesItsSmallestNeighbours() throws {
        #expect(try planner(ends: Array(1...9)).segmentsToMerge == nil)
        let merged = try planner(ends: [10] + Array(11...18) + [30]).segmentsToMerge
        #expect(merged?.map(\.endOffset.number) == Array(11...18))
    }
}
