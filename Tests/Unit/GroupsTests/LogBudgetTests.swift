import MartletController
import MartletGroups
import MartletModel
import MartletRaftCore
import MartletStreams
import Testing

@testable import MartletStorage

struct LogBudgetTests {
    private static let limitBytes = 40_000
    private let coordinators = (2_000..<2_016 as Range<UInt64>).map { GroupID($0) }
    private let cluster: ShardCluster

    init() {
        var settings = ShardSettings()
        settings.logBudgetBytes = Self.limitBytes
        settings.heldLogBytesMax = 2 * Self.limitBytes
        let voters = GroupConfiguration(voters: [ReplicaID(1)])
        let seeds = coordinators.map {
            GroupSeed(id: $0, source: .coordinator(CoordinatorState()), configuration: voters)
        }
        cluster = ShardCluster(
            nodes: 1,
            settings: settings,
            seeds: GroupSeed.ofNewCluster(voters) + seeds
        )
        cluster.tick(50)
    }

    private func commit(to group: GroupID) {
        let commit = OffsetCommit(place: TopicPartition(topic: "t", partition: 0), offset: .zero)
        let body = CoordinatorCommand.commitOffsets(group: "g", [commit]).bytes
        cluster[1].shard.propose(.coordinate, body: body, to: group, for: .none)
    }

    /// The entries are so small that their payloads alone would stay far below the real memory.
    private func expectBoundedLogs(after write: (Int) -> Void) {
        var peak = 0
        for number in 0..<3_200 {
            write(number)
            cluster.settle()
            peak = max(peak, cluster[1].shard.engine.replicas.reduce(0) { $0 + $1.logMemoryBytes })
            cluster.finishSaves(at: 1)
        }
        #expect((Self.limitBytes..<2 * Self.limitBytes).contains(peak))
    }

    @Test func coordinatorsShareTheBudget() {
        expectBoundedLogs { commit(to: coordinators[$0 % 16]) }
    }

    @Test func groupsThatBecomeIdleGiveUpTheirTails() {
        expectBoundedLogs { commit(to: coordinators[$0 / 200]) }
    }

    @Test func theControlGroupCounts() {
        expectBoundedLogs { _ in cluster[1].shard.propose(.membersFounded([])) }
    }

    @Test func aKeyspaceThatDoesNotGrowCounts() {
        expectBoundedLogs { cluster.put("k", "v", lease: 404, at: 1, as: UInt64($0)) }
    }

    @Test func aTransferThatDefersTheSnapshotThrottlesWrites() throws {
        let replica = try #require(cluster[1].shard.engine.replicas[.defaultKeyspace])
        replica.snapshots.outgoing = [
            OutgoingSnapshot(
                target: ReplicaID(2),
                metadata: replica.raft.snapshot,
                term: replica.raft.term,
                lastProgress: .zero
            )
        ]
        for number in 0..<2_000 as Range<UInt64> {
            cluster.put("k", "v", lease: 404, at: 1, as: number)
            cluster.settle()
        }
        #expect((2 * Self.limitBytes..<3 * Self.limitBytes).contains(replica.logMemoryBytes))
        replica.snapshots.outgoing = []
        cluster.tick()
        cluster.put("k", "later", at: 1, as: 2_000)
        cluster.settle()
        #expect(cluster.value(of: "k", at: 1) == "later")
    }

    @Test func shortTailsLeaveTheirShareToLongOnes() {
        #expect(LogBudget.fairShare(of: 100, among: []) == 100)
        #expect(LogBudget.fairShare(of: 100, among: [0, 30, 70]) == 100)
        #expect(LogBudget.fairShare(of: 100, among: [500, 0, 10, 60]) == 45)
    }
}
