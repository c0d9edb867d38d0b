internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime

/// Serves Metadata, DescribeCluster and DescribeTopicPartitions on the home shard.
struct MetadataHandler: RequestHandler {
    unowned let context: HandlerContext

    func metadata(_ request: MetadataRequest, _ call: Call) {
        let isReady = { isClusterKnown(on: call.listener) }
        context.deferred.run(
            when: isReady,
            by: now + Limits.deferralNanoseconds,
            for: call.scope.holder
        ) {
            context.resume(call) { answer(request, $0) }
        }
    }

    /// Right after a cluster's first start its metadata has neither nodes nor members.
    ///
    /// A client that is told of no controller may not ask again for minutes; one that hears of a
    /// controller asks it for topics at once, which a cluster without members refuses.
    private func isClusterKnown(on listener: String) -> Bool {
        controllerNumber(on: listener) >= 0 && shard.metadata?.isFounded ?? false
    }

    private func answer(_ request: MetadataRequest, _ call: Call) {
        // No list means all topics; in version 0 an empty one does.
        guard let all = request.topics, call.version > 0 || !all.isEmpty else {
            let entries = authorizer(call).topics(for: .describe)
            return awaitLeaders(of: entries, call) { call in
                let visible = entries.filter { authorizer(call).allows(.describe, .topic($0.name)) }
                let described = visible.map { describe($0, on: call.listener, call) }
                reply(describe(described, request, call), to: call)
            }
        }
        guard !missingNames(in: request, call).isEmpty else {
            return replyMetadata(request, to: call)
        }
        // This node may not have applied the topic's creation yet, or a change of the cluster settings.
        context.syncMetadata { [admitted = call] isCurrent in
            let call = context.reauthorized(admitted)
            guard isCurrent, mayCreateTopics(for: request) else {
                return replyMetadata(request, to: call)
            }
            let names = missingNames(in: request, call)
            TopicHandler(context: context).createTopics(named: names, call) { errors in
                var creationErrors: [ByteSlice: KafkaErrorCode] = [:]
                for case (let name, let error?) in zip(names, errors)
                where error.code == .policyViolation || error.code == .topicAuthorizationFailed {
                    creationErrors[name] = error.code
                }
                replyMetadata(request, to: call, creationErrors: creationErrors)
            }
        }
    }

    /// Another node may have confirmed a topic's creation before this one has heard of its leaders.
    private func awaitLeaders(
        of entries: [TopicIndex.Entry],
        _ call: Call,
        then body: @escaping (Call) -> Void
    ) {
        context.elections.beforeListing(entries.lazy.flatMap { $0.topic.partitions }, call) {
            context.resume(call, body)
        }
    }

    /// Only for topics that a client has named: a listing of all says nothing about what it will use.
    private func requestLeaders(of entries: [TopicIndex.Entry]) {
        shard.requestLeaders(of: entries.flatMap { $0.topic.partitions.map(\.group) })
    }

    private func missingNames(in request: MetadataRequest, _ call: Call) -> [ByteSlice] {
        let authorizer = authorizer(call)
        return (request.topics ?? []).compactMap(\.name).once.filter {
            !$0.isEmpty && authorizer.topic(named: $0) == nil
                && authorizer.allows(.describe, .topic($0))
        }
    }

    private func mayCreateTopics(for request: MetadataRequest) -> Bool {
        request.allowAutoTopicCreation && clusterSettings.createsTopicsAutomatically
    }

    /// Responds with the current state of the requested topics, including those that are still missing.
    ///
    /// `creationErrors` has the topics whose automatic creation exceeded a limit or was not authorized.
    private func replyMetadata(
        _ request: MetadataRequest,
        to call: Call,
        creationErrors: [ByteSlice: KafkaErrorCode] = [:]
    ) {
        let wanted = (request.topics ?? []).once { TopicKey($0) }
        let lookups = wanted.map { lookUp($0, call) }
        requestLeaders(of: lookups.compactMap(\.entry))
        awaitLeaders(of: lookups.compactMap(\.entry), call) { call in
            let answers = zip(wanted, lookups).map { topic, lookup in
                switch authorizer(call).confirm(lookup, for: .describe) {
                case .found(let entry): describe(entry, on: call.listener, call)
                case .denied:
                    MetadataResponse.Topic(
                        errorCode: .topicAuthorizationFailed,
                        name: topic.name,
                        topicID: topic.topicID
                    )
                case .missing:
                    describe(
                        missing: topic,
                        mayCreate: mayCreateTopics(for: request),
                        creationErrors,
                        call
                    )
                }
            }
            reply(describe(answers, request, call), to: call)
        }
    }

    private func lookUp(_ wanted: MetadataRequest.Topic, _ call: Call) -> Authorizer.Lookup {
        switch TopicKey(wanted) {
        case .name(let name): authorizer(call).topic(name, for: .describe)
        case .id(let id): authorizer(call).topic(.empty, id, byID: true, for: .describe)
        }
    }

