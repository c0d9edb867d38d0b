internal import MartletBytes
internal import MartletController
internal import MartletCoordinators
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel

/// A setting of a GROUP config resource.
protocol GroupSettingDefinition: Sendable {
    var rawValue: String { get }

    /// The name of the broker setting that gives the default.
    var brokerName: String { get }
    var kind: TopicSettingDefinition.Kind { get }
    var defaultValue: String { get }
    var documentation: String { get }

    /// Validates a value and returns the form in which it is stored.
    func canonical(_ value: String, in cluster: ClusterSettings) throws(AdminError) -> String
}

extension GroupSettingDefinition {
    /// Nil unless the setting is a number.
    var numeric: GroupDefault? { GroupDefault.of(groupSetting: rawValue) }

    /// Whether the widest bounds that a cluster can have would admit the value.
    func isPossibleNumber(_ text: String) -> Bool {
        Int64(text).flatMap { numeric?.value.range.contains($0) } ?? false
    }

    /// Checks a value against the cluster's bounds; returns nil unless the setting is a number.
    func number(_ text: String, in cluster: ClusterSettings) throws(AdminError) -> String? {
        guard let numeric else { return nil }
        let (lowest, highest) = (cluster[numeric.lowest], cluster[numeric.highest])
        if let number = Int64(text), lowest <= number, number <= highest { return "\(number)" }
        throw AdminError(
            .invalidConfig,
            "invalid \(rawValue): expected a number from \(lowest) to \(highest) "
                + "(\(numeric.lowest.name) and \(numeric.highest.name))"
        )
    }
}

/// A consumer group's setting.
///
/// Kafka's broker setting of the same meaning has the prefix `group.`.
enum GroupSetting: String, CaseIterable, GroupSettingDefinition {
    case assignmentInterval = "consumer.assignment.interval.ms"
    case assignorOffload = "consumer.assignor.offload.enable"
    case heartbeatInterval = "consumer.heartbeat.interval.ms"
    case sessionTimeout = "consumer.session.timeout.ms"

    /// The settings of all types of groups, sorted by name.
    static let definitions: [any GroupSettingDefinition] = allCases + ShareSetting.allCases

    var brokerName: String { "group." + rawValue }

    var kind: TopicSettingDefinition.Kind { numeric == nil ? .boolean : .int }

    var defaultValue: String {
        field.map { "\(GroupSettings().defaultTiming[keyPath: $0])" } ?? "false"
    }

    var documentation: String {
        switch self {
        case .assignmentInterval: "The minimum time between two computations of the assignment."
        case .assignorOffload: "Has no effect: the coordinator computes assignments itself."
        case .heartbeatInterval: "How often members send heartbeats."
        case .sessionTimeout: "How long a member may go without a heartbeat before it is removed."
        }
    }

    private var field: WritableKeyPath<ConsumerGroupTiming, Int32>? {
        switch self {
        case .assignmentInterval: \ConsumerGroupTiming.assignmentInterval
        case .assignorOffload: nil
        case .heartbeatInterval: \ConsumerGroupTiming.heartbeatInterval
        case .sessionTimeout: \ConsumerGroupTiming.sessionTimeout
        }
    }

