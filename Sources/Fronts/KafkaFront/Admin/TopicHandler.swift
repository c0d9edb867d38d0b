internal import MartletBytes
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel

/// Serves CreateTopics, DeleteTopics and CreatePartitions on the home shard.
struct TopicHandler: RequestHandler {
    unowned let context: HandlerContext

    private var validator: TopicSettingValidator { TopicSettingValidator(context: context) }

    /// Waits for current metadata even without a control leader: a proposal made from stale cluster
    /// settings could be committed later.
    func createTopics(_ request: CreateTopicsRequest, _ call: Call) {
        context.syncMetadata {
            createTopics(request, context.reauthorized(call), isMetadataCurrent: $0)
        }
    }

    private func createTopics(_ request: CreateTopicsRequest, _ call: Call, isMetadataCurrent: Bool)
    {
        var changes = request.topics.map { creation(of: $0, call) }
        // A repeated name is ambiguous, so all its occurrences fail.
        let repeated = request.topics.map(\.name).repeated
        for (slot, topic) in request.topics.enumerated() where repeated.contains(topic.name) {
            changes[slot] = .failure(.duplicate(topic.name.text))
        }
        var allowance = PartitionAllowance()
        let records = changes.map { part in
            part.flatMap { creation -> MetadataProposer.Change in
                if let error = allowance.take(creation.partitionCount) { return .failure(error) }
                guard request.validateOnly else {
                    return isMetadataCurrent
                        ? .success(.topicCreated(creation))
                        : .failure(AdminError(proposal: .noLeader))
                }
                return dryRun(.topicCreated(creation)).map { .failure($0) } ?? .success(nil)
            }
        }
        let creations = changes.map { try? $0.get() }
        MetadataProposer(context: context, call: call).propose(records) { errors in
            replyCreated(request, creations, errors, call)
        }
    }

    /// The error that the controller would report, according to this node's metadata.
    private func dryRun(_ record: ClusterRecord) -> AdminError? {
        shard.metadata?.preview(record).adminError
    }

    private func creation(
        of topic: CreateTopicsRequest.Topic,
        _ call: Call
    ) -> Result<TopicCreation, AdminError> {
        if let error = denial(ofCreating: topic.name, call) { return .failure(error) }
        let placement: [[NodeID]]
        switch self.placement(of: topic) {
        case .success(let found): placement = found
        case .failure(let error): return .failure(error)
        }
        var settings: [TopicSetting] = []
        for config in topic.configs {
            guard config.value != nil else {
                return .failure(
                    AdminError(.invalidConfig, "the value of '\(config.name)' must not be null")
                )
            }
            switch validator.validate(config.name, config.value) {
            case .success(let setting): settings.append(setting)
            case .failure(let error): return .failure(error)
            }
        }
        if let error = placementError(in: settings) { return .failure(error) }
        let creation = creation(
            call.scope.storedName(ofTopic: topic.name),
            partitions: placement.isEmpty ? Int(topic.numPartitions) : placement.count,
            replicas: placement.first?.count ?? Int(topic.replicationFactor),
            at: placement,
            settings
        )
        let checks = TopicSettingValidator(
            context: context,
            isRestore: call.scope.identity.isBackup
        )
        let error =
            rejection(ofName: topic.name, call) ?? missingListener
            ?? checks.conflict(in: settings, replicas: creation.replicationFactor)
            ?? checks.remoteStorageConflict(in: settings, of: creation.name)
        return error.map { .failure($0) } ?? .success(creation)
    }

    private func placementError(in settings: [TopicSetting]) -> AdminError? {
        guard settings.contains(where: { TopicSettingDefinition.isOfPlacement($0.name) }) else {
            return nil
        }
        guard shard.metadata?.isPlacementEnabled == true else {
            return AdminError(.placement(.notEnabled))
        }
        let name = PlacementPolicy.replicasSetting
        guard
            settings.contains(where: {
                $0.name == name && $0.value != PlacementPolicy.automaticReplicas
            })
        else { return nil }
        return AdminError(
            .invalidConfig,
            "give a new topic's replication factor in its own field, not as \(name)"
        )
    }

    /// Rejects new partitions while a voter has no Kafka listener, as clients could not reach those it leads.
    ///
    /// Placing them on the other nodes instead would silently lower the default replication factor.
    private var missingListener: AdminError? {
        guard let image = shard.metadata else { return nil }
        let names = image.stayingVoters.compactMap(image.node).filter(\.kafkaAddress.isEmpty).map(
            \.name
        )
        guard !names.isEmpty else { return nil }
        return AdminError(
            .invalidReplicaAssignment,
            "no Kafka listener on \(names.joined(separator: ", ")): start every node with --kafka"
        )
    }

