internal import Bytes
internal import Controller
internal import CoordinatorService
internal import Groups
internal import KafkaWire
internal import Model
internal import Sessions

/// Serves Metadata, DescribeCluster, DescribeTopicPartitions and FindCoordinator on the home shard.
struct MetadataHandler: RequestHandler {
    unowned let context: HandlerContext

    func metadata(_ request: MetadataRequest, _ call: Call) {
        let isReady = { isClusterKnown(on: call.listener) }
        context.deferred.run(when: isReady, by: now + Limits.deferralNanoseconds) {
            answer(request, call)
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
            let listener = call.listener
            let described = topics.entries.map { describe($0, on: listener, call) }
            return reply(describe(described, request, on: listener), to: call)
        }
        guard !missingNames(in: request).isEmpty else { return replyMetadata(request, to: call) }
        // This node may not have applied the topic's creation yet, or a change of the cluster settings.
        context.syncMetadata { isCurrent in
            guard isCurrent, mayCreateTopics(for: request) else {
                return replyMetadata(request, to: call)
            }
            let names = missingNames(in: request)
            TopicHandler(context: context).createTopics(named: names) { errors in
                let overLimit = zip(names, errors).filter { $0.1?.code == .policyViolation }
                replyMetadata(request, to: call, overLimit: Set(overLimit.map(\.0)))
            }
        }
    }

    private func missingNames(in request: MetadataRequest) -> [ByteSlice] {
        (request.topics ?? []).once { TopicKey($0) }
            .filter { entry($0) == nil }.compactMap(\.name).filter { !$0.isEmpty }
    }

    private func mayCreateTopics(for request: MetadataRequest) -> Bool {
        request.allowAutoTopicCreation && clusterSettings.createsTopicsAutomatically
    }

    /// Responds with the current state of the requested topics, including those that are still missing.
    ///
    /// `overLimit` names the topics whose automatic creation would have exceeded a limit of the cluster.
    private func replyMetadata(
        _ request: MetadataRequest,
        to call: Call,
        overLimit: Set<ByteSlice> = []
    ) {
        let wanted = (request.topics ?? []).once { TopicKey($0) }
        let listener = call.listener
        let answers = wanted.map { topic in
            entry(topic).map { describe($0, on: listener, call) }
                ?? describe(
                    missing: topic,
                    mayCreate: mayCreateTopics(for: request),
                    overLimit: overLimit
                )
        }
        reply(describe(answers, request, on: listener), to: call)
    }

    private func entry(_ wanted: MetadataRequest.Topic) -> TopicIndex.Entry? {
        switch TopicKey(wanted) {
        case .name(let name): topics[name]
        case .id(let id): topics[id.topicID]
        }
    }

    private func describe(
        missing wanted: MetadataRequest.Topic,
        mayCreate: Bool,
        overLimit: Set<ByteSlice>
    ) -> MetadataResponse.Topic {
        guard case .name(let name) = TopicKey(wanted) else {
            return MetadataResponse.Topic(
                errorCode: .unknownTopicID,
                name: nil,
                topicID: wanted.topicID
            )
        }
        // A retriable error would leave the client waiting for a topic that is never created.
        if overLimit.contains(name) {
            return MetadataResponse.Topic(errorCode: .policyViolation, name: name)
        }
        let isRejected = mayCreate && TopicHandler(context: context).rejection(ofName: name) != nil
        return MetadataResponse.Topic(
            errorCode: isRejected ? .invalidTopicException : topics.errorCode(forMissing: name),
            name: name
        )
    }

    private func describe(
        _ topics: [MetadataResponse.Topic],
        _ request: MetadataRequest,
        on listener: String
    ) -> MetadataResponse {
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
            response.clusterAuthorizedOperations = AuthorizedOperations.cluster
        }
        for index in topics.indices where request.includeTopicAuthorizedOperations {
            response.topics[index].topicAuthorizedOperations = AuthorizedOperations.topic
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
            ? topics.entries.map(\.name) : Set(request.topics.map(\.name)).sorted()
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
        var room = min(wanted, Limits.partitionsOfPageMax)
        var response = DescribeTopicPartitionsResponse()
        for name in names where start.map({ name >= $0.topicName }) ?? true {
            guard room > 0 else {
                response.nextCursor = DescribeTopicPartitionsResponse.Cursor(topicName: name)
                break
            }
            guard let entry = topics[name] else {
                let code = topics.errorCode(forMissing: name)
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
                    partitions: page.map { index, partition in
                        DescribeTopicPartitionsResponse.Partition(
                            describe(partition, Int32(index), on: call.listener)
                        )
                    },
                    topicAuthorizedOperations: AuthorizedOperations.topic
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
            response.clusterAuthorizedOperations = AuthorizedOperations.cluster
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

    /// The request waits while a coordinator elects its leader.
    ///
    /// librdkafka may drop a request whose coordinator was unavailable, and its caller then waits forever.
    func findCoordinator(_ request: FindCoordinatorRequest, _ call: Call) {
        if shard.metadata?.coordinators.isEmpty ?? true {
            shard.propose(.coordinatorsFounded)
            context.requestTurn()
        }
        let mayWait = request.keys(call.version).count <= Limits.coordinatorsAwaitedMax
        let isReady = { !mayWait || isEachCoordinatorKnown(request, call) }
        context.deferred.run(when: isReady, by: now + Limits.deferralNanoseconds) {
            answer(request, call)
        }
    }

    private func isEachCoordinatorKnown(_ request: FindCoordinatorRequest, _ call: Call) -> Bool {
        request.keys(call.version).allSatisfy { coordinatingBroker(of: $0, call) != nil }
    }

    private func coordinatingBroker(of key: ByteSlice, _ call: Call) -> BrokerIndex.Endpoint? {
        brokers.endpoint(of: coordinators.leader(for: key), on: call.listener)
    }

    private func unavailability(ofCoordinatorFor key: ByteSlice, _ call: Call) -> String {
        guard let broker = brokers.broker(of: coordinators.leader(for: key)) else {
            return "the coordinator has no leader yet: retry"
        }
        return "the coordinator, broker \(broker.id.number), has no listener named "
            + "'\(call.listener)': configure this listener on every node"
    }

    private func answer(_ request: FindCoordinatorRequest, _ call: Call) {
        let found = request.keys(call.version).map { key in
            guard request.keyType == 0 || request.keyType == 1 else {
                return FindCoordinatorResponse.Coordinator(
                    key: key,
                    nodeID: -1,
                    port: -1,
                    errorCode: .invalidRequest,
                    errorMessage: "unsupported key type: expected group (0) or transaction (1)"
                )
            }
            let broker = coordinatingBroker(of: key, call)
            return FindCoordinatorResponse.Coordinator(
                key: key,
                nodeID: broker?.id.number ?? -1,
                host: broker?.host ?? "",
                port: broker?.port ?? -1,
                errorCode: broker == nil ? .coordinatorNotAvailable : .none,
                errorMessage: broker == nil ? unavailability(ofCoordinatorFor: key, call) : nil
            )
        }
        guard call.version < 4, let only = found.first else {
            return reply(FindCoordinatorResponse(coordinators: found), to: call)
        }
        let response = FindCoordinatorResponse(
            errorCode: only.errorCode,
            errorMessage: only.errorMessage,
            nodeID: only.nodeID,
            host: only.host,
            port: only.port
        )
        reply(response, to: call)
    }
}

extension FindCoordinatorRequest {
    fileprivate func keys(_ version: Int16) -> [ByteSlice] {
        version >= 4 ? coordinatorKeys : [key]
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
