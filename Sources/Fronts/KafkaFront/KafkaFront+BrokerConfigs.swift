internal import Controller
internal import Coordinators
internal import Groups
internal import KafkaWire
internal import Model
internal import Streams

// Settings of nodes. They have theirs from `martlet start`; clients say how fast they send copies, and
// change nothing else.
extension KafkaFront {
    /// Those that mean the same in Kafka; each node tells its own.
    func describeBroker(
        _ wanted: DescribeConfigsRequest.Resource,
        _ request: DescribeConfigsRequest,
        _ answer: inout DescribeConfigsResponse.Resource
    ) {
        // What was set for all brokers together has no broker's name.
        let isOfAll = wanted.resourceName.isEmpty
        guard isOfAll || wanted.resourceName == "\(brokers.number(of: node))" else {
            answer.errorCode = .invalidRequest
            answer.errorMessage = "ask broker '\(wanted.resourceName)' itself: this is another"
            return
        }
        let settings =
            isOfAll
            ? [copyRate(of: NodeID(0))].filter { $0.source == .throttledNodes } : brokerSettings
        answer.configs = settings.filter { wanted.includes($0.name) }.map { describe($0, request) }
    }

    private func describe(
        _ setting: BrokerSetting,
        _ request: DescribeConfigsRequest
    ) -> DescribeConfigsResponse.Config {
        let synonym = DescribeConfigsResponse.Synonym(
            name: setting.name,
            value: setting.value,
            source: setting.source.rawValue
        )
        return DescribeConfigsResponse.Config(
            name: setting.name,
            value: setting.value,
            readOnly: BrokerThrottle(rawValue: setting.name) == nil,
            configSource: setting.source.rawValue,
            synonyms: request.includeSynonyms ? [synonym] : [],
            configType: setting.kind.rawValue,
            documentation: nil
        )
    }

    /// Bytes a second at which a node sends copies of partitions, and who said so.
    private func copyRate(of node: NodeID) -> BrokerSetting {
        let throttles = shard.metadata?.throttles ?? []
        let own = throttles.contains { $0.node == node && node != NodeID(0) }
        let rate = shard.metadata?.throttle(of: node)
        return BrokerSetting(
            BrokerThrottle.leaders.rawValue,
            .long,
            "\(rate ?? UInt64(shard.copyBytesPerSecond))",
            rate == nil ? .byDefault : own ? .throttledNode : .throttledNodes
        )
    }

    private var brokerSettings: [BrokerSetting] {
        let number = "\(brokers.number(of: node))"
        let members = shard.metadata?.votingMembers.count ?? 1
        let own = [
            BrokerSetting("broker.id", .int, number, .node),
            BrokerSetting("broker.rack", .string, brokers.broker(of: node)?.rack, .node),
            BrokerSetting("log.dirs", .string, settings.dataDirectory, .node),
            BrokerSetting("node.id", .int, number, .node), copyRate(of: node),
        ]
        let replicas = min(Limits.replicasByDefault, members)
        let ofCluster = [BrokerSetting("default.replication.factor", .int, "\(replicas)")]
        return (own + ofCluster + BrokerSetting.alwaysAlike).sorted { $0.name < $1.name }
    }

    /// The control record for an alteration of a broker's settings, or nil if nothing is stored.
    func brokerRecord(for alteration: ConfigAlteration) throws(TopicRefusal) -> ClusterRecord? {
        let broker = alteration.resource.name
        // All brokers together have no name.
        let node =
            broker.isEmpty
            ? NodeID(0) : brokers.brokers.first { "\($0.id.number)" == broker }?.node
        guard let node else {
            throw TopicRefusal(.brokerIDNotRegistered, "there is no broker '\(broker)'")
        }
        var change = alteration.replacesAll ? CopyThrottle(node: node, bytesPerSecond: nil) : nil
        for (name, operation) in try alteration.operations() {
            guard let throttle = BrokerThrottle(rawValue: name) else {
                throw TopicRefusal(
                    .invalidRequest,
                    "'\(name)': nodes have their settings from 'martlet start' alone"
                )
            }
            let value = try operation.scalarValue(of: name)
            if let value, let objection = TopicSettingDefinition.number(0...Int64.max)(value) {
                throw TopicRefusal(.invalidConfig, "\(name)=\(value): \(objection)")
            }
            guard throttle == .leaders else { continue }
            change = CopyThrottle(node: node, bytesPerSecond: value.flatMap { UInt64($0) })
        }
        return change.map { .copiesThrottled($0) }
    }
}

