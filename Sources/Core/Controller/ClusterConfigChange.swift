internal import MartletModel

/// An atomic change of the cluster settings, Kafka's cluster-wide broker defaults (KIP-226).
///
/// The controller stores names and values as given; the proposer validates them.
public struct ClusterConfigChange: Sendable, Equatable {
    /// An internal setting: the random name of this cluster's tiered data in the object store.
    ///
    /// Its first value is never changed or removed. Cluster IDs cannot serve, as they are not unique.
    public static let remoteNamespaceSetting = "remote.storage.namespace"

    /// While this is set, a certificate's user may be a distinguished name.
    public static let principalRulesSetting = "ssl.principal.mapping.rules"

    /// Settings to store, applied after `removed`.
    public var settings: [TopicSetting]

    /// Names of the settings that return to their defaults.
    public var removed: [String]

    /// A change of the replication throttle that came in the same request.
    public var throttle: CopyThrottle?

    public init(
        settings: [TopicSetting] = [],
        removed: [String] = [],
        throttle: CopyThrottle? = nil
    ) {
        self.settings = settings
        self.removed = removed
        self.throttle = throttle
    }

    /// The settings that result from applying this change to `current`; both are sorted by name.
    public func applied(to current: [TopicSetting]) -> [TopicSetting] {
        var result = current.filter { !removed.contains($0.name) }
        let hasIdentity = result.contains { $0.name == InternalSetting.identity }
        for setting in settings where !hasIdentity || setting.name != InternalSetting.identity {
            result.put(setting, by: \.name)
        }
        for added in settings where added.name.hasPrefix(IdentifierResets.settingPrefix) {
            let merged = IdentifierResets(
                added.value,
                current.first { $0.name == added.name }?.value
            )
            result.put(TopicSetting(name: added.name, value: merged.text), by: \.name)
        }
        if let namespace = current.first(where: { $0.name == Self.remoteNamespaceSetting }) {
            result.put(namespace, by: \.name)
        }
        return result
    }
}

extension Controller {
    mutating func configureCluster(_ change: ClusterConfigChange) -> MetadataDelta {
        let settings = change.applied(to: image.clusterSettings)
        guard settings.count <= Limits.topicSettingsMax else {
            return .refused(.tooManyTopicSettings(limit: Limits.topicSettingsMax))
        }
        if let throttle = change.throttle, case .refused(let refusal) = throttleCopies(throttle) {
            return .refused(refusal)
        }
        let voterLimit = image.controlVoterLimit
        image.clusterSettings = settings
        if change.removed.contains(InternalSetting.deletionPause) { image.endTopicPauses() }
        return image.controlVoterLimit == voterLimit ? .clusterConfigured : .members
    }
}
