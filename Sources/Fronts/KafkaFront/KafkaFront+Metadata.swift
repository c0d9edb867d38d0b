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
    var isClusterKnown: Bool {
        controllerNumber >= 0 && shard.metadata?.isFounded ?? false
    }

    func answer(_ request: MetadataRequest, _ call: Call) {
        // No list means all topics; in version 0 an empty one does.
        guard let all = request.topics, call.version > 0 || !all.isEmpty else {
            return reply(describe(topics.entries.map { describe($0) }, request), to: call)
        }
        let wanted = all.once { TopicKey($0) }
        let missing = wanted.filter { entry($0) == nil && !($0.name?.isEmpty ?? true) }
        guard !missing.isEmpty else { return replyMetadata(request, to: call) }
        guard request.allowAutoTopicCreation else {
            // Somebody may have created it by way of another node, whom this one has yet to hear.
            return catchUpWithControl { front, _ in front.replyMetadata(request, to: call) }
        }
        createTopics(named: missing.compactMap(\.name), for: request, call)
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
        let answers = wanted.map { answer($0, mayCreate: request.allowAutoTopicCreation) }
        reply(describe(answers, request), to: call)
    }

    private func entry(_ wanted: MetadataRequest.Topic) -> TopicIndex.Entry? {
        switch TopicKey(wanted) {
        case .name(let name): topics[name]
        case .id(let id): topics[id.topicID]
        }
    }

    private func answer(_ wanted: MetadataRequest.Topic, mayCreate: Bool) -> MetadataResponse.Topic
    {
        if let entry = entry(wanted) { return describe(entry) }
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
        _ request: MetadataRequest
    ) -> MetadataResponse {
        var response = MetadataResponse(
            brokers: liveBrokers.map {
                MetadataResponse.Broker(
                    nodeID: $0.id.number,
                    host: $0.host,
                    port: $0.port,
                    rack: $0.rack
                )
            },
            clusterID: clusterName,
            controllerID: controllerNumber,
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

    private func describe(_ entry: TopicIndex.Entry) -> MetadataResponse.Topic {
        MetadataResponse.Topic(
            name: entry.name,
            topicID: KafkaUUID(entry.topic.id),
            partitions: entry.topic.partitions.enumerated().map { index, partition in
                describe(partition, Int32(index))
            }
        )
    }

    func describe(
        _ partition: ReplicatedGroup,
        _ index: Int32
    ) -> MetadataResponse.Partition {
        let known = shard.leader(of: partition.group)
        let leader = brokers.number(of: known?.node)
        // Without an epoch clients would take a node that is cut off at its word, and forget the leader
        // that others have named (KIP-320).
        let term = known?.term ?? shard.lastTerm(of: partition.group)
        let replicas = numbers(of: partition.holders)
        return MetadataResponse.Partition(
            errorCode: leader < 0 ? .leaderNotAvailable : .none,
            index: index,
            leaderID: leader,
            leaderEpoch: Int32(clamping: term.number),
            replicaNodes: replicas,
            isrNodes: numbers(of: shard.inSyncReplicas(of: partition)),
            offlineReplicas: numbers(of: partition.holders.filter(shard.isDown))
        )
    }

    func describeCluster(_ request: DescribeClusterRequest, _ call: Call) {
        refreshIndexes()
        guard request.endpointType == 1 else {
            return reply(
                DescribeClusterResponse(
                    errorCode: request.endpointType == 2
                        ? .mismatchedEndpointType : .unsupportedEndpointType,
                    errorMessage: "brokers are controllers here: ask for endpoint type 1"
                ),
                to: call
            )
        }
        let listed = request.includeFencedBrokers ? brokers.brokers : liveBrokers
        var response = DescribeClusterResponse(
            clusterID: clusterName,
            controllerID: controllerNumber,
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
    private var liveBrokers: [BrokerIndex.Broker] {
        shard.reachesMajority ? brokers.brokers.filter { !shard.isDown($0.node) } : brokers.brokers
    }

    /// As etcd's clients see it, in hexadecimal.
    private var clusterName: String { String(cluster.number, radix: 16) }

    /// Who is to be asked for changes; every node can, so this one if nobody leads.
    private var controllerNumber: Int32 {
        let leader = brokers.number(of: shard.leader(of: .control)?.node)
        return leader < 0 ? brokers.number(of: node) : leader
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
        request.keys(call.version).allSatisfy { coordinatingBroker(of: $0) != nil }
    }

    private func coordinatingBroker(of key: ByteSlice) -> BrokerIndex.Broker? {
        brokers.broker(of: coordinator(of: key))
    }

    func answer(_ request: FindCoordinatorRequest, _ call: Call) {
        let found = request.keys(call.version).map { key in
            guard request.keyType == 0 || request.keyType == 1 else {
                return FindCoordinatorResponse.Coordinator(
                    key: key,
                    nodeID: -1,
                    port: -1,
                    errorCode: .invalidRequest,
                    errorMessage: "only groups (0) and transactions (1) have coordinators"
                )
            }
            let broker = coordinatingBroker(of: key)
            return FindCoordinatorResponse.Coordinator(
                key: key,
                nodeID: broker?.id.number ?? -1,
                host: broker?.host ?? "",
                port: broker?.port ?? -1,
                errorCode: broker == nil ? .coordinatorNotAvailable : .none,
                errorMessage: broker == nil ? "no coordinator leads yet: try again" : nil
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
