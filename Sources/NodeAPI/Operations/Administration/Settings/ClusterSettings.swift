public import MartletController
internal import MartletKafkaWire

/// The cluster settings in effect: the stored values on top of the built-in defaults.
public struct ClusterSettings {
    /// The values that were set, sorted by name.
    public let stored: [TopicSetting]

    /// The topic settings whose default was changed, with topic names and units.
    private let topicOverrides: [TopicSetting]

    /// The settings of a topic that overrides nothing.
    public let topicDefaults: TopicSettings

    public init(_ stored: [TopicSetting] = []) {
        var overrides: [TopicSetting] = []
        for setting in ClusterSetting.all {
            guard let name = setting.effect?.name, !overrides.contains(where: { $0.name == name }),
                let value = stored.first(where: { $0.name == setting.name })?.value
            else { continue }
            overrides.append(TopicSetting(name: name, value: setting.topicValue(value)))
        }
        self.stored = stored
        topicOverrides = overrides
        topicDefaults = TopicSettings(overrides, defaults: TopicSettings())
    }

    public var partitionCount: Int {
        storedValue(of: .partitionCount).flatMap { Int($0) } ?? AdminLimits.partitionsByDefault
    }

    public var createsTopicsAutomatically: Bool { storedValue(of: .autoCreation) != "false" }

    /// Only the built-in default adapts to a small cluster; a stored factor is never lowered.
    public func replicationFactor(voters: Int) -> Int {
        storedValue(of: .replicationFactor).flatMap { Int($0) }
            ?? min(AdminLimits.replicasByDefault, voters)
    }

    public func storedValue(of setting: ClusterSetting) -> String? {
        stored.first { $0.name == setting.name }?.value
    }

    /// Describes a topic setting, given the topic's own value if it has one.
    public func describe(_ definition: TopicSettingDefinition, override: String?) -> ConfigEntry {
        let settings = ClusterSetting.defaults(of: definition.name)
        var synonyms = storedSynonyms(settings)
        if let override {
            synonyms.insert(.init(name: definition.name, value: override, source: .topic), at: 0)
        }
        let defaultName = settings.first?.name ?? definition.name
        synonyms.append(
            .init(name: defaultName, value: definition.defaultValue, source: .byDefault)
        )
        return definition.entry(
            value: override ?? topicOverride(definition.name) ?? definition.defaultValue,
            synonyms: synonyms
        )
    }

    /// Describes a cluster setting; `voters` determines the default replication factor.
    ///
    /// A duration in milliseconds shows the effective value, even if that was set in another unit. One in
    /// minutes or hours has no value if only another unit was set.
    public func describe(_ setting: ClusterSetting, voters: Int) -> ConfigEntry {
        var defaultValue = setting.defaultValue
        var value = storedValue(of: setting)
        var synonyms = storedSynonyms([setting])
        if setting.name == ClusterSetting.replicationFactor.name {
            defaultValue = "\(min(AdminLimits.replicasByDefault, voters))"
        } else if let name = setting.effect?.name, let effective = topicOverride(name) {
            if setting.effect?.millisecondsPerUnit == nil {
                value = effective
                synonyms = storedSynonyms(ClusterSetting.defaults(of: name))
            } else {
                defaultValue = nil
            }
        }
        if let defaultValue {
            synonyms.append(.init(name: setting.name, value: defaultValue, source: .byDefault))
        }
        return setting.entry(value: value ?? defaultValue, synonyms: synonyms)
    }

    /// Adds one operation of an alteration to `change`; throws INVALID_CONFIG for an invalid result.
    public func add(
        _ operation: SettingEdit,
        on setting: ClusterSetting,
        to change: inout ClusterConfigChange
    ) throws(AdminError) {
        let current = storedValue(of: setting) ?? setting.defaultValue ?? ""
        if let value = try operation.result(for: setting.name, setting.kind, current: current) {
            change.settings.append(try setting.validated(value))
        } else {
            change.removed.append(setting.name)
        }
    }

    /// Throws INVALID_CONFIG if a new value would be ignored.
    ///
    /// A duration in a finer unit takes precedence, so the change must set or remove a stored one too.
    public func requireEffect(of change: ClusterConfigChange) throws(AdminError) {
        let named = change.settings.map(\.name) + change.removed
        for new in change.settings {
            guard let setting = ClusterSetting.named(new.name),
                new.value != storedValue(of: setting)
            else { continue }
            try setting.requireEffect(of: new.value, current: nil)
            let synonyms = setting.effect.map { ClusterSetting.defaults(of: $0.name) } ?? []
            for finer in synonyms.prefix(while: { $0.name != new.name })
            where storedValue(of: finer) != nil && !named.contains(finer.name) {
                let reason = "\(finer.name) is set and takes precedence: change or unset that"
                throw AdminError.invalid(new.name, new.value, reason)
            }
        }
    }

    /// Checks the rules that depend on the cluster or on several settings.
    public func validate(_ change: ClusterConfigChange, voters: Int) throws(AdminError) {
        let result = ClusterSettings(change.applied(to: stored))
        let name = ClusterSetting.replicationFactor.name
        let factor = result.replicationFactor(voters: voters)
        if factor > voters, change.settings.contains(where: { $0.name == name }) {
            let reason = "expected at most \(voters), the number of voting members"
            throw AdminError.invalid(name, "\(factor)", reason)
        }
        try result.validateBrokerLimits()
        let rules = result.topicDefaults
        if let conflict = rules.compactionLagConflict(prefix: "log.cleaner.") { throw conflict }
    }

    private func topicOverride(_ name: String) -> String? {
        topicOverrides.first { $0.name == name }?.value
    }

    private func storedSynonyms(_ settings: [ClusterSetting]) -> [ConfigEntry.Synonym] {
        settings.compactMap { setting in
            storedValue(of: setting).map {
                ConfigEntry.Synonym(name: setting.name, value: $0, source: .cluster)
            }
        }
    }
}
