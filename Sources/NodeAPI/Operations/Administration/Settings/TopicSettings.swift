public import MartletController
public import MartletGroups
public import MartletStreams

/// What a topic's settings mean, Kafka's defaults where nothing was said.
///
/// Source: Kafka's "Topic Configs". Settings that would promise what is not kept are not taken.
public struct TopicSettings: Sendable, Equatable {
    /// Of one batch as its producer sent it, compressed or not.
    public var batchBytesMax = 1_048_588

    /// Whether records get the time at which they came, in place of their producer's.
    public var stampsAppendTime = false

    /// How far a record's time may be behind now, and before it, in milliseconds.
    public var timestampBeforeMax = Int64.max
    public var timestampAfterMax: Int64 = 3_600_000

    /// Whether only the last record of each key is to stay.
    public var isCompacted = false
    public var compaction = CompactionRules()

    /// Whether old records go by time and size.
    public var isTrimmed = true

    /// Records older than this go, in milliseconds; nil: none does.
    public var retentionMilliseconds: Int64? = 604_800_000

    /// What a partition holds beyond this goes, the oldest first; nil: nothing does.
    public var retentionBytes: Int64?

    /// `import.source`; while it is set, only importers may write.
    public var importSource: String?

    /// The start of `importSource` during a restore in place.
    public static let replacementPrefix = "backup:replace:"

    /// Whether a restore in place has not finished the topic, which then serves no fetches.
    public var isBeingReplaced: Bool { importSource?.hasPrefix(Self.replacementPrefix) == true }

    /// The settings of tiered storage.
    public var remote = RemoteStorageSettings()

    /// The settings of schema ID validation.
    public var schemas = SchemaValidationSettings()

    /// When producers are answered; a limit on unsynced records overrides `durability=replicated`.
    public var durability: Durability {
        flushLimits.messages < .max || flushLimits.milliseconds < .max ? .synced : wantedDurability
    }

    fileprivate var wantedDurability = Durability.synced
    fileprivate var flushLimits = FlushLimits()

    fileprivate struct FlushLimits: Equatable {
        var messages = Int64.max
        var milliseconds = Int64.max
    }

    /// Whether share groups may write dead letters to the topic.
    public var takesDeadLetters: Bool { allowsDeadLetters && !isCompacted && importSource == nil }
    fileprivate var allowsDeadLetters = true

    /// `min.insync.replicas`, at least 1.
    ///
    /// It may exceed the replication factor, as in Kafka.
    public var minInSyncReplicas = 1

    /// The codec in which batches are stored; nil keeps the producer's.
    public var codec: CompressionCodec?

    /// The levels that were set explicitly, on Kafka's scales.
    public var compressionLevels: [CompressionCodec: Int32] = [:]

    /// `segment.bytes` and `segment.ms`.
    public var segment = RollPolicy()

    /// The effective segment limits: `max.compaction.lag.ms` also rolls a compacted topic (KIP-354).
    public var rollPolicy: RollPolicy {
        let lag = isCompacted ? compaction.lagMillisecondsMax : .max
        return RollPolicy(bytes: segment.bytes, milliseconds: min(segment.milliseconds, lag))
    }

    /// False for a compact-only topic, where DeleteRecords would drop the current values of keys.
    public var allowsDeleteRecords: Bool { isTrimmed || !isCompacted }

    /// The Kafka 3.x setting that `message.timestamp.{before,after}.max.ms` replaced (KIP-937).
    static let timestampDifference = "message.timestamp.difference.max.ms"

    public init() {}

    public init(_ settings: [TopicSetting], defaults: TopicSettings) {
        self = defaults
        // The two settings that replaced the timestamp difference override it.
        let isFirst: (TopicSetting) -> Bool = { $0.name == Self.timestampDifference }
        for setting in settings.filter(isFirst) + settings.filter({ !isFirst($0) }) {
            guard case .applied(let apply) = TopicSettingDefinition.named(setting.name)?.effect
            else { continue }
            apply(setting.value, &self)
        }
    }
}

/// What a valid value of a topic setting does; no case stands for one that is ignored.
public enum TopicSettingEffect: Sendable {
    case applied(@Sendable (String, inout TopicSettings) -> Void)

    /// The controller reads it into a `PlacementPolicy`.
    case placement

    /// Martlet always behaves as the values that pass `inherentRule` ask.
    case inherent
}

public typealias TopicSettingDefinition = SettingDefinition<TopicSettingEffect>

extension TopicSettingDefinition {
    init(
        name: String,
        kind: SettingKind,
        defaultValue: String,
        documentation: String,
        rule: @escaping Rule,
        apply: @escaping @Sendable (String, inout TopicSettings) -> Void
    ) {
        self.init(
            name: name,
            kind: kind,
            defaultValue: defaultValue,
            documentation: documentation,
            rule: rule,
            effect: .applied(apply)
        )
    }

    /// Rejects new values outside the `range` that can be applied; stored ones stay valid.
    private func limited(to range: ClosedRange<Int64>, _ reason: String) -> Self {
        var definition = self
        definition.inherentRule = Self.only(range, reason)
        return definition
    }

