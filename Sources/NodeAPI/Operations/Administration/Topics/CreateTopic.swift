public import MartletController
internal import MartletEnvironment
internal import MartletKafkaWire
public import MartletModel
internal import MartletNodeRuntime

/// Creates a topic in the caller's tenant; what is nil or empty is left to the cluster.
public struct CreateTopic: TopicOperation {
    public var partitions: Int?
    public var replicas: Int?

    /// The replicas of each partition, in place of the two counts.
    public var placement: [[NodeID]] = []
    public var settings: [(name: String, value: String?)] = []
    public var isDryRun = false
    private let name: ByteSlice

    public init(_ name: ByteSlice) { self.name = name }

    public var action: String { "CreateTopics" }

    public func plan(in context: OperationContext) throws -> Plan<TopicCreation> {
        guard context.authority.permissions?.grants(.create, .topic(name)) == true else {
            throw OperationError(denying: .create, .topic(name))
        }
        if SystemTopic.isReserved(bytes: name) { try context.require(.create, .topic(name)) }
        let tenant = try context.ownTenant()
        let validator = TopicSettingValidator(
            context: context,
            isRestore: context.authority.identity.has(.restore)
        )
        let valid = try validSettings(validator)
        if let error = context.topics?.rejection(ofName: name, in: tenant) { throw error }
        let creation = creation(in: tenant, valid, context)
        try context.requireListeners(forReplicas: creation.replicationFactor)
        if let error = validator.conflict(in: valid) { throw error }
        if let error = validator.remoteStorageConflict(in: valid, of: creation.name) { throw error }
        if let error = context.partitions.take(creation.partitionCount) { throw error }
        if isDryRun { try context.preview(.topicCreated(creation)) }
        return Plan(.topicCreated(creation), "topic \(creation.name)") { _, _ in creation }.dryRun(
            isDryRun
        )
    }

    private func validSettings(_ validator: TopicSettingValidator) throws -> [TopicSetting] {
        guard settings.count <= Controller.topicSettingsMax else {
            throw AdminError(.tooManyTopicSettings(limit: Controller.topicSettingsMax))
        }
        let valid = try settings.map { name, value in
            guard value != nil else {
                throw AdminError(.invalidConfig, "the value of '\(name)' must not be null")
            }
            return try validator.validate(name, value).get()
        }
        try validator.requireEffect(of: valid)
        for setting in valid where TopicSettingDefinition.isOfPlacement(setting.name) {
            guard validator.image.isPlacementEnabled else {
                throw AdminError(.placement(.notEnabled))
            }
            if setting.name == PlacementPolicy.replicasSetting,
                setting.value != PlacementPolicy.automaticReplicas
            {
                throw AdminError(
                    .invalidConfig,
                    "give a new topic's replication factor in its own field, not as \(setting.name)"
                )
            }
        }
        return valid
    }

    private func creation(
        in tenant: TenantRecord,
        _ given: [TopicSetting],
        _ context: OperationContext
    ) -> TopicCreation {
        let (image, defaults, random) = (
            context.image, context.clusterSettings, context.node.random
        )
        let factor = placement.first?.count ?? replicas
        var settings = given
        // Without a chosen factor, a topic gains replicas as the cluster grows to three nodes.
        if factor == nil, defaults.storedValue(of: .replicationFactor) == nil,
            image.isPlacementEnabled
        {
            settings.append(
                TopicSetting(
                    name: PlacementPolicy.replicasSetting,
                    value: PlacementPolicy.automaticReplicas
                )
            )
        }
        return TopicCreation(
            name: tenant.qualify(name.text),
            id: TopicID(high: random.next(), low: random.next()),
            partitionCount: placement.isEmpty
                ? max(0, partitions ?? defaults.partitionCount) : placement.count,
            replicationFactor: max(
                0,
                factor ?? defaults.replicationFactor(voters: image.stayingVoters.count)
            ),
            placement: placement,
            settings: settings
        )
    }
}
