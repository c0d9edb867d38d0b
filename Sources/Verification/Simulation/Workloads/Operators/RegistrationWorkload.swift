internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Writes node records to the control group, which gives runs without clients a log.
final class RegistrationWorkload: SimulationComponent, Workload {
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

    /// Proposes the node's record with another peer address, which the runtime later corrects.
    func register(_ node: SimulatedNode, address: String) {
        guard let process = node.process else { return }
        var record = process.runtime.settings.record
        record.peerAddress = address
        record.watermark = process.home.shard.watermark
        process.home.call { $0.propose(.nodeRegistered(record)) }
    }
}
