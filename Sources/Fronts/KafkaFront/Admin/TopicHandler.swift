internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel

/// Serves CreateTopics, DeleteTopics and CreatePartitions on the home shard.
struct TopicHandler: RequestHandler {
    unowned let context: HandlerContext

    /// Waits for current metadata even without a control leader: a proposal made from stale cluster
    /// settings could be committed later.
    func createTopics(_ request: CreateTopicsRequest, _ call: Call) {
        context.syncMetadata {
            createTopics(request, context.reauthorized(call), isMetadataCurrent: $0)
        }
    }

    private func createTopics(_ request: CreateTopicsRequest, _ call: Call, isMetadataCurrent: Bool)
    {
        // A repeated name is ambiguous, so all its occurrences fail.
        let repeated = request.topics.map(\.name).repeated
        MetadataProposer(context: context, call: call).perform(each: request.topics) {
            topic,
            state -> Plan<TopicCreation> in
            if repeated.contains(topic.name) { throw AdminError.duplicate(topic.name.text) }
            var operation = CreateTopic(topic.name)
            operation.partitions = topic.numPartitions == -1 ? nil : Int(topic.numPartitions)
            operation.replicas = topic.replicationFactor == -1 ? nil : Int(topic.replicationFactor)
            operation.placement = try placement(of: topic).get()
            operation.settings = topic.configs.map { ($0.name, $0.value) }
            operation.isDryRun = request.validateOnly
            let plan = try operation.plan(in: state)
            guard isMetadataCurrent || request.validateOnly else {
                throw AdminError(proposal: .noLeader)
            }
            return plan
        } completion: { results in
            let errors = results.map(\.error)
            awaitLeaders(of: request.topics.map(\.name), errors, request.timeoutMs, call) {
                errors in
                replyCreated(request, results.map { try? $0.get() }, errors, call)
            }
        }
    }

    /// Waits for the first leaders of the topics without an error, and adds one for those still electing.
    ///
    /// The change is committed, and its retry would fail. The wait therefore ends before the client's timeout.
    private func awaitLeaders(
        of names: [ByteSlice],
        _ errors: [AdminError?],
        _ timeoutMilliseconds: Int32,
        _ call: Call,
        then body: @escaping ([AdminError?]) -> Void
    ) {
        guard timeoutMilliseconds > 0 else { return body(errors) }
        let groups: [[ReplicatedGroup]] = zip(names, errors).map { name, error in
            error == nil ? authorizer(call).topic(named: name)?.topic.partitions ?? [] : []
        }
        let timeout = UInt64(timeoutMilliseconds) * 1_000_000
        let deadline = call.arrivedAt + min(timeout / 5 * 4, Limits.creationNanosecondsMax)
        let elections = context.elections
        elections.wait(for: Array(groups.joined()), until: deadline, call) { [unowned elections] in
            let late = AdminError(
                .requestTimedOut,
                "the partitions were created, but some are still electing a leader"
            )
            body(zip(groups, errors).map { $0.contains(where: elections.isElecting) ? late : $1 })
        }
    }

    /// Why a name cannot be given to a new topic, or nil if it can.
    func rejection(ofName name: ByteSlice, _ call: Call) -> AdminError? {
        context.topicHost.rejection(ofName: name, in: call.scope.tenant)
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
            }
            if let creation {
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
        MetadataProposer(context: context, call: call).perform(each: names) {
            try CreateTopic($0).plan(in: $1)
        } completion: {
            completion($0.map(\.error))
        }
    }

    func deleteTopics(_ request: DeleteTopicsRequest, _ call: Call) {
        let wanted =
            call.version >= 6
            ? request.topics : request.topicNames.map { DeleteTopicsRequest.Topic(name: $0) }
        // Resolving an ID needs the permission too, because the response would reveal the topic's name.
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
        MetadataProposer(context: context, call: call).perform(each: Array(wanted.indices)) {
            slot,
            state -> Plan<Void> in
            let topic = wanted[slot]
            guard (topic.name == nil) != (topic.topicID == .zero) else {
                throw AdminError(.invalidRequest, "specify either the topic's name or its ID")
            }
            if lookups[slot].isDenied {
                throw AdminError.denied(.delete, .topic(topic.name ?? "with this ID"))
            }
            guard let name = topic.name ?? found[slot]?.name else {
                throw AdminError(.unknownTopicID, "no topic has this ID")
            }
            if repeated.contains(name) { throw AdminError.duplicate(name.text) }
            guard topic.name == nil else { return try DeleteTopic(name).plan(in: state) }
            let stored = try state.topic(name, for: .delete).name
            let id = topic.topicID.topicID
            return try Conditional(DeleteTopic(name), if: [.topic(stored, id)]).plan(in: state)
        } completion: { results in
            var response = DeleteTopicsResponse()
            for (slot, error) in results.map(\.error).enumerated() {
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
        MetadataProposer(context: context, call: call).perform(each: request.topics) {
            topic,
            state -> Plan<Void> in
            if repeated.contains(topic.name) { throw AdminError.duplicate(topic.name.text) }
            let nodes = try placement((topic.assignments ?? []).map(\.brokerIDs)).get()
            return try GrowTopic(
                topic.name,
                to: Int(topic.count),
                placement: nodes,
                isDryRun: request.validateOnly
            ).plan(in: state)
        } completion: { results in
            let timeout = request.validateOnly ? 0 : request.timeoutMs
            awaitLeaders(of: request.topics.map(\.name), results.map(\.error), timeout, call) {
                errors in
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
}