    private func denial(ofCreating name: ByteSlice, _ call: Call) -> AdminError? {
        authorizer(call).authorizeCreation(ofTopic: name) ? nil : .denied(.create, .topic(name))
    }

    /// Why a name cannot be given to a new topic, or nil if it can.
    func rejection(ofName name: ByteSlice, _ call: Call) -> AdminError? {
        guard TopicName.isSound(name.text) else {
            return AdminError(.topicNameMalformed(name.text))
        }
        return InternalTopics.rejection(of: name) ?? collision(of: name, call)
    }

    /// Kafka treats periods and underscores as equal, so two such topics could not both be copied to it.
    ///
    /// Two that are created at the same time may both pass, which does no harm here.
    private func collision(of name: ByteSlice, _ call: Call) -> AdminError? {
        allTopics.collision(with: call.scope.storedName(ofTopic: name)).map(TenantName.localName)
            .map {
                AdminError(
                    .invalidTopicException,
                    "'\(name)' collides with topic '\($0)': '.' and '_' count as the same"
                )
            }
    }

    /// The replicas of each partition; empty if the client leaves the placement to the cluster.
    private func placement(
        of topic: CreateTopicsRequest.Topic
    ) -> Result<[[NodeID]], AdminError> {
        guard !topic.assignments.isEmpty else { return .success([]) }
        guard topic.numPartitions == -1, topic.replicationFactor == -1 else {
            return .failure(
                AdminError(
                    .invalidRequest,
                    "with a replica assignment, the partition count and replication factor must be -1"
                )
            )
        }
        let assignments = topic.assignments.sorted { $0.partitionIndex < $1.partitionIndex }
        guard assignments.map(\.partitionIndex) == assignments.indices.map(Int32.init) else {
            return .failure(
                AdminError(
                    .invalidReplicaAssignment,
                    "assigned partitions must be numbered consecutively from 0"
                )
            )
        }
        return placement(assignments.map(\.brokerIDs))
    }

    /// All partitions of a request must have the same number of replicas.
    private func placement(_ brokerIDs: [[Int32]]) -> Result<[[NodeID]], AdminError> {
        let placement = brokerIDs.compactMap { $0.isEmpty ? nil : brokers.nodes(of: $0) }
        guard placement.count == brokerIDs.count else {
            return .failure(AdminError(.placementUnsound))
        }
        guard Set(placement.map(\.count)).count <= 1 else {
            return .failure(
                AdminError(
                    .invalidReplicaAssignment,
                    "all partitions must have the same number of replicas"
                )
            )
        }
        return .success(placement)
    }

    /// A count of -1 selects the cluster's default.
    private func creation(
        _ name: ByteSlice,
        partitions: Int = -1,
        replicas: Int = -1,
        at placement: [[NodeID]] = [],
        _ settings: [TopicSetting] = []
    ) -> TopicCreation {
        var settings = settings
        // Without a chosen factor, a topic gains replicas as the cluster grows to three nodes.
        if replicas == -1, clusterSettings.storedValue(of: .replicationFactor) == nil,
            shard.metadata?.isPlacementEnabled == true
        {
            settings.append(
                TopicSetting(
                    name: PlacementPolicy.replicasSetting,
                    value: PlacementPolicy.automaticReplicas
                )
            )
        }
        return TopicCreation(
            name: name.text,
            id: TopicID(high: random.next(), low: random.next()),
            partitionCount: partitions == -1 ? clusterSettings.partitionCount : max(0, partitions),
            replicationFactor: replicas == -1
                ? clusterSettings.replicationFactor(voters: voterCount) : max(0, replicas),
            placement: placement,
            settings: settings
        )
    }

    private func replyCreated(
        _ request: CreateTopicsRequest,
        _ creations: [TopicCreation?],
        _ errors: [AdminError?],
        _ call: Call
    ) {
        var response = CreateTopicsResponse()
        for (topic, (creation, error)) in zip(request.topics, zip(creations, errors)) {
            var answer = CreateTopicsResponse.Topic(name: topic.name, errorMessage: nil)
            if let error {
                answer.errorCode = error.code
                answer.errorMessage = error.message
                answer.configs = nil
            } else if let creation {
                answer.topicID = KafkaUUID(creation.id)
                answer.numPartitions = Int32(clamping: creation.partitionCount)
                answer.replicationFactor = Int16(clamping: creation.replicationFactor)
                answer.configs = TopicSettingDefinition.all.map { definition in
                    let own = creation.settings.last {
                        $0.name == definition.name && $0.name != PlacementPolicy.replicasSetting
                    }
                    let entry = clusterSettings.describe(definition, override: own?.value)
                    return CreateTopicsResponse.Config(
                        name: entry.name,
                        value: entry.value,
                        configSource: entry.source.rawValue
                    )
                }
            }
            response.topics.append(answer)
        }
        reply(response, to: call)
    }

