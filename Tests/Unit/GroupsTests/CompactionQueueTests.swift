import Foundation
import MartletModel
import MartletRaftCore
import MartletStorage
import MartletStreams
import MartletSystemEnvironment
import Testing

@testable import MartletGroups

/// Partitions that are to be compacted, one after the other.
@Suite final class CompactionQueueTests {
    private static let partitions = (2_000..<2_003 as Range<UInt64>).map { GroupID($0) }

    private let folder = FileManager.default.temporaryDirectory.appending(
        path: "compaction-\(UUID().uuidString)"
    )
    private let storage: SnapshotThread<SystemDisk>
    private let cluster: ShardCluster
    private var member: ShardCluster.Member { cluster[1] }

    init() throws {
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        let disk = SystemDisk(root: folder.path)
        storage = SnapshotThread(
            try SnapshotStore(on: disk, in: "groups", settings: JournalSettings())
        )
        let configuration = GroupConfiguration(voters: [ReplicaID(1)])
        let seeds = Self.partitions.map { group in
            GroupSeed(
                id: group,
                source: .partition(PartitionReplica()),
                configuration: configuration
            )
        }
        cluster = ShardCluster(
            nodes: 1,
            seeds: GroupSeed.ofNewCluster(configuration) + seeds
        )
        cluster.tick(5)
        _ = runJobs()
        for group in Self.partitions {
            for number in 0..<30 { append("\(number)", to: group) }
            let command = PartitionCommand.compact(before: Offset(30), tombstoneMilliseconds: 0)
            member.shard.propose(.changePartition, body: command.encoded, to: group, for: .none)
        }
        cluster.tick(2)
    }

    deinit { try? FileManager.default.removeItem(at: folder) }

    private func append(_ value: String, to group: GroupID) {
        var builder = BatchBuilder()
        builder.add(key: "key", value: ByteSlice(value), timestamp: 1)
        member.shard.propose(.append, body: builder.batch, to: group, for: .none)
    }

    /// Of the jobs that wait, those that compact.
    private var compacting: [GroupID] {
        member.snapshotJobs.compactMap { job in
            guard case .save(let group, _, .partition(let replica)) = job,
                replica.isBeingCompacted
            else { return nil }
            return group
        }
    }

    /// Runs all jobs; what came of them.
    private func runJobs() -> [StorageCompletion] {
        var completions: [StorageCompletion] = []
        while !member.snapshotJobs.isEmpty {
            #expect(compacting.count <= 1)
            let completion = storage.run(member.snapshotJobs.removeFirst())
            completions.append(completion)
            member.shard.completed(completion)
            cluster.settle()
        }
        return completions
    }

    @Test func itIsOneAfterTheOther() {
        #expect(compacting == [Self.partitions[0]])
        let compacted = runJobs().compactMap { completion -> GroupID? in
            guard case .snapshotSaved(let group, _, _, let segments, _) = completion else {
                return nil
            }
            #expect(segments.compaction.end == Offset(30))
            return group
        }
        #expect(compacted == Self.partitions)
        for group in Self.partitions {
            #expect(member.shard.recordBytes(of: group) < 300)
        }
        cluster.tick(20)
        #expect(member.snapshotJobs.isEmpty)
    }

    @Test func aSegmentThatOneSnapshotWritesAndReplacesIsDeleted() throws {
        _ = runJobs()
        let files = try FileManager.default.subpathsOfDirectory(atPath: folder.path)
        #expect(files.count { $0.hasSuffix(".log") } == Self.partitions.count)
    }

    @Test func whoseDiskIsFullGoesOnWithoutAndComesLast() throws {
        guard case .save(let group, let mark, _)? = member.snapshotJobs.popLast() else {
            Issue.record("nothing is compacted")
            return
        }
        member.shard.completed(.snapshotNotSaved(group, mark, "no space"))
        cluster.tick(PartitionLimits.ticksUntilCompactionRetry - 1)
        #expect(member.snapshotJobs.isEmpty)
        cluster.tick(2)
        #expect(compacting == [Self.partitions[1]])
        let order = runJobs().compactMap { completion -> GroupID? in
            if case .snapshotSaved(let group, _, _, _, _) = completion { group } else { nil }
        }
        #expect(order == [Self.partitions[1], Self.partitions[2], Self.partitions[0]])
    }
}
