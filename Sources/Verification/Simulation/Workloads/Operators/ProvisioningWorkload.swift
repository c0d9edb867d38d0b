internal import MartletController
internal import MartletCryptography
internal import MartletEtcdWire
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// Creates what clients need through the administrative APIs: a keyspace, a Kafka user and topics.
///
/// It also adds partitions and reassigns them, without waiting for earlier moves to finish.
final class ProvisioningWorkload: SimulationComponent, Workload {
    let context: SimulationContext
    private let cluster: Cluster
    private let monitors: Monitors
    private let etcd: EtcdClient
    private let kafka: KafkaClient
    private var random: SeededGenerator

    init(_ network: ClientNetwork, monitors: Monitors) {
        context = network.context
        cluster = network.cluster
        self.monitors = monitors
        etcd = EtcdClient(network, name: "administrator")
        kafka = KafkaClient(network, name: "topic administrator")
        random = SeededGenerator(seed: context.options.seed, subsystem: "provisioning")
    }

    func start() {
        schedule(after: 50_000_000) { self.provision() }
        if options.streams.movePause > 0 { schedule(after: 1_000_000_000) { self.moveNext() } }
    }

    var unfinishedWork: String? {
        if lacksKeyspace { return "the second keyspace was never created" }
        return lacksTopic ? "a topic was never created" : nil
    }

    private var lacksKeyspace: Bool { monitors.keyspaces.all.contains { $0.group == nil } }

    private var lacksTopic: Bool {
        options.streams.isOn && partitionCount(SimulatedTopic.name) == 0
            || options.streams.hastyProducers > 0
                && partitionCount(SimulatedTopic.unsyncedName) == 0
    }

    private func partitionCount(_ topic: String) -> Int {
        monitors.streams.partitions.count { $0.place.topic.text == topic }
    }

    private func provision() {
        let count = partitionCount(SimulatedTopic.name)
        let grows = isFaulty && count < options.streams.partitionsMax
        guard lacksKeyspace || lacksTopic || grows else { return }
        schedule(after: 100_000_000) { self.provision() }
        guard let node = cluster.reachableNodes.randomElement(using: &random),
            let image = node.metadata, image.isFounded
        else { return }
        if lacksKeyspace, options.placesSecondKeyspace {
            let request = CreatePlacedKeyspaceRequest(
                name: ObservedKeyspace.secondName,
                policy: KeyspacePolicy(replicas: 3)
            )
            etcd.send(.createPlacedKeyspace, request, to: node)
        } else if lacksKeyspace {
            etcd.send(
                .createKeyspace,
                CreateKeyspaceRequest(name: ObservedKeyspace.secondName),
                to: node
            )
        }
        if options.streams.requiresLogin, image.users[SimulatedUser.name] == nil {
            etcd.send(.setUser, SimulatedUser.creation, to: node)
        } else if lacksTopic {
            kafka.send(CreateTopicsRequest(topics: topics, timeoutMs: 10_000), to: node)
        } else if grows, now > options.faultSeconds * 500_000_000 {
            // The topic grows while its clients are at work.
            let topic = CreatePartitionsRequest.Topic(
                name: ByteSlice(SimulatedTopic.name),
                count: Int32(count + 1),
                assignments: nil
            )
            kafka.send(CreatePartitionsRequest(topics: [topic], timeoutMs: 10_000), to: node)
        }
    }

    private var topics: [CreateTopicsRequest.Topic] {
        let streams = options.streams
        var settings = [("retention.ms", "\(streams.retentionMilliseconds ?? -1)")]
        settings += options.tieredTopicSettings
        // Only closed segments are compacted, expire or are uploaded.
        if streams.keys > 0 || streams.retentionMilliseconds != nil || streams.salvages {
            settings.append(("segment.ms", "100"))
        }
        if streams.keys > 0 {
            settings += [
                ("cleanup.policy", "compact,delete"),
                (
                    "min.cleanable.dirty.ratio",
                    "\(Double(streams.compaction.dirtyPerMille) / 1_000)"
                ),
                ("delete.retention.ms", "\(streams.compaction.tombstoneMilliseconds)"),
            ]
        }
        func topic(
            _ name: String,
            _ count: Int,
            _ settings: [(String, String)]
        ) -> CreateTopicsRequest.Topic {
            CreateTopicsRequest.Topic(
                name: ByteSlice(name),
                numPartitions: Int32(count),
                replicationFactor: Int16(streams.replicas),
                configs: settings.map { CreateTopicsRequest.Config(name: $0, value: $1) }
            )
        }
        let main = topic(SimulatedTopic.name, streams.partitions, settings)
        guard streams.hastyProducers > 0 else { return [main] }
        return [
            main, topic(SimulatedTopic.unsyncedName, 1, settings + [("durability", "replicated")]),
        ]
    }

    private func moveNext() {
        guard isFaulty else { return }
        schedule(after: random.heavyTailed(options.streams.movePause)) { self.moveNext() }
        guard let place = monitors.streams.partitions.randomElement(using: &random)?.place,
            let node = cluster.reachableNodes.randomElement(using: &random),
            let image = node.metadata
        else { return }
        let count = random.between(options.streams.replicasMin...3)
        let targets = cluster.nodes.shuffled(using: &random).prefix(count)
        let brokers = targets.compactMap { image.node($0.id)?.broker.number }
        guard brokers.count == targets.count else { return }
        let topic = AlterPartitionReassignmentsRequest.Topic(
            name: place.topic,
            partitions: [.init(index: place.partition, replicas: brokers)]
        )
        kafka.send(AlterPartitionReassignmentsRequest(timeoutMs: 10_000, topics: [topic]), to: node)
    }
}
