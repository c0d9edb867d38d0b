internal import MartletBytes
internal import MartletController
internal import MartletCoordinators
internal import MartletKafkaWire

/// A setting of a GROUP config resource.
protocol GroupSettingDefinition: Sendable {
    var rawValue: String { get }

    /// The name of the broker setting that gives the default.
    var brokerName: String { get }
    var kind: TopicSettingDefinition.Kind { get }
    var defaultValue: String { get }
    var documentation: String { get }

    /// Validates a value and returns the form in which it is stored.
    func canonical(_ value: String) throws(AdminError) -> String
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

    var kind: TopicSettingDefinition.Kind { range == nil ? .boolean : .int }

    /// Kafka's default bounds in milliseconds, or nil for a Boolean.
    ///
    /// They keep every heartbeat interval below every session timeout, so each can be validated alone.
    var range: ClosedRange<Int32>? {
        switch self {
        case .assignmentInterval: 0...15_000
        case .assignorOffload: nil
        case .heartbeatInterval: 5_000...15_000
        case .sessionTimeout: 45_000...60_000
        }
    }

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
        defaults: GroupSettings
    ) -> GroupSettings {
        var settings = defaults
        for config in configs {
            var timing = settings.defaultTiming
            for setting in config.settings {
                guard let field = GroupSetting(rawValue: setting.name)?.field,
                    let value = Int32(setting.value)
                else { continue }
                timing[keyPath: field] = value
            }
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
        var config = GroupConfig(group: group, settings: [])
        var removed = alteration.replacesAll ? definitions.map(\.rawValue) : []
        for (name, operation) in try alteration.operations() {
            guard let setting = definitions.first(where: { $0.rawValue == name }) else {
                let known = definitions.map(\.rawValue).joined(separator: ", ")
                throw AdminError(.invalidConfig, "unknown group setting '\(name)': use \(known)")
            }
            if let value = try operation.scalarValue(of: name) {
                config.settings.append(
                    TopicSetting(name: name, value: try setting.canonical(value))
                )
            } else {
                removed.append(name)
            }
        }
        try ShareSetting.authorize(config.settings, authorizer)
        return .groupConfigured(config, removed: removed)
    }

    func canonical(_ value: String) throws(AdminError) -> String {
        let text = value.split(whereSeparator: \.isWhitespace).joined(separator: " ").lowercased()
        guard let range else {
            if Bool(text) != nil { return text }
            throw AdminError(.invalidConfig, "invalid \(rawValue): expected true or false")
        }
        if let number = Int32(text), range.contains(number) { return "\(number)" }
        throw AdminError(
            .invalidConfig,
            "invalid \(rawValue): expected a number from \(range.lowerBound) to \(range.upperBound)"
        )
    }
}

extension Limits {
    /// Bytes in the ID of a consumer group with settings; every control snapshot contains these IDs.
    static let configuredGroupIDBytesMax = 1_024
}
