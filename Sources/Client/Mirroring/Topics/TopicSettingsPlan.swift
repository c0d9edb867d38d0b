internal import MartletClientCore
internal import MartletKafkaWire

/// Decides which settings a topic's copy gets.
struct TopicSettingsPlan {
    static let regions = "placement.regions"

    /// Copied even where the source has them from its brokers, because other defaults would lose records.
    private static let essential: Set = [
        "cleanup.policy", "retention.ms", "retention.bytes", "delete.retention.ms",
        "min.compaction.lag.ms", "max.message.bytes", "message.timestamp.type",
    ]

    /// Settings that describe a cluster's brokers or storage, and not the topic's data.
    private static let local = NameFilter([
        KafkaClient.importSourceSetting, "min.insync.replicas", "replication.factor", "placement.*",
        "*.replication.throttled.replicas", "unclean.leader.election.enable", "remote.*",
        "local.retention.*", "confluent.*",
    ])

    private let isTranslating: Bool
    private var wanted: [String: String] = [:]

    init(source: TopicDescription, isTranslating: Bool) {
        self.isTranslating = isTranslating
        for setting in source.settings where isCopied(setting.name) {
            guard setting.origin == .topic || Self.essential.contains(setting.name) else {
                continue
            }
            wanted[setting.name] = setting.value
        }
        // A broker would replace the timestamps of produced records.
        if isTranslating { wanted["message.timestamp.type"] = "CreateTime" }
    }

    /// The changes that make `target` match, by name; nil removes a setting.
    func changes(to target: TopicDescription) -> [(name: String, value: String?)] {
        let own = target.settings.filter { $0.origin == .topic && isCopied($0.name) }
        let current = Dictionary(own.map { ($0.name, $0.value ?? "") }) { $1 }
        return Set(current.keys).union(wanted.keys).sorted().filter { current[$0] != wanted[$0] }
            .map { ($0, wanted[$0]) }
    }

    /// A producer's old records would violate the limits on timestamps.
    private func isCopied(_ name: String) -> Bool {
        let isTimestampLimit = name.hasPrefix("message.timestamp.") && name.hasSuffix(".max.ms")
        return !Self.local.matches(name) && !(isTranslating && isTimestampLimit)
    }
}