    /// Creates topics with the default settings, for a Metadata request, and reports their errors.
    func createTopics(
        named names: [ByteSlice],
        _ call: Call,
        completion: @escaping ([AdminError?]) -> Void
    ) {
        let changes = names.map { name -> MetadataProposer.Change in
            let error =
                denial(ofCreating: name, call) ?? rejection(ofName: name, call) ?? missingListener
            if let error { return .failure(error) }
            return .success(.topicCreated(creation(call.scope.storedName(ofTopic: name))))
        }
        MetadataProposer(context: context, call: call).propose(changes, completion: completion)
    }

    func deleteTopics(_ request: DeleteTopicsRequest, _ call: Call) {
        let wanted =
            call.version >= 6
            ? request.topics : request.topicNames.map { DeleteTopicsRequest.Topic(name: $0) }
        let lookups = wanted.map {
            authorizer(call).topic(
                $0.name ?? .empty,
                $0.topicID,
                byID: $0.name == nil,
                for: .delete
            )
        }
        let found = lookups.map(\.entry)
        let repeated = found.compactMap { $0?.name }.repeated
        let changes = zip(wanted, lookups).map { topic, lookup -> MetadataProposer.Change in
            guard (topic.name == nil) != (topic.topicID == .zero) else {
                return .failure(
                    AdminError(.invalidRequest, "specify either the topic's name or its ID")
                )
            }
            guard !lookup.isDenied else {
                return .failure(.denied(.delete, .topic(topic.name ?? "with this ID")))
            }
            guard let entry = lookup.entry else {
                return .failure(
                    topic.name == nil
                        ? AdminError(.unknownTopicID, "no topic has this ID")
                        : AdminError(.topicNotFound(topic.name?.text ?? ""))
                )
            }
            if repeated.contains(entry.name) { return .failure(.duplicate(entry.name.text)) }
            return .success(.topicDropped(entry.topic.name))
        }
        MetadataProposer(context: context, call: call).propose(changes) { errors in
            var response = DeleteTopicsResponse()
            for (slot, error) in errors.enumerated() {
                response.topics.append(
                    DeleteTopicsResponse.Topic(
                        name: wanted[slot].name ?? found[slot]?.name,
                        topicID: found[slot].map { KafkaUUID($0.topic.id) }
                            ?? wanted[slot].topicID,
                        errorCode: error?.code ?? .none,
                        errorMessage: error?.message
                    )
                )
            }
            reply(response, to: call)
        }
    }

    func createPartitions(_ request: CreatePartitionsRequest, _ call: Call) {
        let repeated = request.topics.map(\.name).repeated
        var allowance = PartitionAllowance()
        let changes = request.topics.map { topic -> MetadataProposer.Change in
            if repeated.contains(topic.name) { return .failure(.duplicate(topic.name.text)) }
            let lookup = authorizer(call).topic(topic.name, for: .alter)
            if lookup.isDenied { return .failure(.denied(.alter, .topic(topic.name))) }
            if let missingListener { return .failure(missingListener) }
            guard let entry = lookup.entry else {
                return .failure(AdminError(.topicNotFound(topic.name.text)))
            }
            if let error = allowance.take(Int(topic.count)) { return .failure(error) }
            let record: ClusterRecord
            switch placement((topic.assignments ?? []).map(\.brokerIDs)) {
            case .success(let placement):
                record = .partitionsAdded(
                    topic: entry.topic.name,
                    count: max(0, Int(topic.count)),
                    placement: placement
                )
            case .failure(let error): return .failure(error)
            }
            guard request.validateOnly else { return .success(record) }
            return dryRun(record).map { .failure($0) } ?? .success(nil)
        }
        MetadataProposer(context: context, call: call).propose(changes) { errors in
            let topics = zip(request.topics, errors).map { topic, error in
                CreatePartitionsResponse.Topic(
                    name: topic.name,
                    errorCode: error?.code ?? .none,
                    errorMessage: error?.message
                )
            }
            reply(CreatePartitionsResponse(topics: topics), to: call)
        }
    }
}
