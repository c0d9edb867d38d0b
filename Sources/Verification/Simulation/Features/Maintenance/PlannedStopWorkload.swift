internal import MartletCheckers
internal import MartletNodeRuntime

/// Shuts nodes down gracefully, one at a time, and starts them again.
///
/// A shutdown must finish. The other workloads check that it loses nothing, also if a fault ends it early.
final class PlannedStopWorkload: SimulationComponent, SimulatedFeature {
    let context: SimulationContext
    private let host: NodeHost
    private var random: SeededGenerator
    private weak var stopping: NodeProcess?

    init(_ host: NodeHost, network: ClientNetwork) {
        context = host.context
        self.host = host
        random = SeededGenerator(seed: context.options.seed, subsystem: "planned stops")
    }

    var unfinishedWork: String? {
        guard let home = stopping?.home, home.isAlive else { return nil }
        return "the shutdown of \(home) does not finish"
    }

    func start() {
        schedule(after: random.between(UInt64(1_000_000_000)...4_000_000_000)) { [self] in
            guard isFaulty else { return }
            start()
            let node = random.pick(host.cluster.nodes)
            guard unfinishedWork == nil, host.budget.mayLose(node), let process = node.process
            else { return }
            stop(process, on: node)
        }
    }

    private func stop(_ process: NodeProcess, on node: SimulatedNode) {
        log("node \(node.id) shuts down")
        stopping = process
        let exit = ThreadConfined { [weak self, weak process] in
            guard let self, let process else { return }
            process.home.runInBackground(after: 0) { self.restart(node) }
        }
        process.runtime.beginShutdown(transfersLeadership: random.happens(permille: 700)) {
            exit.value()
        }
    }

    private func restart(_ node: SimulatedNode) {
        mark(.stoppedGracefully)
        host.crash(node, losesPower: random.happens(permille: 500))
        host.start(node, after: random.between(UInt64(1_000_000)...500_000_000))
    }
}
