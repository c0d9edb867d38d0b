import MartletModel
import MartletStreams
import Testing

@testable import MartletNodeRuntime

/// Compactions of remote segments that have more keys, or more segments, than one pass takes.
struct CompactionPassTests {
    /// A leader whose jobs run in memory, in the steps of `RewriteJob`.
    private struct Leader {
        var partition = Partition()
        var stored: [RemoteSegment.ID: [StoredBatch]] = [:]
        var target = Offset.zero

        /// Uploads the batches in runs of `length`, without those at `gaps`, as after a local compaction.
        mutating func upload(length: Int, gaps: Set<Int64>) {
            let batches = partition.batches.filter { !gaps.contains($0.baseOffset.number) }
            for start in stride(from: 0, to: batches.count, by: length) {
                let new = store(Array(batches[start...].prefix(length)))
                partition.accepts(
                    .append(new, from: partition.uploadStartOffset, tombstonesEnd: .zero)
                )
            }
            partition.accepts(.trimLocal(before: partition.highWatermark))
        }

        /// Runs the next pass; false if none is due.
        mutating func compact(keysMax: Int, _ rules: CompactionRules) throws -> Bool {
            guard var old = planner(partition, rules, target: target).segmentsToCompact,
                let last = old.last
            else { return false }
            target = last.endOffset
            let compactor = RemoteCompactor(
                partition.remoteCompaction(before: target, tombstonesFor: 0),
                after: partition.remote.compactedEnd,
                keysMax: keysMax
            )
            for (block, index) in try old.flatMap(blocks) { _ = compactor.learn(block, index) }
            old = try #require(old.covering(end: compactor.compaction.end))
            let end = try #require(old.last).endOffset
            let kept = try old.map { segment in
                try blocks(of: segment).flatMap { try compactor.filter($0.0, $0.1, end: end).get() }
            }
            let new = kept.filter { !$0.isEmpty }.map { store($0) }
            let isApplied = partition.accepts(
                .replace(new, from: .zero, compaction: compactor.compaction)
            )
            try #require(isApplied)
            return true
        }

        var offsets: [Int64] {
            partition.remote.segments.flatMap { stored[$0.id] ?? [] }.map(\.baseOffset.number)
        }

        private mutating func store(_ batches: [StoredBatch]) -> RemoteSegment {
            let offsets = batches.map(\.baseOffset.number)
            let new = segment(
                (offsets.first ?? 0)..<(offsets.last ?? 0) + 1,
                generation: partition.remote.generation,
                nonce: UInt64(stored.count)
            )
            stored[new.id] = batches
            return new
        }

        private func blocks(of segment: RemoteSegment) throws -> [(RemoteBlock, RemoteIndex)] {
            let built = BuiltSegment(stored[segment.id] ?? [])
            let index = try built.index()
            return try built.blocks().map { ($0, index) }
        }
    }

    private static func planner(
        _ partition: Partition,
        _ rules: CompactionRules,
        target: Offset = .zero
    ) -> TieringPlanner {
        var policy = TieringPolicy()
        policy.compaction = rules
        return TieringPlanner(
            partition: partition,
            policy: policy,
            backlog: Backlog(),
            settings: TieringSettings(store: UnusedStore()),
            now: 100_000,
            compactionTarget: target
        )
    }

    /// Twelve keys are written twice and a third of them deleted; gaps lie in and between segments.
    @Test(arguments: [1, 2, 3, 5, 100], [1, 2, 3, 7])
    func anyKeyBudgetLeavesOnlyTheLatestValues(keysMax: Int, length: Int) throws {
        var leader = Leader()
        for number in 0..<29 {
            let key = number == 28 ? "last" : "key \(number % 12)"
            try leader.partition.add(
                key: ByteSlice(key),
                value: (24..<28).contains(number) ? nil : "v"
            )
        }
        leader.upload(length: length, gaps: [2, 5, 6, 10, 13])
        var passCount = 0
        while try leader.compact(keysMax: keysMax, CompactionRules(tombstoneMilliseconds: 0)) {
            passCount += 1
            try #require(passCount < 100)
        }
        #expect(leader.offsets == Array(16..<24) + [28])
    }

    @Test func tombstonesExpireAlthoughTheCompactedEndIsInsideASegment() throws {
        var partition = try Partition(records: 40)
        partition.upload(to: 40)
        partition.accepts(.trimLocal(before: Offset(40)))
        let new = segment(30..<40, generation: partition.remote.generation)
        partition.accepts(.replace([new], from: .zero, compaction: Compaction(end: Offset(35))))
        let rules = CompactionRules(dirtyPerMille: 1_001, tombstoneMilliseconds: 0)
        #expect(Self.planner(partition, rules).segmentsToCompact == [new])
    }

    @Test func oneCompactionCoversALongList() throws {
        let count = Int64(RemoteLogCommand.olderReplacementsMax + 1)
        var partition = try Partition(records: Int(count))
        for end in 1...count { partition.upload(to: end) }
        partition.accepts(.trimLocal(before: Offset(count)))
        #expect(Self.planner(partition, CompactionRules()).segmentsToCompact?.count == Int(count))
        let generation = partition.remote.generation
        let new = (0..<count).map {
            segment($0..<$0 + 1, generation: generation, nonce: UInt64($0))
        }
        partition.accepts(.replace(new, from: .zero, compaction: Compaction(end: Offset(count))))
        #expect(partition.remote.compactedEnd == Offset(count))
    }
}
