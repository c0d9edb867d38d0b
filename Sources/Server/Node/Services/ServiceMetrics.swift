internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import Synchronization

/// Adds the metrics of services that run beside the shards to the node's page.
final class ServiceMetrics: Sendable {
    typealias Writer = @Sendable (inout Exposition) -> Void

    private let writers = Mutex<[Writer]>([])

    var front: FrontFactory { { ServiceMetricsFront($0, metrics: self) } }

    /// `writer` is called on the home shard for each scrape.
    func add(_ writer: @escaping Writer) { writers.withLock { $0.append(writer) } }

    fileprivate func write(into page: inout Exposition) {
        for writer in writers.withLock({ $0 }) { writer(&page) }
    }
}

private final class ServiceMetricsFront: ProtocolFront {
    private let metrics: ServiceMetrics
    private let isHome: Bool

    init(_ context: FrontContext, metrics: ServiceMetrics) {
        self.metrics = metrics
        isHome = context.shard.id == .home
    }

    var connectionCount: Int { 0 }

    func advance(to now: Instant) {}

    func deliver(_ effects: ShardEffects) {}

    func flush() {}

    func beginShutdown() {}

    func writeMetrics(into page: inout Exposition) {
        if isHome { metrics.write(into: &page) }
    }
}
