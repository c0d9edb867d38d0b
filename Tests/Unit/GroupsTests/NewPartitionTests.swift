import MartletModel
import MartletRaftCore
import Testing

@testable import MartletGroups

/// A partition's folders are made by a snapshot, before it has records.
@Suite struct NewPartitionTests {
    private let cluster = ShardCluster(nodes: 3)

    init() {
        cluster.createTopic(partitions: 2, replicas: 3, at: 1)
        cluster.tick(100)
    }

    /// What the node was asked to save since the last look.
    private func takeSaves(of node: UInt64) -> [(group: GroupID, metadata: SnapshotMetadata)] {
        defer { cluster[node].snapshotJobs = [] }
        return cluster[node].snapshotJobs.compactMap {
            if case .save(let group, let mark, .partition) = $0 { (group, mark) } else { nil }
        }
    }

    @Test func eachReplicaSavesOnceWithoutRecords() {
        for node: UInt64 in 1...3 {
            let saves = takeSaves(of: node)
            #expect(saves.count == 2)
            for (group, mark) in saves {
                cluster[node].shard.completed(.snapshotSaved(group, mark, byteCount: 100))
            }
        }
        cluster.tick(100)
        for node: UInt64 in 1...3 { #expect(takeSaves(of: node).isEmpty) }
    }

    @Test func aFullDiskIsNotAskedAgainAtOnce() {
        for (group, mark) in takeSaves(of: 1) {
            cluster[1].shard.completed(.snapshotNotSaved(group, mark, "no space"))
        }
        cluster.settle()
        #expect(takeSaves(of: 1).isEmpty)
    }
}