/// A setting that brokers have in Kafka, too.
struct BrokerSetting {
    let name: String
    let kind: TopicSettingDefinition.Kind
    let value: String?

    let source: ConfigSource

    init(
        _ name: String,
        _ kind: TopicSettingDefinition.Kind,
        _ value: String?,
        _ source: ConfigSource = .byDefault
    ) {
        self.name = name
        self.kind = kind
        self.value = value
        self.source = source
    }

    static let alwaysAlike =
        limits + ofTopics + ofGroups + [
            BrokerSetting("auto.create.topics.enable", .boolean, "true"),
            BrokerSetting("delete.topic.enable", .boolean, "true"),
            BrokerSetting("num.partitions", .int, "\(Limits.partitionsByDefault)"),
        ]

    private static let limits = [
        BrokerSetting(
            "connections.max.idle.ms",
            .long,
            "\(Limits.idleNanosecondsMax / 1_000_000)"
        ),
        BrokerSetting("fetch.max.bytes", .int, "\(Limits.fetchBytesMax)"),
        BrokerSetting(
            "group.max.session.timeout.ms",
            .int,
            "\(Coordinators.Limits.sessionTimeoutMax)"
        ),
        BrokerSetting(
            "group.min.session.timeout.ms",
            .int,
            "\(Coordinators.Limits.sessionTimeoutMin)"
        ),
        BrokerSetting(
            "offset.metadata.max.bytes",
            .int,
            "\(Coordinators.Limits.offsetMetadataBytesMax)"
        ),
        BrokerSetting(
            "producer.id.expiration.ms",
            .int,
            "\(Streams.Limits.producerExpirationMillisecondsDefault)"
        ),
        BrokerSetting("socket.request.max.bytes", .int, "\(Limits.requestBytesMax)"),
        BrokerSetting(
            "transaction.max.timeout.ms",
            .int,
            "\(Coordinators.Limits.transactionTimeoutMax)"
        ),
    ]

    private static var ofGroups: [BrokerSetting] {
        let defaults = GroupSettings()
        return GroupSetting.allCases.map { BrokerSetting($0.brokerName, $0.kind, $0.defaultValue) }
            + [
                BrokerSetting(
                    "group.initial.rebalance.delay.ms",
                    .int,
                    "\(defaults.initialRebalanceDelay)"
                ),
                BrokerSetting(
                    "offsets.retention.minutes",
                    .int,
                    "\(defaults.offsetsRetention / 60_000)"
                ),
            ]
    }

    private static let ofTopics: [BrokerSetting] = TopicSettingDefinition.all.compactMap { topic in
        BrokerSetting.name(ofTopicSetting: topic.name).map {
            BrokerSetting($0, topic.kind, topic.initial)
        }
    }

    /// The broker setting that holds a topic setting's default in Kafka (`ServerTopicConfigSynonyms`).
    static func name(ofTopicSetting name: String) -> String? {
        switch name {
        case "compression.type", "min.insync.replicas", "unclean.leader.election.enable": name
        case "cleanup.policy", "index.interval.bytes", "message.timestamp.after.max.ms",
            "message.timestamp.before.max.ms", "message.timestamp.type", "preallocate",
            "retention.bytes", "retention.ms", "segment.bytes":
            "log." + name
        case "delete.retention.ms", "max.compaction.lag.ms", "min.compaction.lag.ms":
            "log.cleaner." + name
        case "max.message.bytes": "message.max.bytes"
        case "min.cleanable.dirty.ratio": "log.cleaner.min.cleanable.ratio"
        case "segment.jitter.ms": "log.roll.jitter.ms"
        case "segment.ms": "log.roll.ms"
        default: nil
        }
    }
}

/// What Kafka's tool for moves sets of brokers, and deletes when a move is done.
///
/// Copies are throttled where they are sent from. The others are taken so that the tool goes on, and have
/// no effect.
enum BrokerThrottle: String {
    case leaders = "leader.replication.throttled.rate"
    case followers = "follower.replication.throttled.rate"
    case directories = "replica.alter.log.dirs.io.max.bytes.per.second"
}
