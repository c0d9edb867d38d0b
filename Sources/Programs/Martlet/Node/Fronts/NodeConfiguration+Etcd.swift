import EtcdFront
import Groups
import Model
import NodeSettings
import Sessions
import Telemetry

extension NodeConfiguration {
    var etcdFront: FrontFactory {
        let settings = frontSettings
        return { HostedEtcdFront($0, settings: settings) }
    }
}

/// Adapts `EtcdFront` to the runtime.
final class HostedEtcdFront: ProtocolFront {
    let front: EtcdFront

    init(_ context: FrontContext, settings: EtcdFrontSettings) {
        let host = context.host
        func view() -> ClusterView {
            let members = host.members.map {
                ClusterView.Member(
                    id: $0.id,
                    name: $0.name,
                    peerURLs: $0.peerURLs,
                    clientURLs: $0.clientURLs,
                    isLearner: $0.isLearner
                )
            }
            return ClusterView(cluster: context.cluster, members: members)
        }
        let front = EtcdFront(
            shard: context.shard,
            cluster: view(),
            settings: settings,
            random: context.random,
            clock: context.clock,
            workers: context.workers
        )
        self.front = front
        front.requestTurn = { host.requestTurn() }
        front.refreshCluster = { [unowned front] in front.cluster = view() }
        front.isConnected = { host.isConnected(to: $0) }
        front.writeMetrics = { page in
            var collected = Exposition()
            host.collectMetrics { collected = $0 }
            page.merge(collected)
        }
    }

    var connectionCount: Int { front.connectionCount }

    func advance(to now: Instant) {
        front.advance(to: now)
        front.refreshCluster()
    }

    func deliver(_ effects: ShardEffects) {
        if !effects.completions.isEmpty || !effects.watches.isEmpty {
            front.deliver(effects.completions, effects.watches)
        }
        if !effects.droppedGroups.isEmpty { front.end(effects.droppedGroups) }
    }

    func flush() {}
    func beginShutdown() { front.stop() }
    func finishShutdown() { front.finishStop() }
}
