internal import Controller
internal import Groups
internal import Model

/// Writes node records to the control group, which gives runs without clients a log.
final class RegistrationWorkload: SimulationComponent, Workload, NodeObserver {
    let context: SimulationContext
    private let cluster: Cluster

    init(_ cluster: Cluster) {
        context = cluster.context
        self.cluster = cluster
    }

    func start() {
        if options.recordPause > 0 { schedule(after: options.recordPause) { self.writeNext() } }
    }

    private func writeNext() {
        guard isFaulty else { return }
        schedule(after: context.delayRandom.heavyTailed(options.recordPause)) { self.writeNext() }
        let awake = cluster.awakeNodes
        guard !awake.isEmpty else { return }
        register(context.delayRandom.pick(awake), address: "record at \(now)")
    }

    func nodeStarted(_ node: SimulatedNode, _ process: NodeProcess) {
        register(node, address: "boot-\(node.boots)")
    }

    /// Proposes the node's record with a new peer address.
    func register(_ node: SimulatedNode, address: String) {
        node.process?.home.call { shard in
            let record = NodeRecord(
                id: node.id,
                name: "node-\(node.id)",
                peerAddress: address,
                clientURLs: [],
                life: shard.life,
                level: node.level
            )
            shard.propose(.nodeRegistered(record))
        }
    }
}
