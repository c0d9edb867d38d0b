internal import Bytes
internal import Controller
internal import Environment
internal import Groups
internal import KafkaWire
internal import Model

/// Changes of the metadata that one call asked for, until each has its outcome.
struct PendingTopics {
    var refusals: [TopicRefusal?]
    var openCount: Int

    /// Makes the answer of what became of each.
    let finish: (KafkaFront, [TopicRefusal?]) -> Void
}

// Topics created, grown, deleted and configured: records of the control group's log.
extension KafkaFront {
    /// Proposes what each part asks for, if anything; `finish` then hears what became of each.
    func propose(
        _ parts: [Result<ClusterRecord?, TopicRefusal>],
        _ call: Call,
        finish: @escaping (KafkaFront, [TopicRefusal?]) -> Void
    ) {
        var pending = PendingTopics(refusals: [], openCount: 0, finish: finish)
        for (place, part) in parts.enumerated() {
            switch part {
            case .success(nil): pending.refusals.append(nil)
            case .success(let record?):
                pending.openCount += 1
                pending.refusals.append(nil)
                shard.propose(record, for: PartKey(call.key, part: place).waiter)
            case .failure(let refusal): pending.refusals.append(refusal)
            }
        }
        guard pending.openCount > 0 else { return finish(self, pending.refusals) }
        // Whoever has topics will have consumers; their groups are there when they come.
        if shard.metadata?.coordinators.isEmpty ?? false { shard.propose(.coordinatorsFounded) }
        calls[call.key] = .topics(call, pending)
        wantTurn(call)
    }

    func completeTopics(_ part: PartKey, _ result: CompletionResult) {
        guard case .topics(let call, var pending)? = calls.removeValue(forKey: part.call),
            part.part < pending.refusals.count
        else { return }
        switch result {
        case .metadataChanged(let delta): pending.refusals[part.part] = delta.topicRefusal
        case .refused(let refusal): pending.refusals[part.part] = TopicRefusal(proposal: refusal)
        default: break
        }
        pending.openCount -= 1
        guard pending.openCount == 0 else { return calls[part.call] = .topics(call, pending) }
        pending.finish(self, pending.refusals)
    }

    /// Waits for current metadata even without a control leader: a proposal made from stale cluster
    /// settings could be committed later.
    func createTopics(_ request: CreateTopicsRequest, _ call: Call) {
        catchUpWithControl { front, isCurrent in
            front.createTopics(request, call, isMetadataCurrent: isCurrent)
            front.requestTurn()
        }
    }

    private func createTopics(_ request: CreateTopicsRequest, _ call: Call, isMetadataCurrent: Bool)
    {
        var parts = request.topics.map { creation(of: $0) }
        // Two of one name in one request: neither can be the one that was meant.
        let repeated = request.topics.map(\.name).repeated
        for (place, topic) in request.topics.enumerated() where repeated.contains(topic.name) {
            parts[place] = .failure(.duplicate(topic.name.text))
        }
        let records = parts.map { part in
            part.flatMap { creation -> Result<ClusterRecord?, TopicRefusal> in
                guard request.validateOnly else {
                    return isMetadataCurrent
                        ? .success(.topicCreated(creation))
                        : .failure(TopicRefusal(proposal: .noLeader))
                }
                return objection(to: creation).map { .failure($0) } ?? .success(nil)
            }
        }
        let creations = parts.map { try? $0.get() }
        propose(records, call) { front, refusals in
            front.replyCreated(request, creations, refusals, call)
        }
    }

    /// What the controller would say, as far as this node's metadata tells.
    private func objection(to creation: TopicCreation) -> TopicRefusal? {
        var controller = Controller(image: shard.metadata ?? MetadataImage())
        return controller.apply(.topicCreated(creation)).topicRefusal
    }