    static func named(_ name: String) -> TopicSettingDefinition? { all.first { $0.name == name } }

    /// Sorted by name.
    public static let all: [TopicSettingDefinition] =
        (effective + [importSource] + ofFlushing + ofCompression + ofPlacement + ofRemoteStorage
        + inherent + ofSchemaValidation)
        .sorted { $0.name < $1.name }

    private static let effective: [TopicSettingDefinition] = [
        TopicSettingDefinition(
            name: "cleanup.policy",
            kind: .list,
            defaultValue: "delete",
            documentation:
                "'delete' removes old records by age and size, 'compact' keeps "
                + "the last record of each key, and 'compact,delete' does both.",
            rule: { text in
                let policies = text.split(separator: ",", omittingEmptySubsequences: false)
                return text.isEmpty || policies.allSatisfy { ["compact", "delete"].contains($0) }
                    ? nil : "expected compact, delete, both, or an empty list"
            },
            apply: { policies, settings in
                let policies = policies.split(separator: ",")
                settings.isCompacted = policies.contains("compact")
                settings.isTrimmed = policies.contains("delete")
            }
        ),
        TopicSettingDefinition(
            name: "delete.retention.ms",
            kind: .long,
            defaultValue: "86400000",
            documentation: "How long a compacted topic retains tombstones.",
            rule: number(0...Int64.max),
            apply: { $1.compaction.tombstoneMilliseconds = Int64($0) ?? 0 }
        ),
        TopicSettingDefinition(
            name: "durability",
            kind: .string,
            defaultValue: "synced",
            documentation:
                "When records are acknowledged: 'synced' once a majority has them on "
                + "disk, 'replicated' once a majority has them in memory.",
            rule: oneOf("synced", "replicated"),
            apply: { $1.wantedDurability = $0 == "replicated" ? .replicated : .synced }
        ),
        TopicSettingDefinition(
            name: "errors.deadletterqueue.group.enable",
            kind: .boolean,
            defaultValue: "true",
            documentation: "Whether queues may write their dead letters to the topic.",
            rule: oneOf("false", "true"),
            apply: { $1.allowsDeadLetters = $0 == "true" }
        ),
        TopicSettingDefinition(
            name: "max.compaction.lag.ms",
            kind: .long,
            defaultValue: "9223372036854775807",
            documentation: "The age at which records are compacted regardless of the dirty ratio.",
            rule: number(1...Int64.max),
            apply: { $1.compaction.lagMillisecondsMax = Int64($0) ?? .max }
        ),
        TopicSettingDefinition(
            name: "max.message.bytes",
            kind: .int,
            defaultValue: "1048588",
            documentation:
                "The largest batch, both as sent and after any recompression; at most 32 MiB.",
            rule: number(0...Int64(Int32.max)),
            apply: {
                $1.batchBytesMax = min(Int($0) ?? $1.batchBytesMax, RecordLimits.batchBytesMax)
            }
        )
        .limited(to: 0...Int64(RecordLimits.batchBytesMax), "a batch has at most 32 MiB"),
        TopicSettingDefinition(
            name: "message.timestamp.after.max.ms",
            kind: .long,
            defaultValue: "3600000",
            documentation: "How far a record's timestamp may be ahead of the leader's clock.",
            rule: number(0...Int64.max),
            apply: { $1.timestampAfterMax = Int64($0) ?? $1.timestampAfterMax }
        ),
        TopicSettingDefinition(
            name: "message.timestamp.before.max.ms",
            kind: .long,
            defaultValue: "9223372036854775807",
            documentation: "How far a record's timestamp may be behind the leader's clock.",
            rule: number(0...Int64.max),
            apply: { $1.timestampBeforeMax = Int64($0) ?? $1.timestampBeforeMax }
        ),
        TopicSettingDefinition(
            name: TopicSettings.timestampDifference,
            kind: .long,
            defaultValue: "9223372036854775807",
            documentation:
                "Deprecated. If set, the default for message.timestamp.before.max.ms and "
                + "message.timestamp.after.max.ms.",
            rule: number(0...Int64.max),
            apply: { text, settings in
                guard let limit = Int64(text) else { return }
                (settings.timestampBeforeMax, settings.timestampAfterMax) = (limit, limit)
            }
        ),
        TopicSettingDefinition(
            name: "message.timestamp.type",
            kind: .string,
            defaultValue: "CreateTime",
            documentation:
                "CreateTime keeps the producer's timestamp; LogAppendTime uses the leader's clock.",
            rule: oneOf("CreateTime", "LogAppendTime"),
            apply: { $1.stampsAppendTime = $0 == "LogAppendTime" }
        ),
        TopicSettingDefinition(
            name: "min.cleanable.dirty.ratio",
            kind: .double,
            defaultValue: "0.5",
            documentation:
                "The fraction of a log that must be uncompacted before compaction starts.",
            rule: { text in
                Double(text).map { (0...1).contains($0) } ?? false
                    ? nil : "expected a number from 0 to 1"
            },
            apply: { $1.compaction.dirtyPerMille = Int((Double($0) ?? 0.5) * 1_000) }
        ),
        TopicSettingDefinition(
            name: "min.compaction.lag.ms",
            kind: .long,
            defaultValue: "0",
            documentation: "The minimum age of a record before it can be compacted.",
            rule: number(0...Int64.max),
            apply: { $1.compaction.lagMillisecondsMin = Int64($0) ?? 0 }
        ),
        TopicSettingDefinition(
            name: "min.insync.replicas",
            kind: .int,
            defaultValue: "1",
            documentation:
                "How many replicas must have a record before an acks=all write succeeds. A majority is "
                + "always required, even if this is lower.",
            rule: number(1...Int64(Int32.max)),
            apply: { $1.minInSyncReplicas = Int($0) ?? 1 }
        ),
        TopicSettingDefinition(
            name: "retention.bytes",
            kind: .long,
            defaultValue: "-1",
            documentation:
                "The partition size above which the oldest records are deleted; -1 is no limit.",
            rule: number(Int64.min...Int64.max),
            apply: { $1.retentionBytes = Int64($0).flatMap { $0 < 0 ? nil : $0 } }
        ),
        TopicSettingDefinition(
            name: "retention.ms",
            kind: .long,
            defaultValue: "604800000",
            documentation: "The age after which records are deleted; -1 is no limit.",
            rule: number(-1...Int64.max),
            apply: { $1.retentionMilliseconds = Int64($0).flatMap { $0 < 0 ? nil : $0 } }
        ),
        TopicSettingDefinition(
            name: "segment.bytes",
            kind: .int,
            defaultValue: "1073741824",
            documentation:
                "The size at which a segment closes, so that it can expire or be compacted.",
            // The minimum of Kafka 3.x; Kafka 4 requires 1 MiB.
            rule: number(14...Int64(Int32.max)),
            apply: { $1.segment.bytes = Int($0) ?? $1.segment.bytes }
        ),
        TopicSettingDefinition(
            name: "segment.ms",
            kind: .long,
            defaultValue: "604800000",
            documentation:
                "The time span at which a segment closes, so that it can expire or be compacted.",
            rule: number(1...Int64.max),
            apply: { $1.segment.milliseconds = Int64($0) ?? $1.segment.milliseconds }
        ),
    ]

