internal import MartletBytes
internal import MartletController
internal import MartletCoordinators
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletStreams
internal import MartletUserInput

/// The effective settings of a share group.
struct ShareGroupSettings: Sendable {
    /// Where the group starts in a partition that it has not consumed yet.
    enum OffsetReset: Sendable, Equatable {
        case earliest
        case latest
        case byDuration(milliseconds: Int64)
    }

    var offsetReset = OffsetReset.latest
    var isolation = Isolation.readUncommitted
    var rules = ShareRules()
    var timing = ShareGroupTiming()
    var allowsRenewal = true
    var deadLetterTopic: ByteSlice?
    var copiesDeadLetters = true

    /// The settings of a group, by its stored ID, in this shard's copy of the metadata.
    init(of group: ByteSlice, on shard: Shard) {
        for stored in shard.metadata?.clusterSettings ?? []
        where stored.name.hasPrefix("group.share.") {
            if let setting = ShareSetting(rawValue: String(stored.name.trimmingPrefix("group."))) {
                apply(stored.value, to: setting)
            } else if stored.name == BrokerLimit.shareGroupSize.name {
                timing.membersMax = Int(stored.value) ?? timing.membersMax
            }
        }
        for stored in shard.metadata?.settings(ofGroup: group) ?? [] {
            guard let setting = ShareSetting(rawValue: stored.name) else { continue }
            apply(stored.value, to: setting)
        }
        timing.heartbeatInterval.fit(inSession: timing.sessionTimeout)
    }

    private mutating func apply(_ value: String, to setting: ShareSetting) {
        let number = Int32(value).flatMap {
            setting.numeric?.value.range.contains(Int64($0)) == true ? $0 : nil
        }
        switch setting {
        case .deadLetterCopy: copiesDeadLetters = value == "true"
        case .deadLetterTopic: deadLetterTopic = value.isEmpty ? nil : ByteSlice(value)
        case .offsetReset: offsetReset = OffsetReset(value) ?? offsetReset
        case .deliveryLimit: rules.deliveryLimit = number.map { Int16($0) } ?? rules.deliveryLimit
        case .heartbeatInterval: timing.heartbeatInterval = number ?? timing.heartbeatInterval
        case .isolation: isolation = value == "read_committed" ? .readCommitted : .readUncommitted
        case .recordLocks: rules.locksMax = number ?? rules.locksMax
        case .lockDuration: rules.lockMilliseconds = number ?? rules.lockMilliseconds
        case .renewal: allowsRenewal = value == "true"
        case .sessionTimeout: timing.sessionTimeout = number ?? timing.sessionTimeout
        }
    }
}

/// A share group's setting of a GROUP config resource; each needs `FeatureLevel.services`.
enum ShareSetting: String, CaseIterable, GroupSettingDefinition {
    case deadLetterCopy = "errors.deadletterqueue.copy.record.enable"
    case deadLetterTopic = "errors.deadletterqueue.topic.name"
    case offsetReset = "share.auto.offset.reset"
    case deliveryLimit = "share.delivery.count.limit"
    case heartbeatInterval = "share.heartbeat.interval.ms"
    case isolation = "share.isolation.level"
    case recordLocks = "share.partition.max.record.locks"
    case lockDuration = "share.record.lock.duration.ms"
    case renewal = "share.renew.acknowledge.enable"
    case sessionTimeout = "share.session.timeout.ms"

    var brokerName: String { numeric == nil ? rawValue : "group." + rawValue }

    var kind: TopicSettingDefinition.Kind {
        self == .deadLetterCopy || self == .renewal ? .boolean : numeric == nil ? .string : .int
    }

    var defaultValue: String {
        switch self {
        case .deadLetterCopy, .renewal: "true"
        case .deadLetterTopic: ""
        case .offsetReset: "latest"
        case .deliveryLimit: "\(ShareRules().deliveryLimit)"
        case .heartbeatInterval: "\(ShareGroupTiming().heartbeatInterval)"
        case .isolation: "read_uncommitted"
        case .recordLocks: "\(ShareRules().locksMax)"
        case .lockDuration: "\(ShareRules().lockMilliseconds)"
        case .sessionTimeout: "\(ShareGroupTiming().sessionTimeout)"
        }
    }

    var documentation: String {
        switch self {
        case .deadLetterCopy: "Whether a dead letter contains the record's key, value and headers."
        case .deadLetterTopic:
            "The topic for records that are rejected or reach the delivery count limit."
        case .offsetReset: "Where the group starts in a partition that it has not consumed yet."
        case .deliveryLimit: "How often a record is delivered at most."
        case .heartbeatInterval: "How often members of a share group send heartbeats."
        case .isolation: "With read_committed, records of aborted transactions are skipped."
        case .recordLocks: "The most unfinished records of the group in one partition."
        case .lockDuration: "How long a member has to acknowledge a record."
        case .renewal: "Whether members may extend their locks."
        case .sessionTimeout: "How long a share group keeps a member that sends no heartbeat."
        }
    }

    func canonical(_ value: String, in cluster: ClusterSettings) throws(AdminError) -> String {
        let text = kind.canonical(value, of: rawValue)
        let invalid = { (expected: String) in
            AdminError(.invalidConfig, "invalid \(rawValue): expected \(expected)")
        }
        switch self {
        case .deadLetterCopy, .renewal:
            guard Bool(text) != nil else { throw invalid("true or false") }
        case .deadLetterTopic:
            guard text.isEmpty || TopicName.isSound(text) && !text.hasPrefix("__") else {
                throw invalid("a topic name that does not start with two underscores")
            }
        case .offsetReset:
            let prefix = "by_duration:"
            let age = String(text.dropFirst(prefix.count))
            if text.hasPrefix(prefix), Int(age) == nil,
                let seconds = Interval.count(of: .seconds, in: age)
            {
                return "\(prefix)PT\(seconds)S"
            }
            guard ShareGroupSettings.OffsetReset(text) != nil else {
                throw invalid("earliest, latest, or a duration such as by_duration:PT6H")
            }
        case .isolation:
            guard ["read_committed", "read_uncommitted"].contains(text.lowercased()) else {
                throw invalid("read_committed or read_uncommitted")
            }
            return text.lowercased()
        case .deliveryLimit, .heartbeatInterval, .recordLocks, .lockDuration, .sessionTimeout:
            return try number(text, in: cluster) ?? text
        }
        return text
    }

    /// Throws if the caller may not store the settings, or if a node would ignore them.
    static func authorize(_ settings: [TopicSetting], _ authorizer: Authorizer) throws(AdminError) {
        for setting in settings where ShareSetting(rawValue: setting.name) != nil {
            guard authorizer.context.supportsShareGroups else { throw .olderNodes }
            // The cluster writes dead letters on behalf of whoever names their topic.
            let topic = ACLResource.topic(ByteSlice(setting.value))
            guard setting.name == deadLetterTopic.rawValue, !setting.value.isEmpty else { continue }
            guard authorizer.authorize(.write, topic) else { throw .denied(.write, topic) }
        }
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

extension HandlerContext {
    /// Whether every node can apply the commands of share groups.
    var supportsShareGroups: Bool { shard.metadata?.level ?? .newest >= .services }
}
