internal import MartletController
internal import MartletGroups
internal import MartletModel

/// Drives a rolling upgrade in runs whose founders start with an older binary.
///
/// Upgraded nodes keep proposing a command of the newest feature level, which must not reach a log
/// while an older node remains.
final class UpgradeWorkload: SimulationComponent, Workload, NodeObserver {
    let context: SimulationContext
    private let host: NodeHost

    init(_ host: NodeHost) {
        context = host.context
        self.host = host
    }

    /// Restarts an old node, which may upgrade it, or has a new node use a new feature.
    func advance(_ node: SimulatedNode) {
        useNewFeature(on: node)
        guard node.level < .newest, node.isRunning else { return }
        host.crash(node, losesPower: false)
        host.start(node, after: faultRandom.between(1_000_000...500_000_000))
    }

    func nodeStarted(_ node: SimulatedNode, _ process: NodeProcess) { useNewFeature(on: node) }

    private func useNewFeature(on node: SimulatedNode) {
        guard options.has(.versions), node.level == .newest else { return }
        node.process?.home.call { $0.propose(.ownerDeleted(.user("nobody"), at: 0)) }
    }
}
