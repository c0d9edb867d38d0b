public import MartletController
internal import MartletKafkaWire
public import MartletModel

/// Reads the record of one of the caller's topics.
public struct DescribeTopic: TopicOperation {
    private let name: ByteSlice

    public init(_ name: ByteSlice) { self.name = name }

    public var action: String { "Metadata" }

    public func plan(in context: OperationContext) throws -> Plan<TopicRecord> {
        Plan(try context.topic(name, for: .describe))
    }
}

/// Deletes one of the caller's topics with its records, into the trash if that is on.
public struct DeleteTopic: TopicOperation {
    private let name: ByteSlice

    public init(_ name: ByteSlice) { self.name = name }

    public var action: String { "DeleteTopics" }

    public func plan(in context: OperationContext) throws -> Plan<Void> {
        let topic = try context.topic(name, for: .delete)
        // A restore removes the topics that it has staged.
        guard
            context.clusterSettings.allowsTopicDeletion || context.authority.identity.has(.restore)
        else {
            throw AdminError(
                .topicDeletionDisabled,
                "topic deletion is disabled: set the cluster setting delete.topic.enable=true"
            )
        }
        let isStaged =
            context.authority.identity.has(.restore)
            && topic.setting(TopicSettingDefinition.importSource.name)?.hasPrefix("backup:") == true
        let record = isStaged ? nil : context.trashRecord(.topic, topic.name)
        return Plan(record ?? .topicDropped(topic.name), "topic \(topic.name)") { _, _ in }
    }
}

/// Increases a topic's partition count.
public struct GrowTopic: TopicOperation {
    private let name: ByteSlice
    private let count: Int
    private let placement: [[NodeID]]
    private let isDryRun: Bool

    /// `placement` has the replicas of each new partition, or is empty to leave them to the cluster.
    public init(_ name: ByteSlice, to count: Int, placement: [[NodeID]] = [], isDryRun: Bool) {
        self.name = name
        self.count = count
        self.placement = placement
        self.isDryRun = isDryRun
    }

    public var action: String { "CreatePartitions" }

    public func plan(in context: OperationContext) throws -> Plan<Void> {
        let topic = try context.topic(name, for: .alter)
        try context.requireListeners(forReplicas: topic.partitions.first?.replicas.count ?? 1)
        if let error = context.partitions.take(count) { throw error }
        let record = ClusterRecord.partitionsAdded(
            topic: topic.name,
            count: max(0, count),
            placement: placement
        )
        if isDryRun { try context.preview(record) }
        return Plan(committing: record).dryRun(isDryRun)
    }
}

/// Changes a topic's settings.
public struct ConfigureTopic: TopicOperation {
    private let name: ByteSlice
    private let edits: [(name: String, operation: SettingEdit)]
    private let replacesAll: Bool
    private let isDryRun: Bool

    /// If `replacesAll`, the settings that are not named return to their defaults.
    public init(
        _ name: ByteSlice,
        _ edits: [(name: String, operation: SettingEdit)],
        replacesAll: Bool = false,
        isDryRun: Bool = false
    ) {
        self.name = name
        self.edits = edits
        self.replacesAll = replacesAll
        self.isDryRun = isDryRun
    }

    public var action: String { "IncrementalAlterConfigs" }

    public func plan(in context: OperationContext) throws -> Plan<Void> {
        let topic = try context.topic(name, for: .alterConfigs)
        let validator = TopicSettingValidator(context: context)
        var settings: [TopicSetting] = []
        var removed = replacesAll ? topic.settings.replaceableNames : []
        for (name, edit) in edits {
            let value = try Self.value(of: name, in: topic, after: edit, context.clusterSettings)
            let setting = try validator.validate(name, value).get()
            if value == nil { removed.append(name) } else { settings.append(setting) }
        }
        try validator.requireEffect(of: settings, was: topic)
        if SystemTopic.isReserved(topic.name) {
            try SystemTopic.validate(settings, removing: removed)
        }
        let kept = topic.settings.filter { !removed.contains($0.name) }
        if let error = validator.conflict(in: settings, keeping: kept) { throw error }
        let result = kept.filter { old in !settings.contains { $0.name == old.name } } + settings
        if let error = validator.remoteStorageConflict(in: result, of: topic.name, was: topic) {
            throw error
        }
        let record = ClusterRecord.topicConfigured(
            topic: topic.name,
            settings: settings,
            removed: removed
        )
        if (settings.map(\.name) + removed).contains(where: TopicSettingDefinition.isOfPlacement) {
            guard context.image.isPlacementEnabled else {
                throw AdminError(.placement(.notEnabled))
            }
            // The preview also makes a dry run report a constraint that cannot be met.
            try context.preview(record)
        }
        return Plan(committing: record).dryRun(isDryRun)
    }

    /// The new value of a setting, or nil to restore its default.
    private static func value(
        of name: String,
        in topic: TopicRecord,
        after edit: SettingEdit,
        _ defaults: ClusterSettings
    ) throws -> String? {
        guard let definition = TopicSettingDefinition.named(name) else {
            return try edit.scalarValue(of: name)
        }
        let current = defaults.describe(definition, override: topic.setting(name)).value
        return try edit.result(for: name, definition.kind, current: current ?? "")
    }
}
