import MartletController
import MartletEtcdWire
import MartletGroups
import MartletModel
import MartletRaftCore
import MartletStreams
import Testing

@testable import MartletStorage

struct LogThrottleTests {
    enum Fault: CaseIterable { case fails, hangs }

    private static let heldBytesMax = 80_000
    private static let text = String(repeating: "x", count: 2_000)
    private static let coordinators = (2_000..<2_016 as Range<UInt64>).map { GroupID($0) }

    private func makeCluster(nodes: UInt64 = 1) -> ShardCluster {
        var settings = ShardSettings()
        settings.logBudgetBytes = Self.heldBytesMax / 2
        settings.heldLogBytesMax = Self.heldBytesMax
        settings.recordMemoryBytes = 20_000
        settings.snapshotStallTicks = 2
        let voters = GroupConfiguration(voters: (1...nodes).map { ReplicaID($0) })
        let seeds = Self.coordinators.prefix(nodes == 1 ? .max : 0).map {
            GroupSeed(id: $0, source: .coordinator(CoordinatorState()), configuration: voters)
        }
        let cluster = ShardCluster(
            nodes: nodes,
            settings: settings,
            seeds: GroupSeed.ofNewCluster(voters) + seeds
        )
        cluster.tick(50)
        return cluster
    }

    /// Writes once per tick while the saves of one node have the fault, and returns its logs' memory.
    @discardableResult
    private func run(
        _ cluster: ShardCluster,
        with fault: Fault,
        at faulty: UInt64 = 1,
        write: (UInt64) -> Void
    ) -> Int {
        let member = cluster[faulty]
        for number in 0..<250 as Range<UInt64> {
            write(number)
            cluster.tick()
            for node in cluster.nodes.map(\.number) where node != faulty {
                finishSaves(cluster, node)
            }
            guard fault == .fails else { continue }
            for job in exchange(&member.snapshotJobs, with: []) {
                switch job {
                case .save(let group, let metadata, _), .flush(let group, let metadata, _):
                    member.shard.completed(.snapshotNotSaved(group, metadata, "I/O error"))
                default: break
                }
            }
        }
        cluster.settle()
        return member.shard.engine.replicas.reduce(0) { $0 + $1.logMemoryBytes }
    }

    private func finishSaves(_ cluster: ShardCluster, _ node: UInt64) {
        for case .flush(let group, let metadata, _) in cluster[node].snapshotJobs {
            cluster[node].shard.completed(.recordsFlushed(group, metadata, SegmentManifest()))
        }
        cluster.finishSaves(at: node)
    }

    private func isAdmitted(
        _ cluster: ShardCluster,
        to group: GroupID,
        _ propose: () -> Void
    ) -> Bool {
        let before = cluster[1].shard.status(group)?.lastIndex
        propose()
        cluster.settle()
        return cluster[1].shard.status(group)?.lastIndex != before
    }

    private func commit(to group: GroupID, _ cluster: ShardCluster) {
        let commit = OffsetCommit(
            place: TopicPartition(topic: "t", partition: 0),
            offset: .zero,
            metadata: ByteSlice(Self.text)
        )
        let body = CoordinatorCommand.commitOffsets(group: "g", [commit]).bytes
        cluster[1].shard.propose(.coordinate, body: body, to: group, for: .none)
    }

    @Test(arguments: Fault.allCases) func putsWaitUntilASnapshotSucceeds(fault: Fault) {
        let cluster = makeCluster()
        cluster.grant(7, ttl: 600, at: 1, as: 1_000)
        let bytes = run(cluster, with: fault) {
            cluster.put("k", ByteSlice(Self.text), at: 1, as: $0)
        }
        // A quarter of the keyspace, which keeps every version, is not charged.
        #expect(bytes < Self.heldBytesMax * 4 / 3 + 10_000)
        #expect(cluster.answer(at: 1, to: 249) == "tooManyRequests")

        var (deletion, compaction, renewal) = (ByteWriter(), ByteWriter(), ByteWriter())
        DeleteRangeRequest(key: "k").encode(into: &deletion)
        CompactionRequest(revision: 2).encode(into: &compaction)
        LeaseKeepAliveRequest(id: 7).encode(into: &renewal)
        let commands: [(CommandKind, ByteSlice)] = [
            (.deleteRange, deletion.slice), (.compact, compaction.slice),
            (.leaseKeepAlive, renewal.slice),
        ]
        for (kind, body) in commands {
            let isAdmitted = isAdmitted(cluster, to: .defaultKeyspace) {
                cluster[1].shard.propose(kind, body: body, to: .defaultKeyspace, for: .none)
            }
            #expect(isAdmitted, "\(kind)")
        }

        for number in 2_000..<2_025 as Range<UInt64> {
            cluster.put("k", "later", at: 1, as: number)
            cluster.tick()
            cluster.finishSaves(at: 1)
        }
        #expect(cluster.value(of: "k", at: 1) == "later")
    }

