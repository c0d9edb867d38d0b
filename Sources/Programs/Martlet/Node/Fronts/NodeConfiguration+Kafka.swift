import Groups
import KafkaFront
import Model
import NodeSettings
import Sessions
import Telemetry

extension NodeConfiguration {
    var kafkaFront: FrontFactory {
        let settings = kafkaSettings
        return { HostedKafkaFront($0, settings: settings) }
    }
}

/// Adapts `KafkaFront` to the runtime.
final class HostedKafkaFront: ProtocolFront {
    let front: KafkaFront

    init(_ context: FrontContext, settings: KafkaFrontSettings) {
        front = KafkaFront(
            shard: context.shard,
            cluster: context.cluster,
            random: context.random,
            wallClock: context.wallClock,
            settings: settings,
            workers: context.workers,
            codecWorkers: context.codecWorkers
        )
        front.requestTurn = { [host = context.host] in host.requestTurn() }
    }

    var connectionCount: Int { front.connectionCount }

    func advance(to now: Instant) { front.advance(to: now) }

    func deliver(_ effects: ShardEffects) {
        if !effects.notes.isEmpty { front.hear(effects.notes) }
        if !effects.streamCompletions.isEmpty || !effects.advancedGroups.isEmpty {
            front.deliver(effects.streamCompletions, advanced: effects.advancedGroups)
        }
    }

    func flush() {}
    func beginShutdown() { front.stop() }
    func writeMetrics(into page: inout Exposition) { front.write(into: &page) }
}
