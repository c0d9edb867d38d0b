internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// How a stored value changes a group.
enum GroupSettingEffect: Sendable {
    case consumer(@Sendable (Int32, inout ConsumerGroupTiming) -> Void)

    case share(@Sendable (String, inout ShareGroupSettings) -> Void)

    /// Martlet always behaves as the values that pass `inherentRule` ask.
    case inherent
}

/// A setting of a GROUP config resource.
typealias GroupSetting = SettingDefinition<GroupSettingEffect>

extension GroupSetting {
    /// A number whose default and bounds are cluster settings.
    init(number name: String, _ documentation: String, _ effect: Effect) {
        guard let limit = GroupDefault.of(groupSetting: name)?.value else {
            preconditionFailure("\(name) has no cluster default")
        }
        self.init(
            name: name,
            kind: .int,
            defaultValue: "\(limit.defaultValue)",
            documentation: documentation,
            rule: Self.number(limit.range),
            effect: effect
        )
    }

    init(boolean name: String, _ defaultValue: Bool, _ documentation: String, _ effect: Effect) {
        self.init(
            name: name,
            kind: .boolean,
            defaultValue: "\(defaultValue)",
            documentation: documentation,
            rule: { Bool($0) == nil ? "expected true or false" : nil },
            effect: effect
        )
    }

    private static let assignmentInterval = GroupSetting(
        number: "consumer.assignment.interval.ms",
        "The minimum time between two computations of the assignment.",
        .consumer { $1.assignmentInterval = $0 }
    )
    static let assignorOffload = {
        var setting = GroupSetting(
            boolean: "consumer.assignor.offload.enable",
            false,
            "Only false: the coordinator computes assignments itself.",
            .inherent
        )
        setting.inherentRule = {
            $0 == "false"
                ? nil : "the coordinator computes assignments itself: remove this setting"
        }
        return setting
    }()
    private static let heartbeatInterval = GroupSetting(
        number: "consumer.heartbeat.interval.ms",
        "How often members send heartbeats.",
        .consumer { $1.heartbeatInterval = $0 }
    )
    private static let sessionTimeout = GroupSetting(
        number: "consumer.session.timeout.ms",
        "How long a member may go without a heartbeat before it is removed.",
        .consumer { $1.sessionTimeout = $0 }
    )

    /// The settings of all types of groups, sorted by name.
    static let all: [GroupSetting] =
        [assignmentInterval, assignorOffload, heartbeatInterval, sessionTimeout] + ofShareGroups

    static func named(_ name: String) -> GroupSetting? { all.first { $0.name == name } }

    /// Nil unless the setting is a number.
    var numeric: GroupDefault? { GroupDefault.of(groupSetting: name) }

    /// The name of the broker setting that gives the default.
    var brokerName: String { kind == .int || name.hasPrefix("consumer.") ? "group." + name : name }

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
                guard case .consumer(let apply) = named(setting.name)?.effect,
                    let value = Int32(setting.value)
                else { continue }
                apply(value, &timing)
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
        // A backup's values were accepted under the bounds of their time.
        let isRestore = authorizer.call.scope.identity.has(.restore)
        var config = GroupConfig(group: group, settings: [])
        var removed = alteration.replacesAll ? all.map(\.name) : []
        let current = authorizer.context.shard.metadata?.settings(ofGroup: group) ?? []
        for (name, operation) in try alteration.operations() {
            if isRestore, name == DeadLetterAuthor.settingName {
                let value = try operation.scalarValue(of: name) ?? ""
                config.settings.append(TopicSetting(name: name, value: value))
                continue
            }
            guard let setting = named(name) else {
                let known = all.map(\.name).joined(separator: ", ")
                throw AdminError(.invalidConfig, "unknown group setting '\(name)': use \(known)")
            }
            if let value = try operation.scalarValue(of: name) {
                let isKept = isRestore && setting.kind == .int && setting.rule(value) == nil
                let text = isKept ? value : try setting.canonical(value, in: cluster)
                let stored = current.first { $0.name == name }?.value
                if !isRestore { try setting.requireEffect(of: text, current: stored) }
                config.settings.append(TopicSetting(name: name, value: text))
            } else {
                removed.append(name)
            }
        }
        let overrides = current.filter { !removed.contains($0.name) } + config.settings
        if !isRestore { try cluster.validateHeartbeats(overrides: overrides) }
        if removed.contains(deadLetterTopic.name) { removed.append(DeadLetterAuthor.settingName) }
        if let author = try authorize(shareSettings: config.settings, authorizer), !isRestore {
            config.settings.append(author.setting)
        }
        return .groupConfigured(config, removed: removed)
    }

    /// Validates a value, a number against the cluster's bounds, and returns the form that is stored.
    private func canonical(
        _ value: String,
        in cluster: ClusterSettings
    ) throws(AdminError) -> String {
        let text = normalizingShareValue(kind.canonical(value, of: name))
        guard let numeric else {
            guard let reason = rule(text) else { return text }
            throw AdminError(.invalidConfig, "invalid \(name): \(reason)")
        }
        let (lowest, highest) = (cluster[numeric.lowest], cluster[numeric.highest])
        if let number = Int64(text), lowest <= number, number <= highest { return "\(number)" }
        throw AdminError(
            .invalidConfig,
            "invalid \(name): expected a number from \(lowest) to \(highest) "
                + "(\(numeric.lowest.name) and \(numeric.highest.name))"
        )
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
