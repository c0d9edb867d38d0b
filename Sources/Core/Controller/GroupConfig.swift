public import MartletModel

/// The settings that a consumer group overrides (a GROUP config resource, KIP-848).
///
/// As in Kafka, they are independent of the group: they can be set before it exists and outlive it.
public struct GroupConfig: Sendable, Equatable {
    /// `Limits.groupConfigsMax` for other modules, where the type `Controller` hides the module's name.
    public static let countMax = Limits.groupConfigsMax

    public let group: ByteSlice

    /// The overrides, sorted by name once they are in a `MetadataImage`.
    public var settings: [TopicSetting]

    public var tagged = TaggedFields()

    public init(group: ByteSlice, settings: [TopicSetting]) {
        self.group = group
        self.settings = settings
    }
}

extension Limits {
    /// Consumer groups with settings of their own; every control snapshot contains all of them.
    public static let groupConfigsMax = 10_000
}

extension MetadataImage {
    /// The overrides of a consumer group, empty if it has none.
    public func settings(ofGroup group: ByteSlice) -> [TopicSetting] {
        let index = groupConfigs.place(of: group, by: \.group)
        guard index < groupConfigs.count, groupConfigs[index].group == group else { return [] }
        return groupConfigs[index].settings
    }
}

extension Controller {
    mutating func configureGroup(_ change: GroupConfig, removing removed: [String]) -> MetadataDelta
    {
        let current = image.settings(ofGroup: change.group)
        var settings = current.filter { !removed.contains($0.name) }
        for setting in change.settings { settings.put(setting, by: \.name) }
        guard settings != current else { return .unchanged }
        guard !settings.isEmpty else {
            image.groupConfigs.removeAll { $0.group == change.group }
            return .groupConfigured
        }
        guard settings.count <= Limits.topicSettingsMax,
            !current.isEmpty || image.groupConfigs.count < Limits.groupConfigsMax
        else { return .refused(.tooManyGroupConfigs(limit: Limits.groupConfigsMax)) }
        var config =
            image.groupConfigs.first { $0.group == change.group }
            ?? GroupConfig(group: change.group.compacted, settings: [])
        config.settings = settings
        image.groupConfigs.put(config, by: \.group)
        return .groupConfigured
    }
}