    private static let ofFlushing = [
        flushLimit("flush.messages") { $1.flushLimits.messages = Int64($0) ?? .max },
        flushLimit("flush.ms") { $1.flushLimits.milliseconds = Int64($0) ?? .max },
    ]

    private static func flushLimit(
        _ name: String,
        apply: @escaping @Sendable (String, inout TopicSettings) -> Void
    ) -> TopicSettingDefinition {
        TopicSettingDefinition(
            name: name,
            kind: .long,
            defaultValue: "9223372036854775807",
            documentation:
                "With any limit, records are synced before they are acknowledged, even with "
                + "durability=replicated.",
            rule: number(0...Int64.max),
            apply: apply
        )
    }

    private static let codecs: [String: CompressionCodec] = [
        "uncompressed": .none, "gzip": .gzip, "snappy": .snappy, "lz4": .lz4, "zstd": .zstd,
    ]

    private static let ofCompression: [TopicSettingDefinition] = [
        TopicSettingDefinition(
            name: "compression.type",
            kind: .string,
            defaultValue: "producer",
            documentation:
                "The codec in which batches are stored; 'producer' keeps the producer's.",
            rule: oneOf("producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"),
            apply: { $1.codec = codecs[$0] }
        ),
        level(of: .gzip, 1...9, defaultValue: "-1"),
        level(of: .lz4, 1...17, defaultValue: "9"),
        level(of: .zstd, -131_072...22, defaultValue: "3"),
    ]

    private static func level(
        of codec: CompressionCodec,
        _ range: ClosedRange<Int64>,
        defaultValue: String
    ) -> TopicSettingDefinition {
        TopicSettingDefinition(
            name: "compression.\(codec).level",
            kind: .int,
            defaultValue: defaultValue,
            documentation:
                "The level at which batches are recompressed if compression.type is \(codec).",
            rule: { $0 == defaultValue ? nil : number(range)($0) },
            apply: { $1.compressionLevels[codec] = Int32($0) }
        )
    }
}

extension TopicSettingDefinition {
    /// The setting that makes a topic read-only for producers.
    public static let importSource = TopicSettingDefinition(
        name: "import.source",
        kind: .string,
        defaultValue: "",
        documentation:
            "The source from which a mirror or a restore fills the topic. While it is set, producers "
            + "are rejected; 'martlet mirror promote' removes it.",
        rule: { _ in nil },
        apply: { $1.importSource = $0.isEmpty ? nil : $0 }
    )
}

extension [TopicSetting] {
    /// The settings that AlterConfigs resets; the others hold state, such as an import or a deletion pause.
    public var replaceableNames: [String] {
        map(\.name).filter {
            $0 != TopicSettingDefinition.importSource.name && !InternalSetting.includes($0)
        }
    }
}
