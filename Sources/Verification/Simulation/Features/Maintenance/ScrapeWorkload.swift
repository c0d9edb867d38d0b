internal import MartletCheckers
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Reads the metrics and the health of nodes, which sample every replica while it changes.
///
/// A scrape must be answered unless its process ends, and list no series twice. Once the faults end, the
/// cluster must report no group without a leader.
final class ScrapeWorkload: SimulationComponent, SimulatedFeature {
    /// Serves no protocol; it only keeps the services that every front is given.
    private final class Front: ProtocolFront {
        let host: any FrontHost
        let connectionCount = 0

        init(_ context: FrontContext) { host = context.host }

        func advance(to now: Instant) {}
        func deliver(_ effects: ShardEffects) {}
        func flush() {}
        func beginShutdown() {}
    }

    let context: SimulationContext
    private let cluster: Cluster
    private let client: EtcdClient
    private var random: SeededGenerator
    private weak var scraped: ShardHost?
    private var isHealthy = false

    init(_ host: NodeHost, network: ClientNetwork) {
        context = host.context
        cluster = host.cluster
        client = EtcdClient(network, name: "monitoring")
        random = SeededGenerator(seed: context.options.seed, subsystem: "scrapes")
    }

    func fronts(of node: SimulatedNode) -> [FrontFactory] { [{ Front($0) }] }

    var unfinishedWork: String? {
        if let scraped, scraped.isAlive { return "\(scraped) does not answer a scrape" }
        return isHealthy ? nil : "the cluster reports groups without a leader"
    }

    func start() {
        schedule(after: 500_000_000) { [self] in
            guard !isHealthy else { return }
            start()
            guard let node = cluster.awakeNodes.randomElement(using: &random) else { return }
            if scraped?.isAlive != true, let home = node.process?.home { scrape(home) }
            describeHealth(on: node)
        }
    }

    private func scrape(_ home: ShardHost) {
        scraped = home
        home.execute { [weak self] runtime in
            runtime.front(Front.self).host.collectMetrics(for: .authorized) { page in
                self?.check(page)
            }
        }
    }

    private func check(_ page: String) {
        scraped = nil
        mark(.metricsScraped)
        var series: Set<Substring> = []
        for line in page.split(separator: "\n") where !line.hasPrefix("#") {
            let name = line[..<(line.lastIndex(of: " ") ?? line.endIndex)]
            guard !series.insert(name).inserted else { continue }
            context.verify { throw Violation(.wireProtocol, "a scrape lists \(name) twice") }
        }
    }

    private func describeHealth(on node: SimulatedNode) {
        let request = DescribeHealthRequest().encoded
        client.call(.describeHealth, request, on: node, timeout: options.requestTimeout) { [self] in
            guard !isFaulty, case .success(let message) = $0 else { return }
            if try DescribeHealthResponse(response: message).leaderless == 0 { isHealthy = true }
        }
    }
}
