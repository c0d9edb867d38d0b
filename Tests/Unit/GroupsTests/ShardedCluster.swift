import MartletBytes
import MartletController
import MartletGroups
import MartletJournal
import MartletModel
import MartletRaftCore

/// Nodes with several shards each, whose messages arrive at once and whose journals sync at once.
final class ShardedCluster {
    final class Core {
        let shard: Shard
        var effects = ShardEffects()
        var completions: [Completion] = []
        var events: [ShardEvent] = []
        var batch: UInt64

        /// While set, an append stays in flight until `ShardedCluster.finishAppend`.
        var isDiskHanging = false

        init(_ shard: Shard) {
            self.shard = shard
            batch = shard.watermark.batch
        }
    }

    /// Indexed by node number minus one, then by shard.
    private(set) var nodes: [[Core]] = []
    var down: Set<Int> = []
    private var now = Instant(1_000_000_000)
    private let ids: [NodeID]

    /// Starts one node for each count, and founds the cluster.
    init(shardCounts: [Int]) {
        ids = shardCounts.indices.map { NodeID(UInt64($0 + 1)) }
        nodes = shardCounts.enumerated().map { index, count in
            makeNode(index + 1, batches: Array(repeating: 1, count: count), boots: 1)
        }
        tick(60)
        let members = ids.map { MemberRecord(id: $0, peerURLs: ["http://127.0.0.1:\($0)"]) }
        self[1].shard.propose(.membersFounded(members))
        for id in ids {
            let watermark = self[Int(id.number)].shard.watermark
            let record = NodeRecord(
                id: id,
                name: "n\(id)",
                peerAddress: "",
                clientURLs: [],
                watermark: watermark
            )
            self[1].shard.propose(.nodeRegistered(record))
        }
        tick(10)
    }

    subscript(node: Int, shard: Int = 0) -> Core { nodes[node - 1][shard] }

    func owner(of group: GroupID, on node: Int) -> Core {
        self[node, self[node].shard.owner(of: group).number]
    }

    /// Restarts a node with empty groups, and with journals that end at `batches`.
    func restart(_ node: Int, batches: [UInt64]) {
        nodes[node - 1] = makeNode(node, batches: batches, boots: self[node].shard.boots + 1)
    }

    func createTopic(partitions: Int, replicas: Int) -> [GroupID] {
        let id = TopicID(high: 1, low: 1)
        let topic = TopicCreation(
            name: "t",
            id: id,
            partitionCount: partitions,
            replicationFactor: replicas
        )
        self[1].shard.propose(.topicCreated(topic))
        tick(30)
        return self[1].shard.metadata?.topics.first?.partitions.map(\.group) ?? []
    }

    func finishAppend(on core: Core) {
        core.isDiskHanging = false
        core.batch += 1
        core.shard.completed(.appended(upTo: core.batch))
        settle()
    }

    func tick(_ count: Int = 1) {
        for _ in 0..<count {
            now = now + ShardSettings().tickNanoseconds
            for (index, cores) in nodes.enumerated() where !down.contains(index + 1) {
                for core in cores { core.shard.advance(to: now) }
            }
            settle()
        }
    }

    func settle() {
        for _ in 0..<10_000 {
            let busy = nodes.joined().filter {
                $0.shard.hasWork && !down.contains(Int($0.shard.node.number))
            }
            guard !busy.isEmpty else { return }
            for core in busy { turn(core) }
        }
        preconditionFailure("the cluster does not settle")
    }

    private func turn(_ core: Core) {
        let node = Int(core.shard.node.number)
        core.shard.turn(into: &core.effects)
        let effects = core.effects
        core.completions += effects.completions + effects.streamCompletions
        core.events += effects.events
        if core.shard.isStopped { down.insert(node) }
        for (target, message) in effects.shardMessages {
            self[node, target.number].shard.receive(message, from: core.shard.id)
        }
        for frame in effects.frames where !down.contains(Int(frame.target.number)) {
            self[Int(frame.target.number)].shard.receive(frame.bytes.joined, from: core.shard.node)
        }
        for job in effects.journalJobs {
            if case .drop(let groups) = job {
                core.shard.completed(.groupsDropped(groups.map(\.group)))
            }
            guard case .append = job, !core.isDiskHanging else { continue }
            core.batch += 1
            core.shard.completed(.appended(upTo: core.batch))
        }
        for case .save(let group, let mark, _) in effects.snapshotJobs {
            core.shard.completed(.snapshotSaved(group, mark, byteCount: 100))
        }
    }

    private func makeNode(_ number: Int, batches: [UInt64], boots: UInt64) -> [Core] {
        let map = ShardMap(count: batches.count)
        let resources = NodeResources(ShardSettings(), shardCount: map.count)
        let seeds = GroupSeed.ofNewCluster(
            GroupConfiguration(voters: ids.map { ReplicaID($0.number) })
        )
        return map.shards.map { id in
            Core(
                Shard(
                    node: ids[number - 1],
                    peers: ids,
                    boots: boots,
                    settings: ShardSettings(),
                    recovered: id == .home ? seeds.map(RecoveredReplica.init(new:)) : [],
                    watermark: DiskWatermark(
                        incarnation: Incarnation(UInt64(number)),
                        batch: batches[id.number]
                    ),
                    seed: UInt64(number) + 1_000 * boots,
                    id: id,
                    map: map,
                    resources: resources
                )
            )
        }
    }
}
