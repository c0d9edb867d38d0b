internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel

/// Decides which settings a topic's copy gets, and whether it has them.
struct TopicSettingsPlan {
    static let regions = "placement.regions"
    static let timestampDifference = "message.timestamp.difference.max.ms"
    static let timestampLimits = [
        "message.timestamp.before.max.ms", "message.timestamp.after.max.ms",
    ]
    static let unlimited = "\(Int64.max)"
    private static let sizeLimit = "max.message.bytes"
    private static let policy = "cleanup.policy"

    /// Copied even where the source has them from its brokers, because other defaults would lose or reject records.
    private static let essential = Set<String>([
        policy, "retention.ms", "retention.bytes", "delete.retention.ms",
        "min.compaction.lag.ms", "max.compaction.lag.ms", sizeLimit, "message.timestamp.type",
    ]).union(timestampLimits)

    /// Settings that describe a cluster's brokers or storage, and not the topic's data.
    static let local = NameFilter([
        PartitionImporter.sourceSetting, "min.insync.replicas", "replication.factor", "placement.*",
        "*.replication.throttled.replicas", "unclean.leader.election.enable", "remote.*",
        "local.retention.*", "confluent.*",
    ])

    /// Local, because the target may lack the schemas, but producers rely on them.
    private static let validation: [String] = [
        "confluent.key.schema.validation", "confluent.value.schema.validation",
    ]

    /// The values until the promotion of a copy that is written with transactions.
    ///
    /// Its broker takes the mirror for a producer, and would expire, reject or restamp old records.
    private static let whileTranslating = [
        "retention.ms": "-1", "retention.bytes": "-1", "message.timestamp.type": "CreateTime",
        timestampDifference: unlimited, timestampLimits[0]: unlimited,
        timestampLimits[1]: unlimited,
    ]

    /// The values that admit records from before the source lowered its size limit or began to compact.
    ///
    /// They apply only while such records are copied, as a copy that is never compacted grows without end.
    private static let whileLifted = [sizeLimit: "\(RecordLimits.batchBytesMax)", policy: "delete"]

    /// The setting by which a broker may have rejected a record.
    static func setting(causing error: any Error) -> String? {
        if error.kafkaCode == .messageTooLarge { return sizeLimit }
        return error.kafkaCode == .invalidRecord ? policy : nil
    }

    /// The values that the promoted topic should have.
    let wanted: [String: String]
    private let validated: [String]
    private let isTranslating: Bool

    init(source: TopicDescription, isTranslating: Bool) {
        self.isTranslating = isTranslating
        validated = Self.validation.filter { source[$0] == "true" }
        let own = source.ownSettings
        wanted = source.effectiveSettings.filter {
            !Self.local.matches($0.key) && (own[$0.key] != nil || Self.essential.contains($0.key))
        }
    }

    /// The changes that `target` needs now, by name; nil removes a setting.
    ///
    /// Unless the mirror `trims` the copy, the target must apply retention.
    func changes(
        to target: TopicDescription,
        trims: Bool = true,
        lifting lifted: Set<String> = []
    ) -> [(name: String, value: String?)] {
        let current = target.ownSettings.filter { !Self.local.matches($0.key) }
        var values = values(on: target)
        for (name, value) in Self.whileTranslating
        where isTranslating && (values[name] != nil || target.supports(name)) {
            if trims || !name.hasPrefix("retention.") { values[name] = value }
        }
        let keepsAll = ["retention.ms", "retention.bytes"].allSatisfy {
            current[$0] == "-1" && values[$0] == "-1"
        }
        let isLimited = values[Self.sizeLimit].flatMap { Int($0) } ?? 0 < RecordLimits.batchBytesMax
        for name in lifted where name == Self.policy ? keepsAll : isLimited {
            values[name] = Self.whileLifted[name]
        }
        return Set(current.keys).union(values.keys).sorted().filter { current[$0] != values[$0] }
            .map { ($0, values[$0]) }
    }

    /// The values that `target` gets at its promotion.
    func deferred(on target: TopicDescription, rejected: [String]) -> [String: String] {
        values(on: target).filter { name, _ in
            let mayBeLifted = Self.whileLifted[name] != nil && !rejected.contains(name)
            return isTranslating && target.supports(name)
                && (Self.whileTranslating[name] != nil || mayBeLifted)
        }
    }

    /// Describes the settings that would differ after a promotion.
    ///
    /// One that the target cannot have is an omission, unless it decides which records are kept or accepted.
    func compare(
        with target: TopicDescription,
        _ notes: TopicNotes
    ) -> (mismatches: [String], omissions: [String]) {
        let actual = target.effectiveSettings.merging(notes.deferred) { $1 }
        let attainable = values(on: target)
        var mismatches: [String] = []
        var omissions: [String] = validated.filter { target[$0] != "true" }.map {
            "\($0) is off on the target"
        }
        for (name, value) in wanted.sorted(by: { $0.key < $1.key })
        where !Self.isSame(value, actual[name]) {
            let text =
                "\(name) is \(value) on the source, and \(actual[name] ?? "unknown") on the target"
            let isUnattainable =
                !target.supports(name) || attainable[name] == actual[name]
                || notes.rejected.contains(name) && !Self.essential.contains(name)
            if isUnattainable { omissions.append(text) } else { mismatches.append(text) }
        }
        return (mismatches, omissions)
    }

    /// The wanted values, within Martlet's limit on batches.
    private func values(on target: TopicDescription) -> [String: String] {
        guard target.isOnMartlet, let size = wanted[Self.sizeLimit].flatMap({ Int($0) }) else {
            return wanted
        }
        return wanted.merging([Self.sizeLimit: "\(min(size, RecordLimits.batchBytesMax))"]) { $1 }
    }

    /// Kafka describes numbers in its own spelling, such as 0.0 for 0.
    private static func isSame(_ value: String, _ other: String?) -> Bool {
        value == other || Double(value) != nil && Double(value) == other.flatMap { Double($0) }
    }
}