    private func describe(
        missing wanted: MetadataRequest.Topic,
        mayCreate: Bool,
        _ creationErrors: [ByteSlice: KafkaErrorCode],
        _ call: Call
    ) -> MetadataResponse.Topic {
        guard case .name(let name) = TopicKey(wanted) else {
            return MetadataResponse.Topic(
                errorCode: .unknownTopicID,
                name: nil,
                topicID: wanted.topicID
            )
        }
        // A retriable error would leave the client waiting for a topic that is never created.
        if let code = creationErrors[name] {
            return MetadataResponse.Topic(errorCode: code, name: name)
        }
        let isRejected =
            mayCreate && TopicHandler(context: context).rejection(ofName: name, call) != nil
        return MetadataResponse.Topic(
            errorCode: isRejected ? .invalidTopicException : KafkaErrorCode.missingTopic(name),
            name: name
        )
    }

    private func describe(
        _ topics: [MetadataResponse.Topic],
        _ request: MetadataRequest,
        _ call: Call
    ) -> MetadataResponse {
        let listener = call.listener
        var response = MetadataResponse(
            brokers: liveBrokers(on: listener).map {
                MetadataResponse.Broker(
                    nodeID: $0.id.number,
                    host: $0.host,
                    port: $0.port,
                    rack: $0.rack
                )
            },
            clusterID: clusterName,
            controllerID: controllerNumber(on: listener),
            topics: topics
        )
        if request.includeClusterAuthorizedOperations {
            response.clusterAuthorizedOperations = call.scope.authorizedOperations(on: .cluster)
        }
        for index in topics.indices where request.includeTopicAuthorizedOperations {
            guard let name = topics[index].name else { continue }
            response.topics[index].topicAuthorizedOperations = call.scope.authorizedOperations(
                on: .topic(name)
            )
        }
        return response
    }

    private func describe(
        _ entry: TopicIndex.Entry,
        on listener: String,
        _ call: Call
    ) -> MetadataResponse.Topic {
        var partitions = entry.topic.partitions.enumerated().map { index, partition in
            describe(partition, Int32(index), on: listener)
        }
        // Clients before version 6 do not know LISTENER_NOT_FOUND.
        for index in partitions.indices
        where call.version < 6 && partitions[index].errorCode == .listenerNotFound {
            partitions[index].errorCode = .leaderNotAvailable
        }
        return MetadataResponse.Topic(
            name: entry.name,
            topicID: KafkaUUID(entry.topic.id),
            isInternal: entry.isInternal,
            partitions: partitions
        )
    }

    /// As in Kafka, a broker without the listener counts as an offline replica, and not as the leader.
    private func describe(
        _ partition: ReplicatedGroup,
        _ index: Int32,
        on listener: String
    ) -> MetadataResponse.Partition {
        let known = shard.leader(of: partition.group)
        let broker = brokers.broker(of: known?.node)
        let leader = broker?.endpoint(on: listener)
        let offline = partition.holders.filter {
            shard.isDown($0) || brokers.endpoint(of: $0, on: listener) == nil
        }
        // Without an epoch clients would take a node that is cut off at its word, and forget the leader
        // that others have named (KIP-320).
        let term = known?.term ?? shard.lastTerm(of: partition.group)
        let replicas = brokers.numbers(of: partition.holders)
        return MetadataResponse.Partition(
            errorCode: broker == nil
                ? .leaderNotAvailable : leader == nil ? .listenerNotFound : .none,
            index: index,
            leaderID: leader?.id.number ?? BrokerID.none.number,
            leaderEpoch: Int32(clamping: term.number),
            replicaNodes: replicas,
            isrNodes: brokers.numbers(of: shard.inSyncReplicas(of: partition)),
            offlineReplicas: brokers.numbers(of: offline)
        )
    }

    /// Returns the metadata in pages, for clusters with very many partitions (KIP-966).
    func describeTopicPartitions(_ request: DescribeTopicPartitionsRequest, _ call: Call) {
        let names =
            request.topics.isEmpty
            ? authorizer(call).topics(for: .describe).map(\.name)
            : Set(request.topics.map(\.name)).sorted()
        if !request.topics.isEmpty {
            requestLeaders(
                of: names.compactMap { authorizer(call).topic($0, for: .describe).entry }
            )
        }
        awaitLeaders(of: names.compactMap { authorizer(call).topic(named: $0) }, call) {
            replyPage(of: names, request, $0)
        }
    }

