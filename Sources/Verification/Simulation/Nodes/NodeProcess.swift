internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNode
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletOperations
internal import MartletPeerWire
internal import MartletSystemEnvironment

/// One run of a node's process, from recovery to its crash.
final class NodeProcess {
    let runtime: NodeRuntime
    let tasks: TaskScheduler
    let stored: StoredNode
    /// Records the nodes that join a sole founder.
    let peers: PeerDirectory
    /// Indexed by shard.
    let shards: [ShardHost]
    private var connectedPeers: [NodeID] = []

    /// Creates the runtime with its fronts.
    init(
        _ node: SimulatedNode,
        _ stored: StoredNode,
        _ recoveries: [ShardRecovery],
        host: NodeHost,
        tasks: TaskScheduler,
        options: SimulationOptions
    ) {
        self.stored = stored
        peers = PeerDirectory(stored.configuration, nil, founders: nil) {
            try? stored.directory.note(others: $0)
        }
        let runtime = NodeRuntime(
            Self.settings(of: node, stored, options),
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
        return LocalNode { execute.value($0) }
    }

    /// The shard that the group belongs on.
    func owner(of group: GroupID) -> ShardHost { shards[home.shard.owner(of: group).number] }

    /// The last durable batch of every journal, indexed by shard.
    var durableWatermarks: [DiskWatermark] {
        shards.map {
            DiskWatermark(
                incarnation: stored.directory.incarnation,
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
        guard peers != connectedPeers else { return }
        for peer in peers where !connectedPeers.contains(peer) {
            runtime.report(.connected(to: peer))
        }
        for peer in connectedPeers where !peers.contains(peer) {
            runtime.report(.disconnected(from: peer, "unreachable"))
        }
        connectedPeers = peers
    }

    private static func settings(
        of node: SimulatedNode,
        _ stored: StoredNode,
        _ options: SimulationOptions
    ) -> RuntimeSettings {
        var settings = stored.configuration.runtimeSettings
        // Every start changes the record, so that it must be registered again.
        settings.record.peerAddress = "boot-\(stored.directory.boots)"
        settings.record.level = node.level
        settings.record.replicaCapacity = nil
        if options.servesKafka { settings.record.kafkaAddress = "\(node.hostName):9092" }
        if options.tracesRequests {
            settings.tracing = NodeTracing(
                sampler: TraceSampler(ratio: 0.5, followsParent: true),
                queue: SpanQueue(capacity: 100, batchSize: 10) {},
                requestsPerSecond: 100
            )
        }
        return settings
    }
}