    /// The coordinator settings that put the stored overrides into effect.
    static func coordinatorSettings(
        _ configs: [GroupConfig],
        defaults: GroupSettings,
        _ cluster: ClusterSettings
    ) -> GroupSettings {
        var settings = defaults
        cluster.assign(.initialRebalanceDelay, to: &settings.initialRebalanceDelay)
        cluster.assign(.sessionTimeoutMin, to: &settings.sessionTimeoutMin)
        cluster.assign(.sessionTimeoutMax, to: &settings.sessionTimeoutMax)
        cluster.assign(.groupSize, to: &settings.membersMax)
        cluster.assign(.consumerGroupSize, to: &settings.consumersMax)
        cluster.assign(.offsetsRetention, to: &settings.offsetsRetention, unit: 60_000)
        cluster.assign(.offsetsCheckInterval, to: &settings.offsetsCheckInterval)
        cluster.assign(.offsetMetadataBytes, to: &settings.offsetMetadataBytesMax)
        cluster.assign(sessionTimeout.numeric?.value, to: &settings.consumerSessionTimeout)
        cluster.assign(heartbeatInterval.numeric?.value, to: &settings.consumerHeartbeatInterval)
        cluster.assign(assignmentInterval.numeric?.value, to: &settings.assignmentInterval)
        // A shorter expiration must not weaken the fence against late commits.
        settings.producersRetention = max(settings.producersRetention, cluster[.producerExpiration])
        for config in configs {
            var timing = settings.defaultTiming
            for setting in config.settings {
                guard let field = GroupSetting(rawValue: setting.name)?.field,
                    let value = Int32(setting.value)
                else { continue }
                timing[keyPath: field] = value
            }
            timing.heartbeatInterval.fit(inSession: timing.sessionTimeout)
            settings.timings[config.group] = timing
        }
        return settings
    }

    static func groupID(_ resourceName: String) throws(AdminError) -> ByteSlice {
        let limit = Limits.configuredGroupIDBytesMax
        guard !resourceName.isEmpty, resourceName.utf8.count <= limit else {
            throw AdminError(
                .invalidRequest,
                "group settings need a group ID of 1 to \(limit) bytes"
            )
        }
        return ByteSlice(resourceName)
    }

    /// Validates an alteration and returns the control record that applies it.
    static func record(
        for alteration: ConfigAlteration,
        by authorizer: Authorizer
    ) throws(AdminError) -> ClusterRecord {
        let group = authorizer.call.scope.storedID(try groupID(alteration.resource.name))
        let cluster = authorizer.context.metadata.clusterSettings
        // A backup's values were accepted under the bounds of their time, which older nodes cannot change.
        let level = authorizer.context.shard.metadata?.level ?? .first
        let isRestore = authorizer.call.scope.identity.has(.restore) && level >= .isolation
        var config = GroupConfig(group: group, settings: [])
        var removed = alteration.replacesAll ? definitions.map(\.rawValue) : []
        for (name, operation) in try alteration.operations() {
            guard let setting = definitions.first(where: { $0.rawValue == name }) else {
                let known = definitions.map(\.rawValue).joined(separator: ", ")
                throw AdminError(.invalidConfig, "unknown group setting '\(name)': use \(known)")
            }
            if let value = try operation.scalarValue(of: name) {
                let isKept = isRestore && setting.isPossibleNumber(value)
                let text = isKept ? value : try setting.canonical(value, in: cluster)
                config.settings.append(TopicSetting(name: name, value: text))
            } else {
                removed.append(name)
            }
        }
        let current = authorizer.context.shard.metadata?.settings(ofGroup: group) ?? []
        let overrides = current.filter { !removed.contains($0.name) } + config.settings
        if !isRestore { try cluster.validateHeartbeats(overrides: overrides) }
        try ShareSetting.authorize(config.settings, authorizer)
        return .groupConfigured(config, removed: removed)
    }

    func canonical(_ value: String, in cluster: ClusterSettings) throws(AdminError) -> String {
        let text = kind.canonical(value, of: rawValue)
        if let number = try number(text, in: cluster) { return number }
        if Bool(text) != nil { return text }
        throw AdminError(.invalidConfig, "invalid \(rawValue): expected true or false")
    }
}

extension Int32 {
    /// Shortens a group's heartbeat interval that a later change of the cluster's defaults has made too long.
    mutating func fit(inSession timeout: Int32) { if self >= timeout { self = timeout / 2 } }
}

extension Limits {
    /// Bytes in the ID of a consumer group with settings; every control snapshot contains these IDs.
    static let configuredGroupIDBytesMax = 1_024
}
