internal import MartletController
internal import MartletGroups
internal import MartletHost
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// The effective settings of a share group.
struct ShareGroupSettings: Sendable {
    /// Where the group starts in the partitions that exist when it subscribes.
    enum OffsetReset: Sendable, Equatable {
        case earliest
        case latest
        case byDuration(milliseconds: Int64)
    }

    var offsetReset = OffsetReset.earliest
    var isolation = Isolation.readCommitted
    var rules = ShareRules()
    var timing = ShareGroupTiming()
    var allowsRenewal = true
    var deadLetterTopic: ByteSlice?

    /// The stored form of a ``DeadLetterAuthor``.
    var deadLetterAuthor = ""
    var copiesDeadLetters = true

    /// The settings of a group, by its stored ID, in this shard's copy of the metadata.
    init(of group: ByteSlice, on shard: Shard) {
        rules.deliveryLimit = nil
        for stored in shard.metadata?.clusterSettings ?? []
        where stored.name.hasPrefix("group.share.") {
            if let setting = GroupSetting.named(String(stored.name.trimmingPrefix("group."))) {
                apply(stored.value, to: setting)
            } else if stored.name == BrokerLimit.shareGroupSize.name {
                timing.membersMax = Int(stored.value) ?? timing.membersMax
            }
        }
        for stored in shard.metadata?.settings(ofGroup: group) ?? [] {
            if stored.name == DeadLetterAuthor.settingName { deadLetterAuthor = stored.value }
            guard let setting = GroupSetting.named(stored.name) else { continue }
            apply(stored.value, to: setting)
        }
        // A limit that nobody has set must not discard records.
        if rules.deliveryLimit == nil, deadLetterTopic != nil || !shard.hasSafeQueues {
            rules.deliveryLimit = ShareLimits.promptDeliveriesMax
        }
        timing.heartbeatInterval.fit(inSession: timing.sessionTimeout)
    }

    private mutating func apply(_ value: String, to setting: GroupSetting) {
        guard case .share(let apply) = setting.effect,
            setting.kind != .int || setting.rule(value) == nil
        else { return }
        apply(value, &self)
    }
}

extension GroupSetting {
    static let ofShareGroups: [GroupSetting] = [
        GroupSetting(
            boolean: "errors.deadletterqueue.copy.record.enable",
            true,
            "Whether a dead letter contains the record's key, value and headers.",
            .share { $1.copiesDeadLetters = $0 == "true" }
        ),
        deadLetterTopic, offsetReset,
        share(
            number: "share.delivery.count.limit",
            "How often a record is delivered at most. The default applies only with a dead-letter topic."
        ) {
            $1.rules.deliveryLimit = Int16($0)
        },
        share(
            number: "share.heartbeat.interval.ms",
            "How often members of a share group send heartbeats."
        ) {
            $1.timing.heartbeatInterval = $0
        },
        isolation,
        share(
            number: "share.partition.max.record.locks",
            "The most unfinished records of the group in one partition."
        ) {
            $1.rules.locksMax = $0
        },
        share(
            number: "share.record.lock.duration.ms",
            "How long a member has to acknowledge a record."
        ) {
            $1.rules.lockMilliseconds = $0
        },
        GroupSetting(
            boolean: "share.renew.acknowledge.enable",
            true,
            "Whether members may extend their locks.",
            .share { $1.allowsRenewal = $0 == "true" }
        ),
        share(
            number: "share.session.timeout.ms",
            "How long a share group keeps a member that sends no heartbeat."
        ) {
            $1.timing.sessionTimeout = $0
        },
    ]

    static let deadLetterTopic = GroupSetting(
        name: "errors.deadletterqueue.topic.name",
        kind: .string,
        defaultValue: "",
        documentation: "The topic for records that are rejected or reach the delivery count limit.",
        rule: {
            $0.isEmpty || TopicName.isSound($0) && !$0.hasPrefix("__")
                ? nil : "expected a topic name that does not start with two underscores"
        },
        effect: .share { $1.deadLetterTopic = $0.isEmpty ? nil : ByteSlice($0) }
    )

