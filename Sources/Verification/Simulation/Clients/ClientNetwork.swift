internal import MartletCheckers
internal import MartletNodeRuntime

/// Opens the connections between clients and nodes, and closes them when a node goes away.
final class ClientNetwork: SimulationComponent, NodeObserver, Workload {
    enum Port { case etcd, kafka, resp }

    let context: SimulationContext
    let cluster: Cluster
    let peers: PeerNetwork
    var random: SeededGenerator
    /// The connections whose server side is open, by node index.
    private var connections: [[ClientConnection]]

    init(_ cluster: Cluster, peers: PeerNetwork) {
        self.peers = peers
        context = cluster.context
        self.cluster = cluster
        random = SeededGenerator(seed: context.options.seed, subsystem: "client connections")
        connections = cluster.nodes.map { _ in [] }
    }

    /// Connects to a random shard of the node, or returns nil if the node refuses the connection.
    func connect(to node: SimulatedNode, _ port: Port, from host: String) -> ClientConnection? {
        guard let process = node.process, isFaulty || !node.isLeftBroken else { return nil }
        let shard = random.pick(process.shards)
        guard let session = shard.makeSession(on: port) else { return nil }
        let connection = ClientConnection(self, to: session, on: shard, from: host)
        connections[node.index].append(connection)
        if shard !== process.home { mark(.connectedToOtherShard) }
        return connection
    }

    func remove(_ connection: ClientConnection) {
        connections[connection.node.index].removeAll { $0 === connection }
    }

    func nodeStopped(_ node: SimulatedNode) {
        for connection in connections[node.index] { connection.serverCrashed() }
    }

    func faultsEnded() {
        for node in cluster.nodes where node.isLeftBroken {
            for connection in connections[node.index] { connection.reset() }
        }
    }

    func resetAll() { for connection in connections.joined() { connection.reset() } }

    /// Breaks the reference cycles of open connections at the end of a run.
    func shutDown() {
        for connection in connections.joined() { connection.discard() }
    }

    /// The time for bytes to cross a connection, which is occasionally very long.
    func nextDelay() -> UInt64 {
        guard isFaulty else { return random.between(UInt64(20_000)...200_000) }
        guard options.has(.heavyTails), random.happens(permille: 2) else {
            return min(random.heavyTailed(50_000), 5_000_000)
        }
        mark(.clientBytesDelayed)
        return random.between(0...3 * options.electionTime)
    }

    /// How many of the bytes arrive in the next read.
    func nextReadSize(of count: Int) -> Int {
        guard isFaulty, count > 1, options.has(.shortReads), random.happens(permille: 100) else {
            return count
        }
        mark(.clientBytesFragmented)
        return random.between(1...(random.happens(permille: 300) ? min(count, 9) : count))
    }

    /// Whether a connection breaks instead of carrying the next bytes.
    func drawsReset() -> Bool { isFaulty && options.has(.resets) && random.happens(permille: 3) }
}
