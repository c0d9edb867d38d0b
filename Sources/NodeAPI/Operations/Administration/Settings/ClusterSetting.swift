internal import MartletController
internal import MartletNodeRuntime

/// The topic setting whose default a cluster setting holds.
public struct TopicDefault: Sendable {
    let name: String

    /// For a duration in minutes or hours, the factor that converts it to the topic setting's unit.
    var millisecondsPerUnit: Int64?
}

/// One of Kafka's broker settings, stored by the control group.
public typealias ClusterSetting = SettingDefinition<TopicDefault?>

extension ClusterSetting {
    init(
        name: String,
        kind: SettingKind,
        defaultValue: String?,
        documentation: String,
        sets effect: TopicDefault? = nil,
        bytesMax: Int = AdminLimits.clusterSettingBytesMax,
        rule: @escaping Rule
    ) {
        self.init(
            name: name,
            kind: kind,
            defaultValue: defaultValue,
            documentation: documentation,
            rule: rule,
            effect: effect
        )
        self.bytesMax = bytesMax
    }

    static let partitionCount = ClusterSetting(
        name: "num.partitions",
        kind: .int,
        defaultValue: "\(AdminLimits.partitionsByDefault)",
        documentation: "The partition count of a topic that is created without one.",
        rule: number(1...Int64(Controller.partitionsOfTopicMax))
    )

    static let replicationFactor = ClusterSetting(
        name: "default.replication.factor",
        kind: .int,
        defaultValue: nil,
        documentation:
            "The replication factor of a topic that is created without one. If not set: 3, or the "
            + "number of voting members if that is lower.",
        rule: number(1...Int64(Controller.nodesMax))
    )

    static let autoCreation = ClusterSetting(
        name: "auto.create.topics.enable",
        kind: .boolean,
        defaultValue: "true",
        documentation: "Whether a Metadata request can create a missing topic.",
        rule: oneOf("false", "true")
    )

    static let remoteDeletionDelay = ClusterSetting(
        name: TieringSettings.deletionDelaySetting,
        kind: .long,
        defaultValue: "\(TieringSettings.defaultDeletionDelay)",
        documentation:
            "How long tiered objects are kept after they expired, were replaced or lost their topic.",
        rule: number(0...Int64.max)
    )

    static let trashRetention = ClusterSetting(
        name: Trash.retentionSetting,
        kind: .long,
        defaultValue: "\(Trash.defaultRetention)",
        documentation:
            "How long a deleted topic, keyspace or tenant can be restored; 0 makes deletions "
            + "permanent. A change applies to later deletions.",
        rule: number(0...ControllerLimits.trashRetentionMax)
    )

    /// All settings; those for the same topic setting are in order of precedence.
    public static let all: [ClusterSetting] =
        [partitionCount, replicationFactor, autoCreation, remoteRegion, remoteDeletionDelay]
        + ofBalancer + [controlVoters, trashRetention] + ofBroker
        + TopicSettingDefinition.all.compactMap(ClusterSetting.init(defaultOf:)) + durations

    private static let durations = [
        duration("log.retention.minutes", of: "retention.ms", unit: 60_000, nil, retention),
        duration("log.retention.hours", of: "retention.ms", unit: 3_600_000, "168", retention),
        duration(
            "log.roll.hours",
            of: "segment.ms",
            unit: 3_600_000,
            "168",
            number(1...Int64.max)
        ),
    ]

    public static func named(_ name: String) -> ClusterSetting? { all.first { $0.name == name } }

    /// The settings that set a topic setting's default, highest precedence first.
    public static func defaults(of topicSetting: String) -> [ClusterSetting] {
        byTopicSetting[topicSetting] ?? []
    }

    private static let byTopicSetting = Dictionary(grouping: all, by: \.effect?.name)

    /// Converts a valid value to the unit of the topic setting.
    func topicValue(_ value: String) -> String {
        guard let unit = effect?.millisecondsPerUnit, let count = Int64(value) else { return value }
        return count < 0 ? "-1" : "\(count * unit)"
    }

    /// Kafka rejects a default retention of 0, which would empty every topic.
    private static let retention: Rule = { text in
        let isValid = Int64(text).map { $0 == -1 || $0 > 0 } ?? false
        return isValid ? nil : "expected a positive integer, or -1 for no limit"
    }

    private static func duration(
        _ name: String,
        of topicSetting: String,
        unit: Int64,
        _ defaultValue: String?,
        _ rule: @escaping Rule
    ) -> ClusterSetting {
        ClusterSetting(
            name: name,
            kind: .int,
            defaultValue: defaultValue,
            documentation: "The default \(topicSetting), unless it is also set in a finer unit.",
            sets: TopicDefault(name: topicSetting, millisecondsPerUnit: unit),
            rule: { text in
                rule(text) ?? (Int32(text) == nil ? "expected at most \(Int32.max)" : nil)
            }
        )
    }

    /// The broker setting that holds a topic setting's default in Kafka (`ServerTopicConfigSynonyms`).
    private static func name(ofTopicSetting name: String) -> String? {
        switch name {
        case "compression.type", "compression.gzip.level", "compression.lz4.level",
            "compression.zstd.level", "min.insync.replicas", "unclean.leader.election.enable":
            name
        case "cleanup.policy", "index.interval.bytes", "message.timestamp.after.max.ms",
            "message.timestamp.before.max.ms", "message.timestamp.type", "preallocate",
            "local.retention.bytes", "local.retention.ms", "retention.bytes", "retention.ms",
            "segment.bytes":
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

    private init?(defaultOf topic: TopicSettingDefinition) {
        guard let name = Self.name(ofTopicSetting: topic.name) else { return nil }
        self.init(
            name: name,
            kind: topic.kind,
            defaultValue: topic.defaultValue,
            documentation: "The default \(topic.name). " + topic.documentation,
            sets: TopicDefault(name: topic.name),
            rule: topic.name == "retention.ms" ? Self.retention : topic.rule
        )
        inherentRule = topic.inherentRule
    }
}
