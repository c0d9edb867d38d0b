import MartletModel
import MartletPeerWire
import MartletRaftCore
import Testing

@testable import MartletGroups
@testable import MartletStorage

/// A node that comes back and lacks the snapshots of many partitions.
@Suite struct SnapshotQueueTests {
    private let cluster: ShardCluster

    /// Those that node 1 leads, whose snapshots node 3 lacks.
    private let partitions: [GroupID]

    private static let places = ReplicationLimits.bulkTransfersPerNodeMax

    private static func away(bytesPerSecond: Int) -> ShardCluster {
        var settings = ShardSettings()
        settings.snapshotEntries = 10
        settings.raft.catchUpEntries = 0
        settings.snapshotBytesPerSecond = bytesPerSecond
        let cluster = ShardCluster(nodes: 3, settings: settings)
        cluster.createTopic(partitions: 6 * places, replicas: 3, at: 1)
        cluster[3].isCutOff = true
        cluster.tick(100)
        cluster.finishSaves(at: 1)
        return cluster
    }

    init() { self.init(bytesPerSecond: 1 << 30) }

    private init(bytesPerSecond: Int) {
        cluster = Self.away(bytesPerSecond: bytesPerSecond)
        partitions = cluster[1].shard.engine.replicas.filter {
            $0.id > .lastReserved && $0.isLeader
        }
        .map(\.id)
        for partition in partitions { cluster.produce(10, to: partition, at: 1) }
        cluster.finishSaves(at: 1)
        cluster[3].isCutOff = false
    }

    private var saves: [GroupID: SnapshotMetadata] {
        cluster[1].snapshotJobs.reduce(into: [:]) {
            if case .save(let group, let mark, _) = $1 { $0[group] = mark }
        }
    }

    /// What node 1 has begun to send, once it has.
    private func begun() -> [(group: GroupID, metadata: SnapshotMetadata)] {
        for _ in 0..<60 {
            cluster.tick()
            let found = cluster[1].snapshotJobs.compactMap { job -> (GroupID, SnapshotMetadata)? in
                if case .read(let group, let mark, 0, _) = job { (group, mark) } else { nil }
            }
            cluster[1].snapshotJobs.removeAll { if case .read = $0 { true } else { false } }
            if !found.isEmpty { return found }
        }
        return []
    }

    private func end(_ sent: [(group: GroupID, metadata: SnapshotMetadata)]) {
        for (group, mark) in sent {
            let progress = SnapshotProgress(index: mark.index, received: 0, verdict: .done)
            let engine = cluster[1].shard.engine
            engine.receive(.snapshotProgress(group, progress), for: group, from: NodeID(3))
        }
    }

    /// Node 3 takes none of them, so each is asked for again: and that behind all others.
    @Test func aFewGoAtATimeAndEachHasItsTurn() {
        #expect(partitions.count >= 2 * Self.places)
        var order: [GroupID] = []
        for _ in partitions.indices where order.count < partitions.count {
            let sent = begun()
            #expect((1...Self.places).contains(sent.count))
            order += sent.map(\.group)
            cluster.tick(10)
            #expect(cluster[1].snapshotJobs.isEmpty, "no place is free")
            end(sent)
        }
        #expect(order.prefix(partitions.count).sorted() == partitions.sorted())
    }

    @Test(arguments: [true, false])
    func whoWaitsIsFlushedAndThenSentAsItIs(isSaved: Bool) {
        let first = begun()
        for partition in partitions { cluster.produce(10, to: partition, at: 1) }
        let newest = saves
        #expect(Set(newest.keys) == Set(partitions).subtracting(first.map(\.group)))
        if isSaved { cluster.finishSaves(at: 1) }
        end(first)
        let second = begun()
        #expect(second.count == Self.places)
        #expect(second.allSatisfy { $0.metadata == newest[$0.group] })
    }

    @Test func aHalfSentPartitionGoesBeforeAKeyspace() throws {
        let chunkBytes = ShardLimits.snapshotChunkBytes
        let slow = Self(bytesPerSecond: chunkBytes)
        let (partition, mark) = try #require(slow.begun().first)
        let node = slow.cluster[1]
        let shard = node.shard
        shard.completed(
            .snapshotRead(
                partition,
                mark,
                offset: 0,
                totalBytes: 1 << 20,
                bytes: ByteSlice([UInt8](repeating: 0, count: chunkBytes)),
                target: ReplicaID(3)
            )
        )
        let progress = SnapshotProgress(
            index: mark.index,
            received: UInt64(chunkBytes),
            verdict: .more
        )
        shard.engine.receive(
            .snapshotProgress(partition, progress),
            for: partition,
            from: NodeID(3)
        )
        let keyspace = try #require(shard.engine.replicas[.defaultKeyspace])
        shard.engine.snapshotSender.begin(mark, to: ReplicaID(3), in: keyspace)
        shard.engine.replicas.touch(keyspace)

        slow.cluster.tick(45)
        let reads = node.snapshotJobs.compactMap { job -> GroupID? in
            if case .read(let group, _, _, _) = job { group } else { nil }
        }
        #expect(reads == [partition, .defaultKeyspace])
    }

    @Test func groupsTakeTurnsAtTheThrottle() throws {
        var settings = ShardSettings()
        settings.snapshotBytesPerSecond = ShardLimits.snapshotChunkBytes
        let cluster = ShardCluster(nodes: 3, settings: settings)
        cluster.tick()
        let (node, engine) = (cluster[1], cluster[1].shard.engine)
        var served: [GroupID] = []
        // A group asks for another snapshot as soon as it has been served.
        var due: [GroupID] = [.control, .defaultKeyspace]
        for other in [2, 3] as [UInt64] { cluster[other].isCutOff = true }
        for _ in 0..<100 {
            for group in due {
                let replica = try #require(engine.replicas[group])
                engine.snapshotSender.begin(replica.raft.snapshot, to: ReplicaID(3), in: replica)
            }
            cluster.tick()
            due = node.snapshotJobs.compactMap {
                if case .read(let id, _, _, _) = $0 { id } else { nil }
            }
            node.snapshotJobs = []
            served += due
        }
        #expect(served.prefix(4) == [.control, .defaultKeyspace, .control, .defaultKeyspace])
    }

    /// A chunk's worth a second.
    @Test func theThrottleCountsWhatIsSent() throws {
        let slow = Self(bytesPerSecond: ShardLimits.snapshotChunkBytes)
        let sent = slow.begun()
        let (group, mark) = try #require(sent.first)
        #expect(sent.count == 1)
        slow.cluster.tick()
        #expect(slow.cluster[1].snapshotJobs.isEmpty, "the allowance is spent")
        slow.cluster[1].shard.completed(
            .snapshotRead(
                group,
                mark,
                offset: 0,
                totalBytes: 1_000,
                bytes: "short",
                target: ReplicaID(3)
            )
        )
        slow.cluster.tick()
        #expect(slow.cluster[1].snapshotJobs.count == 1, "the refund starts the next transfer")
    }
}
