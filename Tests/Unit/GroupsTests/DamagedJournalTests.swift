import MartletController
import MartletGroups
import MartletModel
import MartletPeerWire
import MartletRaftCore
import MartletStorage
import Testing

/// What a node whose journal has lost something makes of groups that it does not find on its disk.
@Suite struct DamagedJournalTests {
    private static let orders = GroupID(1024)
    private static let lossy = DiskCondition(hasPeers: true, isJournalDamaged: true)

    /// Node 3 of three after a start: its disk has ten entries of the control group's log, and does not
    /// know that any of them is committed.
    private func startedNode() throws -> Shard {
        let voters = GroupConfiguration(voters: (1...3).map { ReplicaID($0) })
        let seeds = GroupSeed.ofNewCluster(voters, keyspaces: [])
        var logged = RecoveredGroup(group: .control)
        logged.entries = (1...10).map {
            JournalEntry(
                group: .control,
                index: LogIndex($0),
                term: Term(1),
                kind: Entry.Kind.empty.rawValue,
                payload: .empty
            )
        }
        let shard = Shard(
            node: NodeID(3),
            peers: (1...3).map { NodeID($0) },
            boots: 2,
            settings: ShardSettings(),
            recovered: try Recovery.replicas(
                of: seeds,
                journal: [logged],
                snapshots: [],
                on: Self.lossy
            ),
            held: HeldReplicas(
                besides: seeds,
                journal: [logged],
                snapshots: LoadedSnapshots(),
                on: Self.lossy
            ),
            seed: 1
        )
        shard.advance(to: Instant(1))
        return shard
    }

    /// The leader's image of the control group replaces what the node had applied.
    private func facts(
        of shard: Shard,
        after image: MetadataImage,
        at index: UInt64
    ) -> [ShardEvent] {
        let mark = SnapshotMetadata(
            index: LogIndex(index),
            term: Term(1),
            configuration: GroupConfiguration(voters: (1...3).map { ReplicaID($0) })
        )
        var writer = PeerFrameWriter(source: NodeID(1))
        writer.append(
            .snapshotChunk(
                .control,
                SnapshotChunk(
                    metadata: mark,
                    term: Term(1),
                    leader: ReplicaID(1),
                    offset: 0,
                    totalBytes: 1,
                    bytes: ByteSlice([0])
                )
            )
        )
        shard.receive(writer.finish().joined, from: NodeID(1))
        var facts = turn(shard)
        shard.completed(.snapshotReceived(.control, mark, .control(image)))
        facts += turn(shard)
        return facts
    }

    private func turn(_ shard: Shard) -> [ShardEvent] {
        var effects = ShardEffects()
        shard.turn(into: &effects)
        return effects.events
    }

    private func image(partitionOn replicas: [UInt64]) -> MetadataImage {
        let partition = ReplicatedGroup(group: Self.orders, founders: replicas.map { NodeID($0) })
        return MetadataImage(
            lastGroup: Self.orders,
            topics: [
                TopicRecord(name: "orders", id: TopicID(high: 1, low: 1), partitions: [partition])
            ]
        )
    }

    private var imageWithAKeyspace: MetadataImage {
        MetadataImage(
            keyspaces: [
                KeyspaceRecord(
                    name: "orders",
                    group: Self.orders,
                    founders: (1...3).map { NodeID($0) }
                )
            ],
            lastGroup: Self.orders
        )
    }

    /// Any of the entries that it has may have created the keyspace, and it may have applied them before
    /// it was started, and have voted there.
    @Test func whatASnapshotTellsOfUnappliedEntriesMayBeLost() throws {
        let shard = try startedNode()
        let facts = facts(of: shard, after: imageWithAKeyspace, at: 20)
        #expect(facts.contains(.snapshotInstalled(.control, LogIndex(20))))
        #expect(facts.contains(.damaged(Self.orders, .zero)))
    }

    @Test func whatALaterSnapshotTellsOfIsNew() throws {
        let shard = try startedNode()
        _ = facts(of: shard, after: MetadataImage(), at: 20)
        let facts = facts(of: shard, after: imageWithAKeyspace, at: 30)
        #expect(shard.groupIDs.contains(Self.orders))
        #expect(!facts.contains(.damaged(Self.orders, .zero)))
    }

    /// Nobody can say what it held; but that is no reason for the node's other groups to stop.
    @Test func aPartitionThatNobodyElseHoldsStandsStillAlone() throws {
        let shard = try startedNode()
        _ = facts(of: shard, after: image(partitionOn: [3]), at: 20)
        var facts: [ShardEvent] = []
        for tick in 1...(RaftSettings().electionTicks * 5) {
            shard.advance(to: Instant(1 + UInt64(tick) * shard.tickNanoseconds))
            facts += turn(shard)
        }
        #expect(!shard.isStopped)
        #expect(facts.contains(.halted(Self.orders)))
        #expect(shard.status(Self.orders)?.isLeader == false)
        #expect(shard.haltedGroupCount == 1)
    }

    /// It would wait for ever for somebody to repair it.
    @Test func aNodeWithoutPeersDoesNotStartWithDamage() {
        let alone = GroupConfiguration(voters: [ReplicaID(1)])
        #expect(throws: RecoveryError.unrepairable(.control)) {
            try Recovery.replicas(
                of: GroupSeed.ofNewCluster(alone),
                journal: [RecoveredGroup(lost: .control)],
                snapshots: [],
                on: DiskCondition(hasPeers: false, isJournalDamaged: false)
            )
        }
    }

    /// A member that joined does not know from its settings who else votes; nor does a founder of one,
    /// once others have joined it.
    @Test func whoVotesByTheSettingsDoesNotDecideWhetherANodeIsRepaired() throws {
        for voters in [[], [ReplicaID(1)]] {
            let replicas = try Recovery.replicas(
                of: GroupSeed.ofNewCluster(GroupConfiguration(voters: voters)),
                journal: [RecoveredGroup(lost: .control)],
                snapshots: []
            )
            #expect(replicas.map(\.isDamaged) == [true, false])
        }
    }
}
