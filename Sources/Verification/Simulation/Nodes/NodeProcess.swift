internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNode
internal import MartletNodeClient
internal import MartletNodeRuntime
internal import MartletPeerWire
internal import MartletSessions

/// One run of a node's process, from recovery to its crash.
final class NodeProcess {
    let runtime: NodeRuntime
    let tasks: TaskScheduler
    /// Indexed by shard.
    let shards: [ShardHost]
    private var connectedPeers: [NodeID] = []

    /// Recovers every shard from its volume and creates the runtime with its fronts.
    init(
        _ node: SimulatedNode,
        host: NodeHost,
        tasks: TaskScheduler,
        options: SimulationOptions
    ) throws(ShardRecovery.Failure) {
        let resources = NodeResources(options.shard, shardCount: node.volumes.count)
        var recoveries: [ShardRecovery] = []
        for number in node.volumes.indices {
            let id = ShardID(number)
            recoveries.append(try ShardRecovery(id, of: node, host, resources, options))
        }
        let runtime = NodeRuntime(
            Self.settings(of: node, in: host.cluster),
            shardCount: recoveries.count,
            fronts: SimulatedFronts.factories(options, store: host.context.storeRequests)
                + host.features.flatMap { $0.fronts(of: node) }
        ) { [wakeUps = host.context.wakeUps, index = node.index] in
            wakeUps.add(node: index, shard: $0)
        }
        self.tasks = tasks
        self.runtime = runtime
        shards = recoveries.map { ShardHost($0, of: node, in: runtime, host: host) }
    }

    var home: ShardHost { shards[ShardID.home.number] }

    /// The node as its features see it.
    var localNode: LocalNode {
        // Weak, because the shard's own fronts may hold it.
        let execute = ThreadConfined { [weak home] in home?.execute($0) }
        return LocalNode(kafka: SimulatedFronts.listener(home.options)) { execute.value($0) }
    }

    /// The shard that the group belongs on.
    func owner(of group: GroupID) -> ShardHost { shards[home.shard.owner(of: group).number] }

    /// The last durable batch of every journal, indexed by shard.
    var durableWatermarks: [DiskWatermark] {
        shards.map {
            DiskWatermark(
                incarnation: $0.node.incarnation,
                batch: $0.recovery.journal.durableBatchNumber
            )
        }
    }

    func start() { for shard in shards { shard.start() } }

    func terminate() {
        tasks.freeze()
        tasks.enter(runtime.close)
        for shard in shards { shard.terminate(in: tasks) }
    }

    /// Tells the runtime which peers have connected or disconnected since the last call.
    func reportConnections(_ network: PeerNetwork) {
        let peers = network.connectedPeers(of: home.node)
        for peer in peers where !connectedPeers.contains(peer) {
            runtime.report(.connected(to: peer))
        }
        for peer in connectedPeers where !peers.contains(peer) {
            runtime.report(.disconnected(from: peer, "unreachable"))
        }
        connectedPeers = peers
    }

    private static func settings(of node: SimulatedNode, in cluster: Cluster) -> RuntimeSettings {
        var record = NodeRecord(
            id: node.id,
            name: node.hostName,
            peerAddress: "boot-\(node.boots)",
            clientURLs: [],
            rack: cluster.options.rack(ofNode: node.index),
            level: node.level
        )
        if cluster.options.servesKafka { record.kafkaAddress = "\(node.hostName):9092" }
        let isFounder = cluster.founders.contains(node)
        var settings = RuntimeSettings(
            cluster: ClusterID(1),
            record: record,
            initialMembers: (cluster.founders + (isFounder ? [] : [node])).map {
                ClusterMember(id: $0.id, name: $0.hostName, peerURLs: [$0.peerURL], clientURLs: [])
            },
            foundsCluster: isFounder
        )
        settings.region = cluster.options.region(ofNode: node.index)
        return settings
    }
}