    private func replyPage(
        of names: [ByteSlice],
        _ request: DescribeTopicPartitionsRequest,
        _ call: Call
    ) {
        let start = request.cursor
        if let start,
            start.partitionIndex < 0 || !(request.topics.isEmpty || names.contains(start.topicName))
        {
            let failed = request.topics.map {
                DescribeTopicPartitionsResponse.Topic(errorCode: .invalidRequest, name: $0.name)
            }
            return reply(DescribeTopicPartitionsResponse(topics: failed), to: call)
        }
        let wanted = max(1, Int(request.responsePartitionLimit))
        var room = min(wanted, Int(clusterSettings[.partitionsOfPage]))
        var response = DescribeTopicPartitionsResponse()
        for name in names where start.map({ name >= $0.topicName }) ?? true {
            guard room > 0 else {
                response.nextCursor = DescribeTopicPartitionsResponse.Cursor(topicName: name)
                break
            }
            let lookup = authorizer(call).topic(name, for: .describe)
            guard let entry = lookup.entry else {
                let code: KafkaErrorCode =
                    lookup.isDenied ? .topicAuthorizationFailed : .missingTopic(name)
                response.topics.append(
                    DescribeTopicPartitionsResponse.Topic(errorCode: code, name: name)
                )
                continue
            }
            let first = start?.topicName == name ? max(0, Int(start?.partitionIndex ?? 0)) : 0
            let page = entry.topic.partitions.enumerated().dropFirst(first).prefix(room)
            response.topics.append(
                DescribeTopicPartitionsResponse.Topic(
                    name: name,
                    topicID: KafkaUUID(entry.topic.id),
                    isInternal: entry.isInternal,
                    partitions: page.map { index, partition in
                        DescribeTopicPartitionsResponse.Partition(
                            describe(partition, Int32(index), on: call.listener)
                        )
                    },
                    topicAuthorizedOperations: call.scope.authorizedOperations(on: .topic(name))
                )
            )
            room -= page.count
            let end = first + page.count
            guard end >= entry.topic.partitions.count else {
                response.nextCursor = DescribeTopicPartitionsResponse.Cursor(
                    topicName: name,
                    partitionIndex: Int32(end)
                )
                break
            }
        }
        reply(response, to: call)
    }

    func describeCluster(_ request: DescribeClusterRequest, _ call: Call) {
        guard request.endpointType == 1 else {
            return reply(
                DescribeClusterResponse(
                    errorCode: request.endpointType == 2
                        ? .mismatchedEndpointType : .unsupportedEndpointType,
                    errorMessage:
                        "there are no separate controller endpoints: use endpoint type 1 (brokers)"
                ),
                to: call
            )
        }
        let listener = call.listener
        let listed =
            request.includeFencedBrokers
            ? brokers.endpoints(on: listener) : liveBrokers(on: listener)
        var response = DescribeClusterResponse(
            clusterID: clusterName,
            controllerID: controllerNumber(on: listener),
            brokers: listed.map {
                DescribeClusterResponse.Broker(
                    brokerID: $0.id.number,
                    host: $0.host,
                    port: $0.port,
                    rack: $0.rack,
                    isFenced: request.includeFencedBrokers && shard.isDown($0.node)
                )
            }
        )
        if request.includeClusterAuthorizedOperations {
            response.clusterAuthorizedOperations = call.scope.authorizedOperations(on: .cluster)
        }
        reply(response, to: call)
    }

    /// The brokers to list for clients.
    ///
    /// A node without a majority lists all of them. It may be the one that is cut off, and clients
    /// forget the brokers that an answer omits.
    private func liveBrokers(on listener: String) -> [BrokerIndex.Endpoint] {
        let all = brokers.endpoints(on: listener)
        return shard.reachesMajority ? all.filter { !shard.isDown($0.node) } : all
    }

    /// The cluster ID that etcd clients see, in hexadecimal.
    private var clusterName: String { String(context.environment.cluster.number, radix: 16) }

    /// The control leader, or this node if the client cannot reach one: every node serves admin requests.
    private func controllerNumber(on listener: String) -> Int32 {
        let leader = brokers.endpoint(of: shard.leader(of: .control)?.node, on: listener)
        return (leader ?? brokers.endpoint(of: node, on: listener))?.id.number
            ?? BrokerID.none.number
    }
}

/// The name or ID by which a request refers to a topic.
private enum TopicKey: Hashable {
    case name(ByteSlice)
    case id(KafkaUUID)

    init(_ wanted: MetadataRequest.Topic) {
        if let name = wanted.name, !name.isEmpty || wanted.topicID == .zero {
            self = .name(name)
        } else {
            self = .id(wanted.topicID)
        }
    }
}

extension DescribeTopicPartitionsResponse.Partition {
    /// Unlike in Metadata, a missing leader is not an error.
    fileprivate init(_ partition: MetadataResponse.Partition) {
        self.init(
            index: partition.index,
            leaderID: partition.leaderID,
            leaderEpoch: partition.leaderEpoch,
            replicaNodes: partition.replicaNodes,
            isrNodes: partition.isrNodes,
            // The schema allows null, but Kafka never sends it and the Java client cannot handle it.
            eligibleLeaderReplicas: [],
            lastKnownELR: [],
            offlineReplicas: partition.offlineReplicas
        )
    }
}
