internal import Bytes
internal import Controller
internal import Groups
internal import KafkaWire
internal import Model

// What the cluster is: brokers, topics, who leads what.
extension KafkaFront {
    func metadata(_ request: MetadataRequest, _ call: Call) {
        refreshIndexes()
        if keep(.metadata(request), call) { return }
        answer(request, call)
    }

    /// Right after a cluster's first start its metadata has neither nodes nor members.
    ///
    /// A client that is told of no controller may not ask again for minutes; one that hears of a
    /// controller asks it for topics at once, which a cluster without members refuses.
    func isClusterKnown(on listener: String) -> Bool {
        controllerNumber(on: listener) >= 0 && shard.metadata?.isFounded ?? false
    }

    func answer(_ request: MetadataRequest, _ call: Call) {
        // No list means all topics; in version 0 an empty one does.
        guard let all = request.topics, call.version > 0 || !all.isEmpty else {
            let listener = listenerName(of: call)
            let described = topics.entries.map { describe($0, on: listener, call) }
            return reply(describe(described, request, on: listener), to: call)
        }
        guard !missingNames(in: request).isEmpty else { return replyMetadata(request, to: call) }
        // This node may not have applied the topic's creation yet, or a change of the cluster settings.
        catchUpWithControl { front, isCurrent in
            guard isCurrent, front.mayCreateTopics(for: request) else {
                return front.replyMetadata(request, to: call)
            }
            front.createTopics(named: front.missingNames(in: request), for: request, call)
            front.requestTurn()
        }
    }

    private func missingNames(in request: MetadataRequest) -> [ByteSlice] {
        (request.topics ?? []).once { TopicKey($0) }
            .filter { entry($0) == nil }.compactMap(\.name).filter { !$0.isEmpty }
    }

    private func mayCreateTopics(for request: MetadataRequest) -> Bool {
        request.allowAutoTopicCreation && clusterSettings.createsTopicsAutomatically
    }

    /// Runs `body` once this node knows of all topics that there are, or cannot be sure of that.
    func catchUpWithControl(_ body: @escaping (KafkaFront, _ isSure: Bool) -> Void) {
        let number = desk.expect { [weak self] result in
            guard let self else { return }
            refreshIndexes()
            if case .readable = result { body(self, true) } else { body(self, false) }
        }
        shard.read(.control, for: .ofStreams(Self.ownConnection, request: number))
        requestTurn()
    }

    /// What is known of them now, after those that were missing have been created, or not.
    func replyMetadata(_ request: MetadataRequest, to call: Call) {
        refreshIndexes()
        let wanted = (request.topics ?? []).once { TopicKey($0) }
        let listener = listenerName(of: call)
        let answers = wanted.map { topic in
            entry(topic).map { describe($0, on: listener, call) }
                ?? describe(missing: topic, mayCreate: mayCreateTopics(for: request))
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
        mayCreate: Bool
    ) -> MetadataResponse.Topic {
        guard case .name(let name) = TopicKey(wanted) else {
            return MetadataResponse.Topic(
                errorCode: .unknownTopicID,
                name: nil,
                topicID: wanted.topicID
            )
        }
        // A retriable error would leave the client waiting for a topic that is never created.
        let isRejected = mayCreate && rejection(ofName: name) != nil
        return MetadataResponse.Topic(
            errorCode: isRejected ? .invalidTopicException : missing(name),
            name: name
        )
    }

    /// Why there is no topic of that name.
    func missing(_ name: ByteSlice) -> KafkaErrorCode {
        TopicName.isSound(name.text) ? .unknownTopicOrPartition : .invalidTopicException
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
    func describe(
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
        let replicas = numbers(of: partition.holders)
        return MetadataResponse.Partition(
            errorCode: broker == nil
                ? .leaderNotAvailable : leader == nil ? .listenerNotFound : .none,
            index: index,
            leaderID: leader?.id.number ?? BrokerID.none.number,
            leaderEpoch: Int32(clamping: term.number),
            replicaNodes: replicas,
            isrNodes: numbers(of: shard.inSyncReplicas(of: partition)),
            offlineReplicas: numbers(of: offline)
        )
    }

    func describeCluster(_ request: DescribeClusterRequest, _ call: Call) {
        refreshIndexes()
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
        let listener = listenerName(of: call)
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

    /// As etcd's clients see it, in hexadecimal.
    private var clusterName: String { String(cluster.number, radix: 16) }

    /// The control leader, or this node if the client cannot reach one: every node serves admin requests.
    private func controllerNumber(on listener: String) -> Int32 {
        let leader = brokers.endpoint(of: shard.leader(of: .control)?.node, on: listener)
        return (leader ?? brokers.endpoint(of: node, on: listener))?.id.number
            ?? BrokerID.none.number
    }

    /// While a coordinator's next leader is elected, who asks for it waits here: librdkafka may forget a
    /// request whose coordinator was not available, and its caller then waits for ever.
    func findCoordinator(_ request: FindCoordinatorRequest, _ call: Call) {
        refreshIndexes()
        if shard.metadata?.coordinators.isEmpty ?? true {
            shard.propose(.coordinatorsFounded)
            wantTurn(call)
        }
        let mayWait = request.keys(call.version).count <= Limits.coordinatorsAwaitedMax
        if mayWait, keep(.findCoordinator(request), call) { return }
        answer(request, call)
    }

    func isEachCoordinatorKnown(_ request: FindCoordinatorRequest, _ call: Call) -> Bool {
        request.keys(call.version).allSatisfy { coordinatingBroker(of: $0, call) != nil }
    }

    private func coordinatingBroker(of key: ByteSlice, _ call: Call) -> BrokerIndex.Endpoint? {
        brokers.endpoint(of: coordinator(of: key), on: listenerName(of: call))
    }

    private func unavailability(ofCoordinatorFor key: ByteSlice, _ call: Call) -> String {
        guard let broker = brokers.broker(of: coordinator(of: key)) else {
            return "the coordinator has no leader yet: retry"
        }
        return "the coordinator, broker \(broker.id.number), has no listener named "
            + "'\(listenerName(of: call))': configure this listener on every node"
    }

    func answer(_ request: FindCoordinatorRequest, _ call: Call) {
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

/// By what a client names a topic.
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

/// Which coordinator a consumers' group or a transactional ID has: the same on every node, for good.
enum CoordinatorHash {
    static func place(of key: ByteSlice, among count: Int) -> Int {
        Int(FNV1a.hash(of: key) % UInt64(count))
    }
}