    private func creation(
        of topic: CreateTopicsRequest.Topic
    ) -> Result<TopicCreation, TopicRefusal> {
        let placement: [[NodeID]]
        switch self.placement(of: topic) {
        case .success(let found): placement = found
        case .failure(let refusal): return .failure(refusal)
        }
        var settings: [TopicSetting] = []
        for config in topic.configs {
            guard config.value != nil else {
                return .failure(
                    TopicRefusal(.invalidConfig, "the value of '\(config.name)' must not be null")
                )
            }
            switch sound(config.name, config.value) {
            case .success(let setting): settings.append(setting)
            case .failure(let refusal): return .failure(refusal)
            }
        }
        let creation = creation(
            topic.name,
            partitions: placement.isEmpty ? Int(topic.numPartitions) : placement.count,
            replicas: placement.first?.count ?? Int(topic.replicationFactor),
            at: placement,
            settings
        )
        let refusal =
            rejection(ofName: topic.name) ?? missingListener
            ?? objection(to: settings, on: creation.replicationFactor)
        return refusal.map { .failure($0) } ?? .success(creation)
    }

    /// Rejects new partitions while a voter has no Kafka listener, as clients could not reach those it leads.
    ///
    /// Placing them on the other nodes instead would silently lower the default replication factor.
    private var missingListener: TopicRefusal? {
        guard let image = shard.metadata else { return nil }
        let names = image.stayingVoters.compactMap(image.node).filter(\.kafkaAddress.isEmpty).map(
            \.name
        )
        guard !names.isEmpty else { return nil }
        return TopicRefusal(
            .invalidReplicaAssignment,
            "no Kafka listener on \(names.joined(separator: ", ")): start every node with --kafka"
        )
    }

    /// Why a well-formed name cannot be given to a new topic, or nil if it can.
    func rejection(ofName name: ByteSlice) -> TopicRefusal? {
        InternalTopics.rejection(of: name) ?? collision(of: name)
    }

    /// Kafka takes periods and underscores for the same, so both topics could never be copied to it.
    ///
    /// Two that are created at the same time may both pass, which does no harm here.
    private func collision(of name: ByteSlice) -> TopicRefusal? {
        topics.collision(with: name).map {
            TopicRefusal(
                .invalidTopicException,
                "'\(name)' collides with topic '\($0.name)': '.' and '_' count as the same"
            )
        }
    }

    /// Where each partition is to be, from 0 on; empty if the client leaves that to the cluster.
    private func placement(
        of topic: CreateTopicsRequest.Topic
    ) -> Result<[[NodeID]], TopicRefusal> {
        guard !topic.assignments.isEmpty else { return .success([]) }
        guard topic.numPartitions == -1, topic.replicationFactor == -1 else {
            return .failure(
                TopicRefusal(
                    .invalidRequest,
                    "with a replica assignment, the partition count and replication factor must be -1"
                )
            )
        }
        let assignments = topic.assignments.sorted { $0.partitionIndex < $1.partitionIndex }
        guard assignments.map(\.partitionIndex) == assignments.indices.map(Int32.init) else {
            return .failure(
                TopicRefusal(
                    .invalidReplicaAssignment,
                    "assigned partitions must be numbered consecutively from 0"
                )
            )
        }
        return placement(assignments.map(\.brokerIDs))
    }

    /// All partitions of a request have as many replicas.
    private func placement(_ brokerIDs: [[Int32]]) -> Result<[[NodeID]], TopicRefusal> {
        let placement = brokerIDs.compactMap { $0.isEmpty ? nil : nodes(of: $0) }
        guard placement.count == brokerIDs.count else {
            return .failure(TopicRefusal(.placementUnsound))
        }
        guard Set(placement.map(\.count)).count <= 1 else {
            return .failure(
                TopicRefusal(
                    .invalidReplicaAssignment,
                    "all partitions must have the same number of replicas"
                )
            )
        }
        return .success(placement)
    }

