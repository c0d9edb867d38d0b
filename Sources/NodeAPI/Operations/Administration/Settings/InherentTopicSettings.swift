// Kafka settings for which there is nothing to apply. Each accepts only the values whose promise Martlet
// keeps anyway, which include Kafka's default, so that topic definitions can be copied from Kafka.
extension TopicSettingDefinition {
    static let inherent = ofFiles + ofTieredStorage + ofMessageFormats + ofReplication

    /// `rule` admits what Kafka does, and `kept` the part of that which Martlet honours.
    private init(
        inherent name: String,
        _ kind: SettingKind,
        _ defaultValue: String,
        _ documentation: String,
        rule: @escaping Rule,
        kept: @escaping Rule
    ) {
        self.init(
            name: name,
            kind: kind,
            defaultValue: defaultValue,
            documentation: documentation,
            rule: rule,
            effect: .inherent
        )
        inherentRule = kept
    }

    private static let everyValue: Rule = { _ in nil }

    static func only(_ range: ClosedRange<Int64>, _ reason: String) -> Rule {
        { number(range)($0) == nil ? nil : reason }
    }

    private static func onlyFalse(_ cause: String) -> Rule {
        { $0 == "false" ? nil : "\(cause): remove this setting or set it to false" }
    }

    private static let ofFiles: [TopicSettingDefinition] = [
        .init(
            inherent: "file.delete.delay.ms",
            .long,
            "60000",
            "At most a minute: a removed segment's file is deleted without a delay.",
            rule: number(0...Int64.max),
            kept: only(
                0...60_000,
                "removed segments are deleted at once: use at most 60000, and keep records with "
                    + "retention.ms or min.compaction.lag.ms"
            )
        ),
        .init(
            inherent: "index.interval.bytes",
            .int,
            "4096",
            "Only the default: lookups use an index of fixed density.",
            rule: number(0...Int64(Int32.max)),
            kept: only(4_096...4_096, "the index has a fixed density: remove this setting")
        ),
        .init(
            inherent: "preallocate",
            .boolean,
            "false",
            "Only false: segment files grow as they are written.",
            rule: oneOf("false", "true"),
            kept: onlyFalse("segment files are not preallocated")
        ),
        .init(
            inherent: "segment.index.bytes",
            .int,
            "10485760",
            "At least 64 KiB, which no segment's index exceeds.",
            rule: number(4...Int64(Int32.max)),
            kept: only(
                65_536...Int64.max,
                "the index never closes a segment: use at least 65536, and lower segment.bytes"
            )
        ),
        .init(
            inherent: "segment.jitter.ms",
            .long,
            "0",
            "Only 0: segments close at segment.ms.",
            rule: number(0...Int64.max),
            kept: only(0...0, "segments close without jitter: remove this setting")
        ),
    ]

    private static let ofTieredStorage: [TopicSettingDefinition] = {
        let reason = "closed segments are uploaded without a delay"
        let fix = ": remove this setting, and raise segment.ms or segment.bytes"
        return [
            .init(
                inherent: "remote.copy.lag.bytes",
                .long,
                "-1",
                "Only -1 or 0: \(reason).",
                rule: number(-1...Int64.max),
                kept: only(-1...0, reason + fix)
            ),
            .init(
                inherent: "remote.copy.lag.ms",
                .long,
                "0",
                "Only 0: \(reason).",
                rule: number(-1...Int64.max),
                kept: only(0...0, reason + fix)
            ),
        ]
    }()

    /// Kafka has ignored the format version since 3.0, and dropped down-conversion in 4.0 (KIP-724).
    private static let ofMessageFormats: [TopicSettingDefinition] = [
        .init(
            inherent: "message.downconversion.enable",
            .boolean,
            "true",
            "Either value: no supported version of Fetch needs a conversion.",
            rule: oneOf("false", "true"),
            kept: everyValue
        ),
        .init(
            inherent: "message.format.version",
            .string,
            "3.0-IV1",
            "0.11 or later, all of which mean message format v2.",
            rule: { version($0) == nil ? "expected a Kafka version such as 2.8 or 3.0-IV1" : nil },
            kept: {
                version($0)?.lexicographicallyPrecedes([0, 11]) == true
                    ? "only message format v2 is stored: use 0.11 or later" : nil
            }
        ),
    ]

    private static func version(_ text: String) -> [UInt8]? {
        let parts = text.prefix { $0 != "-" }.split(
            separator: ".",
            omittingEmptySubsequences: false
        )
        let numbers = parts.compactMap { UInt8($0) }
        return numbers.count >= 2 && numbers.count == parts.count ? numbers : nil
    }

    private static let ofReplication =
        ["follower", "leader"].map(throttledReplicas) + [
            TopicSettingDefinition(
                inherent: "unclean.leader.election.enable",
                .boolean,
                "false",
                "Only false: a leader always has every acknowledged record.",
                rule: onlyFalse("unclean leader election is not supported"),
                kept: everyValue
            )
        ]

    private static func throttledReplicas(_ role: String) -> TopicSettingDefinition {
        TopicSettingDefinition(
            inherent: "\(role).replication.throttled.replicas",
            .list,
            "",
            "Any list: the copies of all replicas are throttled.",
            rule: { text in
                let replicas = text.split(separator: ",", omittingEmptySubsequences: false)
                return ["", "*"].contains(text) || replicas.allSatisfy(isReplica)
                    ? nil : "expected a list of PARTITION:BROKER pairs, or *"
            },
            kept: everyValue
        )
    }

    private static func isReplica(_ text: Substring) -> Bool {
        let numbers = text.split(separator: ":", omittingEmptySubsequences: false)
        return numbers.count == 2 && numbers.allSatisfy { UInt32($0) != nil }
    }
}
