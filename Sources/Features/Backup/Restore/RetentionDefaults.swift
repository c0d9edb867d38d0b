/// The cluster settings that decide which records a topic keeps, unless the topic has its own.
struct RetentionDefaults {
    static let names = [
        "log.cleanup.policy", "log.retention.bytes", "log.retention.hours", "log.retention.minutes",
        "log.retention.ms",
    ]

    /// Kafka's default of seven days.
    private static let builtInMilliseconds: Int64 = 604_800_000

    private let cleanupPolicy: String

    /// Both are `Int64.max` if there is no limit.
    private let milliseconds: Int64
    private let bytes: Int64

    /// Reads the cluster settings that differ from their built-in defaults.
    init(_ settings: [String: String]) {
        func limit(_ name: String, unit: Int64 = 1) -> Int64? {
            guard let text = settings[name], let count = Int64(text) else { return nil }
            return count < 0 || count > Int64.max / unit ? Int64.max : count * unit
        }
        let durations = [
            limit("log.retention.ms"), limit("log.retention.minutes", unit: 60_000),
            limit("log.retention.hours", unit: 3_600_000),
        ]
        cleanupPolicy = settings["log.cleanup.policy"] ?? "delete"
        milliseconds = durations.compactMap { $0 }.first ?? Self.builtInMilliseconds
        bytes = limit("log.retention.bytes") ?? Int64.max
    }

    /// The topic settings without which `other` could delete records that these defaults keep.
    func topicSettings(against other: RetentionDefaults) -> [String: String] {
        func text(_ limit: Int64) -> String { limit == Int64.max ? "-1" : "\(limit)" }
        var settings: [String: String] = [:]
        if cleanupPolicy != other.cleanupPolicy { settings["cleanup.policy"] = cleanupPolicy }
        if milliseconds > other.milliseconds { settings["retention.ms"] = text(milliseconds) }
        if bytes > other.bytes { settings["retention.bytes"] = text(bytes) }
        return settings
    }
}