    /// −1 is the default, of partitions and of replicas.
    private func creation(
        _ name: ByteSlice,
        partitions: Int = -1,
        replicas: Int = -1,
        at placement: [[NodeID]] = [],
        _ settings: [TopicSetting] = []
    ) -> TopicCreation {
        TopicCreation(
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
        _ refusals: [TopicRefusal?],
        _ call: Call
    ) {
        var response = CreateTopicsResponse()
        for (topic, (creation, refusal)) in zip(request.topics, zip(creations, refusals)) {
            var answer = CreateTopicsResponse.Topic(name: topic.name, errorMessage: nil)
            if let refusal {
                answer.errorCode = refusal.code
                answer.errorMessage = refusal.message
                answer.configs = nil
            } else if let creation {
                answer.topicID = KafkaUUID(creation.id)
                answer.numPartitions = Int32(clamping: creation.partitionCount)
                answer.replicationFactor = Int16(clamping: creation.replicationFactor)
                answer.configs = TopicSettingDefinition.all.map { definition in
                    let own = creation.settings.last { $0.name == definition.name }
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

    /// Topics that a client asked about and that are created by that.
    func createTopics(
        named names: [ByteSlice],
        for request: MetadataRequest,
        _ call: Call
    ) {
        let parts = names.map { name -> Result<ClusterRecord?, TopicRefusal> in
            (rejection(ofName: name) ?? missingListener).map { .failure($0) }
                ?? .success(.topicCreated(creation(name)))
        }
        propose(parts, call) { front, _ in front.replyMetadata(request, to: call) }
    }

    func deleteTopics(_ request: DeleteTopicsRequest, _ call: Call) {
        refreshIndexes()
        let wanted =
            call.version >= 6
            ? request.topics : request.topicNames.map { DeleteTopicsRequest.Topic(name: $0) }
        let found = wanted.map { topic in
            topic.name.map { topics[$0] } ?? topics[topic.topicID.topicID]
        }
        let repeated = found.compactMap { $0?.name }.repeated
        let parts = zip(wanted, found).map { topic, entry -> Result<ClusterRecord?, TopicRefusal> in
            guard (topic.name == nil) != (topic.topicID == .zero) else {
                return .failure(
                    TopicRefusal(.invalidRequest, "specify either the topic's name or its ID")
                )
            }
            guard let entry else {
                return .failure(
                    topic.name == nil
                        ? TopicRefusal(.unknownTopicID, "no topic has this ID")
                        : TopicRefusal(.topicNotFound(topic.name?.text ?? ""))
                )
            }
            if repeated.contains(entry.name) { return .failure(.duplicate(entry.topic.name)) }
            return .success(.topicDropped(entry.topic.name))
        }
        propose(parts, call) { front, refusals in
            var response = DeleteTopicsResponse()
            for (place, refusal) in refusals.enumerated() {
                response.topics.append(
                    DeleteTopicsResponse.Topic(
                        name: wanted[place].name ?? found[place]?.name,
                        topicID: found[place].map { KafkaUUID($0.topic.id) }
                            ?? wanted[place].topicID,
                        errorCode: refusal?.code ?? .none,
                        errorMessage: refusal?.message
                    )
                )
            }
            front.reply(response, to: call)
        }
    }

    func createPartitions(_ request: CreatePartitionsRequest, _ call: Call) {
        refreshIndexes()
        let repeated = request.topics.map(\.name).repeated
        let parts = request.topics.map { topic -> Result<ClusterRecord?, TopicRefusal> in
            if repeated.contains(topic.name) { return .failure(.duplicate(topic.name.text)) }
            if let missingListener { return .failure(missingListener) }
            let record: ClusterRecord
            switch placement((topic.assignments ?? []).map(\.brokerIDs)) {
            case .success(let placement):
                record = .partitionsAdded(
                    topic: topic.name.text,
                    count: max(0, Int(topic.count)),
                    placement: placement
                )
            case .failure(let refusal): return .failure(refusal)
            }
            guard request.validateOnly else { return .success(record) }
            var controller = Controller(image: shard.metadata ?? MetadataImage())
            return controller.apply(record).topicRefusal.map { .failure($0) } ?? .success(nil)
        }
        propose(parts, call) { front, refusals in
            let topics = zip(request.topics, refusals).map { topic, refusal in
                CreatePartitionsResponse.Topic(
                    name: topic.name,
                    errorCode: refusal?.code ?? .none,
                    errorMessage: refusal?.message
                )
            }
            front.reply(CreatePartitionsResponse(topics: topics), to: call)
        }
    }
}