    @Test(arguments: Fault.allCases) func deletionsWaitAtTwiceTheSize(fault: Fault) {
        let cluster = makeCluster()
        let body = DeleteRangeRequest(key: ByteSlice(Self.text)).encoded
        func delete() {
            cluster[1].shard.propose(.deleteRange, body: body, to: .defaultKeyspace, for: .none)
        }
        let bytes = run(cluster, with: fault) { _ in delete() }
        #expect((Self.heldBytesMax * 3 / 2..<Self.heldBytesMax * 2 + 10_000).contains(bytes))
        for _ in 0..<25 {
            delete()
            cluster.tick()
            cluster.finishSaves(at: 1)
        }
        #expect(isAdmitted(cluster, to: .defaultKeyspace, delete))
    }

    @Test(arguments: Fault.allCases) func aStalledLogLeavesRoomForOthers(fault: Fault) {
        let (cluster, ids) = (makeCluster(), Self.coordinators)
        let bytes = run(cluster, with: fault) { _ in commit(to: ids[0], cluster) }
        #expect(bytes < Self.heldBytesMax + 10_000)
        let deletion = CoordinatorCommand.deleteGroups(["g"]).bytes
        let results = [
            isAdmitted(cluster, to: ids[0]) { commit(to: ids[0], cluster) },
            isAdmitted(cluster, to: ids[1]) { commit(to: ids[1], cluster) },
            isAdmitted(cluster, to: ids[0]) {
                cluster[1].shard.propose(.coordinate, body: deletion, to: ids[0], for: .none)
            },
        ]
        #expect(results == [false, true, true])
    }

    @Test(arguments: Fault.allCases) func manyLogsAreBoundedTogether(fault: Fault) {
        let cluster = makeCluster()
        let bytes = run(cluster, with: fault) { number in
            for _ in 0..<2 { commit(to: Self.coordinators[Int(number) / 16], cluster) }
        }
        // Each log may have a step that is not counted.
        #expect(bytes < 2 * Self.heldBytesMax + 16 * 6_500)
    }

    @Test func anIdleGroupRepeatsItsFailedSnapshot() {
        let cluster = makeCluster()
        run(cluster, with: .fails) { _ in commit(to: Self.coordinators[0], cluster) }
        cluster.tick(40)
        cluster.finishSaves(at: 1)
        #expect(cluster[1].shard.engine.logThrottle.held.byteCount < 10_000)
    }

    @Test func theMetadataTakesRemediesAndDeletions() {
        let cluster = makeCluster()
        cluster.createTopic(replicas: 1, at: 1)
        func configure(_ name: String, _ value: String) -> ClusterRecord {
            let setting = TopicSetting(name: name, value: value)
            return .topicConfigured(topic: "orders", settings: [setting], removed: [])
        }
        let bytes = run(cluster, with: .fails) { _ in
            cluster[1].shard.propose(configure("leader.replication.throttled.replicas", Self.text))
        }
        #expect(bytes < Self.heldBytesMax + 10_000)
        let records = [
            .keyspaceCreated("new"), configure("retention.ms", "60000"),
            configure("retention.ms", "60000"), .memberDrained(NodeID(1), false),
            .topicDropped("orders"),
        ]
        let results = records.map { record in
            isAdmitted(cluster, to: .control) { cluster[1].shard.propose(record) }
        }
        #expect(results == [false, true, false, true, true])
    }

    @Test(arguments: Fault.allCases) func aFollowerFallsBehindInsteadOfGrowing(fault: Fault) {
        let cluster = makeCluster(nodes: 3)
        let leader = cluster.electLeader()
        let follower = cluster.follower(of: leader)
        let bytes = run(cluster, with: fault, at: follower) {
            cluster.put("k", ByteSlice(Self.text), at: leader, as: $0)
        }
        #expect(bytes < Self.heldBytesMax * 2 + 10_000)
        #expect(cluster.answer(at: leader, to: 249) == "revision 251")
        cluster.tick(25)
        let impaired = cluster[leader].shard.controlPlane.impairments.nodesByGroup
        #expect(impaired == [.defaultKeyspace: [NodeID(follower)]])
    }

    @Test(arguments: Fault.allCases) func aThrottledLeaderHandsOver(fault: Fault) {
        let cluster = makeCluster(nodes: 3)
        let faulty = cluster.electLeader()
        let other = cluster.follower(of: faulty)
        run(cluster, with: fault, at: faulty) {
            cluster.put("k", ByteSlice(Self.text), at: other, as: $0)
        }
        #expect(cluster[faulty].shard.status(.defaultKeyspace)?.isLeader == false)
        #expect(cluster.answer(at: other, to: 249)?.hasPrefix("revision") == true)
    }

    @Test func aFollowerWhoseFlushesFailStopsTakingRecords() throws {
        let cluster = makeCluster(nodes: 3)
        cluster.createTopic(replicas: 3, at: 1)
        let group = try #require(cluster[1].shard.metadata?.lastGroup)
        let leader = try #require(cluster[1].shard.status(group)?.leader).number
        let follower = cluster.follower(of: leader)
        run(cluster, with: .fails, at: follower) { _ in cluster.produce(1, to: group, at: leader) }
        #expect(cluster[follower].shard.recordBytes < 4 * 20_000)
    }
}