    private static let offsetReset = GroupSetting(
        name: "share.auto.offset.reset",
        kind: .string,
        defaultValue: "earliest",
        documentation: "Where the group starts in the partitions that exist when it subscribes.",
        rule: {
            ShareGroupSettings.OffsetReset($0) != nil
                ? nil : "expected earliest, latest, or a duration such as by_duration:PT6H"
        },
        effect: .share { $1.offsetReset = ShareGroupSettings.OffsetReset($0) ?? $1.offsetReset }
    )

    private static let isolation = GroupSetting(
        name: "share.isolation.level",
        kind: .string,
        defaultValue: "read_committed",
        documentation: "With read_committed, records of aborted transactions are skipped.",
        rule: {
            ["read_committed", "read_uncommitted"].contains($0)
                ? nil : "expected read_committed or read_uncommitted"
        },
        effect: .share { $1.isolation = $0 == "read_committed" ? .readCommitted : .readUncommitted }
    )

    private static func share(
        number name: String,
        _ documentation: String,
        apply: @escaping @Sendable (Int32, inout ShareGroupSettings) -> Void
    ) -> GroupSetting {
        GroupSetting(
            number: name,
            documentation,
            .share { if let number = Int32($0) { apply(number, &$1) } }
        )
    }

    /// Converts the other spellings of an isolation level or a duration to Kafka's.
    func normalizingShareValue(_ text: String) -> String {
        if name == Self.isolation.name { return text.lowercased() }
        let prefix = "by_duration:"
        let age = String(text.dropFirst(prefix.count))
        guard name == Self.offsetReset.name, text.hasPrefix(prefix), Int(age) == nil,
            let seconds = Interval.count(of: .seconds, in: age)
        else { return text }
        return "\(prefix)PT\(seconds)S"
    }

    /// Throws if the caller may not store the settings.
    ///
    /// It returns the author to store if they name a dead-letter topic.
    static func authorize(
        shareSettings settings: [TopicSetting],
        _ authorizer: Authorizer
    ) throws(AdminError) -> DeadLetterAuthor? {
        var author: DeadLetterAuthor?
        for setting in settings {
            // The cluster writes dead letters on behalf of whoever names their topic.
            let topic = ACLResource.topic(ByteSlice(setting.value))
            guard setting.name == deadLetterTopic.name, !setting.value.isEmpty else { continue }
            guard authorizer.authorize(.write, topic) else { throw .denied(.write, topic) }
            author = DeadLetterAuthor(of: setting.value, authorizer.call.scope)
        }
        return author
    }
}

extension ShareGroupSettings.OffsetReset {
    /// Parses `earliest`, `latest` or `by_duration:PnDTnHnMnS` (KIP-1106).
    init?(_ text: String) {
        let (text, prefix) = (text.lowercased(), "by_duration:p")
        if text == "earliest" || text == "latest" {
            self = text == "earliest" ? .earliest : .latest
            return
        }
        guard text.hasPrefix(prefix) else { return nil }
        let parts = text.dropFirst(prefix.count)
            .split(separator: "t", omittingEmptySubsequences: false)
        guard parts.count <= 2, parts.last?.isEmpty == false,
            let days = Self.seconds(in: parts[0], units: [("d", 86_400)]),
            let rest = Self.seconds(
                in: parts.dropFirst().first ?? "",
                units: [("h", 3_600), ("m", 60), ("s", 1)]
            ), days + rest < 1e12
        else { return nil }
        self = .byDuration(milliseconds: Int64((days + rest) * 1_000))
    }

    /// The sum of numbers that are each followed by one of the units, in their order.
    private static func seconds(in text: Substring, units: [(Character, Double)]) -> Double? {
        var (rest, sum) = (text, 0.0)
        for (unit, seconds) in units {
            guard let end = rest.firstIndex(of: unit) else { continue }
            guard rest[..<end].allSatisfy({ $0.isASCII && $0.isNumber || $0 == "." }),
                let number = Double(rest[..<end])
            else { return nil }
            sum += number * seconds
            rest = rest[rest.index(after: end)...]
        }
        return rest.isEmpty ? sum : nil
    }
}

extension Shard {
    /// Whether every node sets start offsets at the subscription, and applies deliveries without a limit.
    var hasSafeQueues: Bool { metadata?.level ?? .newest >= .safeDefaults }
}
