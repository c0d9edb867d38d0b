// Kafka settings that change nothing here. They are validated, stored and described, so that topic
// definitions can be copied from Kafka.
extension TopicSettingDefinition {
    static let withoutEffect =
        ofFiles + ofTieredStorage + ofMessageFormats + ofDurability + ofThrottles + ofShareGroups

    private init(
        withoutEffect name: String,
        _ kind: SettingKind,
        _ defaultValue: String,
        _ reason: String,
        _ rule: @escaping Rule
    ) {
        self.init(
            name: name,
            kind: kind,
            defaultValue: defaultValue,
            documentation: "Has no effect: " + reason,
            rule: rule
        )
    }

    private static let ofFiles: [TopicSettingDefinition] = {
        let reason = "Martlet has its own file layout."
        let int32Max = Int64(Int32.max)
        return [
            .init(
                withoutEffect: "file.delete.delay.ms",
                .long,
                "60000",
                reason,
                number(0...Int64.max)
            ),
            .init(
                withoutEffect: "index.interval.bytes",
                .int,
                "4096",
                reason,
                number(0...int32Max)
            ),
            .init(withoutEffect: "preallocate", .boolean, "false", reason, oneOf("false", "true")),
            .init(
                withoutEffect: "segment.index.bytes",
                .int,
                "10485760",
                reason,
                number(4...int32Max)
            ),
            .init(withoutEffect: "segment.jitter.ms", .long, "0", reason, number(0...Int64.max)),
        ]
    }()

    private static let ofShareGroups: [TopicSettingDefinition] = [
        .init(
            withoutEffect: "errors.deadletterqueue.group.enable",
            .boolean,
            "false",
            "any topic that is not compacted can be a dead-letter topic.",
            oneOf("false", "true")
        )
    ]

    private static let ofTieredStorage = [("bytes", "-1"), ("ms", "0")].map { unit, defaultValue in
        TopicSettingDefinition(
            withoutEffect: "remote.copy.lag.\(unit)",
            .long,
            defaultValue,
            "segment.* and local.retention.* determine when records are uploaded.",
            number(-1...Int64.max)
        )
    }

    /// Kafka has ignored the format version since 3.0, and dropped down-conversion in 4.0 (KIP-724).
    private static let ofMessageFormats: [TopicSettingDefinition] = {
        let reason = "records are always stored and served in message format v2."
        return [
            .init(
                withoutEffect: "message.downconversion.enable",
                .boolean,
                "true",
                reason,
                oneOf("false", "true")
            ),
            .init(withoutEffect: "message.format.version", .string, "3.0-IV1", reason) { text in
                isVersion(text) ? nil : "expected a Kafka version such as 2.8 or 3.0-IV1"
            },
        ]
    }()

    private static func isVersion(_ text: String) -> Bool {
        let numbers = text.prefix { $0 != "-" }.split(
            separator: ".",
            omittingEmptySubsequences: false
        )
        return numbers.count >= 2 && numbers.allSatisfy { UInt8($0) != nil }
    }

    private static let ofDurability: [TopicSettingDefinition] = {
        let reason = "'durability' determines when records are synced."
        let never = "9223372036854775807"
        return [
            .init(withoutEffect: "flush.messages", .long, never, reason, number(0...Int64.max)),
            .init(withoutEffect: "flush.ms", .long, never, reason, number(0...Int64.max)),
            .init(
                withoutEffect: "unclean.leader.election.enable",
                .boolean,
                "false",
                "a leader always has every acknowledged record.",
                unsupported("unclean leader election")
            ),
        ]
    }()

    private static let ofThrottles = ["follower", "leader"].map {
        TopicSettingDefinition(
            withoutEffect: "\($0).replication.throttled.replicas",
            .list,
            "",
            "replication is throttled per node.",
            { text in
                let replicas = text.split(separator: ",", omittingEmptySubsequences: false)
                return ["", "*"].contains(text) || replicas.allSatisfy(isReplica)
                    ? nil : "expected a list of PARTITION:BROKER pairs, or *"
            }
        )
    }

    private static func isReplica(_ text: Substring) -> Bool {
        let numbers = text.split(separator: ":", omittingEmptySubsequences: false)
        return numbers.count == 2 && numbers.allSatisfy { UInt32($0) != nil }
    }

    private static func unsupported(_ feature: String) -> Rule {
        {
            $0 == "false"
                ? nil : "\(feature) is not supported: remove this setting or set it to false"
        }
    }
}
