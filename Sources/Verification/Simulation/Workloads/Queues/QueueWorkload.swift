internal import MartletCheckers
internal import MartletController
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// Configures a share group, runs its members, and checks what became of each record.
final class QueueWorkload: SimulationComponent, Workload {
    static let group: ByteSlice = "consumers"
    static let lockMilliseconds: UInt64 = 1_000
    private static let deadLetterTopic = "dead"

    let context: SimulationContext
    private let network: ClientNetwork
    private let ledger: ShareLedger
    private let administrator: KafkaClient
    private var members: [ShareConsumer] = []
    private var random: SeededGenerator

    init(_ network: ClientNetwork, monitor: StreamMonitor) {
        context = network.context
        self.network = network
        ledger = ShareLedger(monitor)
        administrator = KafkaClient(network, name: "queue administrator")
        random = SeededGenerator(seed: context.options.seed, subsystem: "queue administrator")
    }

    func start() {
        guard let queue = options.streams.queue else { return }
        schedule(after: 200_000_000) { self.provision(queue) }
    }

    var unfinishedWork: String? {
        guard let queue = options.streams.queue else { return nil }
        guard !members.isEmpty, hasDeadLetterTopic else { return "the queue was never set up" }
        return ledger.sources.lazy.compactMap { source in
            guard let latest = source.latest, let share = latest.partition.share(of: Self.group)
            else {
                return "the share group never starts in \(source.log.name)"
            }
            let end = latest.partition.end(for: queue.isolation)
            guard share.startOffset < end else { return nil }
            return "the share group is at \(share.startOffset) of \(end) in \(source.log.name)"
        }.first
    }

    func checkResults() throws(Violation) {
        if options.streams.queue != nil { try ledger.checkFinishedRecords() }
    }

    private var hasDeadLetterTopic: Bool {
        ledger.monitor.partitions.contains { $0.place.topic.text == Self.deadLetterTopic }
    }

    private func provision(_ queue: QueueOptions) {
        guard clientsAreActive, members.isEmpty || !hasDeadLetterTopic else { return }
        schedule(after: 100_000_000) { self.provision(queue) }
        guard let node = network.cluster.reachableNodes.randomElement(using: &random),
            let image = node.metadata, !ledger.sources.isEmpty
        else { return }
        if !hasDeadLetterTopic, now >= queue.deadLetterTopicTime {
            let topic = CreateTopicsRequest.Topic(
                name: ByteSlice(Self.deadLetterTopic),
                numPartitions: 2,
                replicationFactor: Int16(options.streams.replicas),
                configs: [.init(name: "retention.ms", value: "-1")]
            )
            administrator.send(CreateTopicsRequest(topics: [topic], timeoutMs: 10_000), to: node)
        }
        guard members.isEmpty else { return }
        guard !image.settings(ofGroup: Self.group).isEmpty else {
            return administrator.send(Self.settings(queue), to: node)
        }
        members = (0..<queue.members).map { ShareConsumer(number: $0, network, ledger: ledger) }
        for member in members { member.start() }
    }

    private static func settings(_ queue: QueueOptions) -> IncrementalAlterConfigsRequest {
        let isolation = queue.isolation == .readCommitted ? "read_committed" : "read_uncommitted"
        var settings = [
            ("share.isolation.level", isolation),
            ("share.record.lock.duration.ms", "\(lockMilliseconds)"),
            ("share.partition.max.record.locks", "\(queue.recordLocksMax)"),
        ]
        if let limit = queue.deliveryLimit {
            settings += [
                ("share.delivery.count.limit", "\(limit)"),
                ("errors.deadletterqueue.topic.name", deadLetterTopic),
            ]
        }
        let resource = IncrementalAlterConfigsRequest.Resource(
            resourceType: 32,
            resourceName: group.text,
            configs: settings.map { .init(name: $0, configOperation: 0, value: $1) }
        )
        return IncrementalAlterConfigsRequest(resources: [resource])
    }
}
