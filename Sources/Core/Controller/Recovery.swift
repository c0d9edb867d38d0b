internal import MartletModel

/// Cluster and topic settings that clients cannot see or alter, and that backups leave out.
public enum InternalSetting {
    /// See `MetadataImage.identity`.
    public static let identity = "cluster.identity"

    /// Present on a topic or the cluster while its automatic deletion is paused; the value is the reason.
    public static let deletionPause = "deletion.paused"

    /// The identity of the object store that holds the cluster's tiered data.
    public static let remoteStoreID = "remote.storage.id"

    /// On a topic: the ID of the restore job that filled it.
    public static let restoredBy = "restored.by"

    /// The value of `remoteStoreID` until the cluster has chosen a store.
    public static let noRemoteStore = "none"

    /// The hexadecimal ID of the node whose data directory has backups that no other store has.
    public static let localBackupsNode = "backup.local.node"

    /// See `StoreGuard` in the backup service.
    public static let backupStoreIDs = "backup.store.ids"

    /// See `MetadataImage.inheritsVolatileCache`.
    static let lastVolatileTenant = "cache.volatile.last.tenant"

    public static let names = [
        identity, deletionPause, remoteStoreID, ClusterConfigChange.remoteNamespaceSetting,
        localBackupsNode, backupStoreIDs, restoredBy, lastVolatileTenant,
        // The only ones that a client sets; see `RetentionHandover` in the Kafka front.
        "import.trimmed.by", AcceptedLoss.setting,
    ]

    /// Starts the names of the cluster settings that record which quotas a restore has raised.
    public static let quotaRaisePrefix = "restore.quotas."

    /// Starts the names of the cluster settings that record unfinished restores.
    public static let restoreJobPrefix = "restore.job."

    /// Starts the names of the cluster settings with the group offsets that unfinished restores have saved.
    public static let restorePositionsPrefix = "restore.positions."

    /// Starts the names of the cluster settings that keep a node's audit records while their topic is down.
    public static let parkedAuditPrefix = "audit.parked."

    /// Starts the names of the cluster settings that keep the hashes and uses of join tokens.
    public static let joinTokenPrefix = "join.token."

    public static func includes(_ name: String) -> Bool {
        names.contains(name)
            || [
                quotaRaisePrefix, restoreJobPrefix, restorePositionsPrefix, parkedAuditPrefix,
                joinTokenPrefix, IdentifierResets.settingPrefix,
            ].contains(
                where: name.hasPrefix
            )
    }
}

extension MetadataImage {
    /// The random name of this cluster's history, which a rebuilt or forced cluster does not share
    /// (docs/design/membership.md).
    ///
    /// It is nil until the control leader has assigned it.
    public var identity: String? { clusterSetting(InternalSetting.identity) }

    /// Names a keyspace among those of all clusters, which never reuse a group.
    public func identity(of keyspace: KeyspaceRecord) -> String? {
        identity.map { "\($0)/\(keyspace.group.number)" }
    }

    /// Whether the cluster may have uploaded tiered records.
    public var hasTieredStore: Bool {
        clusterSetting(ClusterConfigChange.remoteNamespaceSetting) != nil
            && clusterSetting(InternalSetting.remoteStoreID) != InternalSetting.noRemoteStore
    }

    /// Why automatic deletion is paused in the whole cluster; nil if it is not.
    public var deletionPause: String? { clusterSetting(InternalSetting.deletionPause) }

    /// Why automatic deletion is paused for a topic, by its own pause, the cluster's or the trash.
    public func deletionPause(of topic: TopicRecord) -> String? {
        topic.setting(InternalSetting.deletionPause) ?? deletionPause
            ?? (topic.isDeleted ? "in the trash" : nil)
    }

    /// The topics that have a pause of their own.
    public var pausedTopics: [TopicRecord] {
        topics.filter { $0.setting(InternalSetting.deletionPause) != nil }
    }

    /// Whether the cluster or any topic is paused.
    public var hasDeletionPause: Bool { deletionPause != nil || !pausedTopics.isEmpty }

    mutating func endTopicPauses() {
        for var topic in pausedTopics {
            topic.settings.removeAll { $0.name == InternalSetting.deletionPause }
            put(topic)
        }
    }

    public func clusterSetting(_ name: String) -> String? {
        clusterSettings.first { $0.name == name }?.value
    }
}

extension ClusterRecord {
    /// Gives the cluster an identity, unless it has one.
    public static func identityAssigned(_ identity: String) -> ClusterRecord {
        let setting = TopicSetting(name: InternalSetting.identity, value: identity)
        return .clusterConfigured(ClusterConfigChange(settings: [setting]))
    }

    /// Ends the cluster's history; the control leader then assigns another identity.
    public static var identityRetired: ClusterRecord {
        .clusterConfigured(ClusterConfigChange(removed: [InternalSetting.identity]))
    }

    /// Pauses a topic or the cluster.
    public static func deletionPaused(_ reason: String, topic: String?) -> ClusterRecord {
        let settings = [TopicSetting(name: InternalSetting.deletionPause, value: reason)]
        guard let topic else { return .clusterConfigured(ClusterConfigChange(settings: settings)) }
        return .topicConfigured(topic: topic, settings: settings, removed: [])
    }

    /// Ends a topic's own pause, or every pause.
    public static func deletionResumed(topic: String?) -> ClusterRecord {
        let names = [InternalSetting.deletionPause]
        guard let topic else { return .clusterConfigured(ClusterConfigChange(removed: names)) }
        return .topicConfigured(topic: topic, settings: [], removed: names)
    }
}
