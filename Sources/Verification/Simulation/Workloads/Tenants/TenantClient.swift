internal import MartletCheckers
internal import MartletController
internal import MartletCryptography
internal import MartletEtcdWire
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// A user that puts, reads and watches a key, and produces to and fetches from a topic.
///
/// All tenants use the same names. The client keeps its token and connections for a while after
/// they have been rejected, and does not wait for one response before its next request.
final class TenantClient: SimulationComponent {
    private typealias Request = TenantChecker.Request

    static let topic = "orders"
    static let credential = SCRAMCredential(
        mechanism: .sha256,
        iterations: iterations,
        salt: salt,
        saltedPassword: saltedPassword
    )
    private static let iterations = SCRAMCredential.iterationsAllowed.lowerBound
    private static let salt: ByteSlice = "sixteen byte salt"
    private static let saltedPassword = SCRAMMechanism.sha256.saltedPassword(
        ByteSlice(EtcdClient.password),
        salt: salt,
        iterations: iterations
    )
    private static let key: ByteSlice = "key"
    private static let timeout: UInt64 = 3_000_000_000

    let context: SimulationContext
    let user: TenantUser
    private(set) var token: (text: ByteSlice, id: CredentialID)?
    /// The resources that have not been written to since the faults ended.
    private(set) var unserved: [ACLResourceType] = [.keyspace, .topic]
    private let network: ClientNetwork
    private let checker: TenantChecker
    private var random: SeededGenerator
    private var needsLogin = true
    private var nextLogin: UInt64 = 0
    private var offset: Int64 = 0
    /// The network owns the connections.
    private weak var etcd: GRPCConnection?
    private weak var watch: GRPCConnection?
    private weak var producer: KafkaConnection?
    private weak var consumer: KafkaConnection?
    private var isFetching = false

    init(_ user: TenantUser, _ network: ClientNetwork, checker: TenantChecker) {
        context = network.context
        self.user = user
        self.network = network
        self.checker = checker
        random = SeededGenerator(seed: context.options.seed, subsystem: user.login)
    }

    func operate() {
        guard let node = network.cluster.reachableNodes.randomElement(using: &random) else {
            return
        }
        let choice = random.below(10)
        guard choice < 5 else {
            guard let leader = partitionLeader(knownTo: node) else { return createTopic(on: node) }
            return choice < 8 ? produce(on: leader) : fetch(on: leader)
        }
        if etcd?.acceptsCalls != true || random.happens(permille: 100) {
            etcd?.close()
            guard let connection = GRPCConnection(network, to: node, from: user.host) else {
                return
            }
            etcd = connection
        }
        guard let etcd else { return }
        if needsLogin, now >= nextLogin { return logIn(on: etcd) }
        guard token != nil else { return }
        if watch?.acceptsCalls != true { startWatch(on: node) }
        if choice < 3 { put(on: etcd) } else { range(on: etcd) }
    }

    private func request(
        _ operation: ACLOperation,
        _ type: ACLResourceType,
        on node: SimulatedNode
    ) -> Request {
        Request(
            user: user,
            token: type == .keyspace ? token?.id : nil,
            type: type,
            operation: operation,
            node: node,
            sentAt: now,
            known: .init(of: node)
        )
    }

    private func wrote(_ request: Request) throws(Violation) {
        try checker.served(request)
        mark(request.type == .topic ? .tenantRecordWritten : .tenantKeyWritten)
        if !isFaulty { unserved.removeAll { $0 == request.type } }
    }

    /// Now and then, the stored name of another tenant's resource.
    private func drawForeignName(_ name: String) -> String? {
        guard random.happens(permille: 150) else { return nil }
        mark(.foreignNameTried)
        return "\(random.pick(TenantsWorkload.tenants.filter { $0 != user.tenant }))/\(name)"
    }

    private func logIn(on connection: GRPCConnection) {
        nextLogin = now + 700_000_000
        let node = connection.node
        let stream = connection.start(.authenticate, keyspace: nil, token: nil) { [self] in
            let text = ByteSlice(try AuthenticateResponse(response: $0).token)
            guard let users = node.metadata?.users,
                let parsed = ClusterToken(.etcd, text: text, of: users)
            else { return }
            token = (text, parsed.id(of: users))
            needsLogin = false
        } onEnd: { _ in
        }
        let message = AuthenticateRequest(name: user.login, password: EtcdClient.password)
        if let stream { connection.send(message.encoded, on: stream, isLast: true) }
    }

    private func call(
        _ method: EtcdMethod,
        _ message: ByteSlice,
        as request: Request,
        on connection: GRPCConnection,
        keyspace: String? = nil,
        writing value: ByteSlice? = nil,
        onMessage: @escaping (ByteSlice) throws -> Void
    ) {
        let stream = connection.start(
            method,
            keyspace: keyspace,
            token: token?.text,
            onMessage: onMessage
        ) { [self] outcome in
            log("\(user.login): \(method) on node \(request.node.id): \(outcome)")
            if method == .watch { watch?.close() }
            guard case .status(let code, _) = outcome, code != .ok, keyspace == nil else { return }
            if code == .unauthenticated, random.happens(permille: 300) { needsLogin = true }
            try checker.failed(request, isDenial: code == .permissionDenied, writing: value)
        }
        if let stream { connection.send(message, on: stream, isLast: method != .watch) }
    }

    private func put(on connection: GRPCConnection) {
        let request = request(.write, .keyspace, on: connection.node)
        let value = checker.value(for: request)
        call(
            .put,
            PutRequest(key: Self.key, value: value).encoded,
            as: request,
            on: connection,
            writing: value
        ) { _ in
            try self.wrote(request)
        }
    }

    private func range(on connection: GRPCConnection) {
        let request = request(.read, .keyspace, on: connection.node)
        let message = RangeRequest(key: Self.key, serializable: random.happens(permille: 500))
        call(
            .range,
            message.encoded,
            as: request,
            on: connection,
            keyspace: drawForeignName("default")
        ) { [checker] in
            for pair in try RangeResponse(response: $0).kvs {
                try checker.delivered(pair.value, to: request)
            }
            try checker.served(request)
        }
    }

    private func startWatch(on node: SimulatedNode) {
        guard let connection = GRPCConnection(network, to: node, from: user.host) else { return }
        watch?.close()
        watch = connection
        let request = request(.read, .keyspace, on: node)
        let message = WatchRequest(requestUnion: .createRequest(WatchCreateRequest(key: Self.key)))
        call(.watch, message.encoded, as: request, on: connection) { [self] in
            let response = try WatchResponse(response: $0)
            for pair in response.events.compactMap(\.kv) {
                try checker.delivered(pair.value, to: request, mayWait: true)
            }
            if response.canceled { watch?.close() }
        }
    }

    /// Looks the leader up without a request, which a client that has lost its access could not.
    private func partitionLeader(knownTo node: SimulatedNode) -> SimulatedNode? {
        guard let image = node.metadata, let tenant = image.tenancy[name: user.tenant],
            let topic = image.topics(of: tenant).first(where: { $0.name.hasSuffix(Self.topic) })
        else { return nil }
        return network.cluster.leader(of: topic.partitions[0].group) ?? node
    }

    private func reuse(_ former: KafkaConnection?, for node: SimulatedNode) -> KafkaConnection? {
        if let former, former.isOpen, former.node === node { return former }
        former?.close()
        let connection = KafkaConnection(network, to: node, from: user.host)
        connection?.logIn(as: user.login, saltedPassword: Self.saltedPassword)
        return connection
    }

    private func createTopic(on node: SimulatedNode) {
        producer = reuse(producer, for: node)
        let topic = CreateTopicsRequest.Topic(
            name: ByteSlice(Self.topic),
            numPartitions: 1,
            replicationFactor: 3,
            configs: [.init(name: "retention.ms", value: "-1")]
        )
        producer?.send(
            CreateTopicsRequest(topics: [topic], timeoutMs: 10_000),
            timeout: Self.timeout
        ) {
            (response: CreateTopicsResponse?) in
            self.log("\(self.user.login): \(String(describing: response))")
        }
    }

    private func produce(on node: SimulatedNode) {
        producer = reuse(producer, for: node)
        let request = request(.write, .topic, on: node)
        let value = checker.value(for: request)
        var builder = BatchBuilder()
        builder.add(key: nil, value: value, timestamp: 1_000)
        let foreign = drawForeignName(Self.topic)
        let place = TopicPartition(topic: ByteSlice(foreign ?? Self.topic), partition: 0)
        producer?.send(ProduceRequest([.produce(place, builder.batch)]), timeout: Self.timeout) {
            [self] (response: ProduceResponse?) in
            let code = response?.topics.first?.partitions.first?.errorCode ?? .requestTimedOut
            log("\(user.login): produce on node \(node.id): \(code)")
            if let foreign {
                if code == .none {
                    throw Violation(.tenantIsolation, "\(user.login) writes to \(foreign)")
                }
            } else if code == .none {
                try wrote(request)
            } else {
                try checker.failed(
                    request,
                    isDenial: code == .topicAuthorizationFailed,
                    writing: value
                )
            }
        }
    }

    private func fetch(on node: SimulatedNode) {
        guard !isFetching, let connection = reuse(consumer, for: node) else { return }
        consumer = connection
        isFetching = true
        let request = request(.read, .topic, on: node)
        let place = TopicPartition(topic: ByteSlice(Self.topic), partition: 0)
        let call = FetchCall(
            place: place,
            offset: Offset(offset),
            isolation: .readUncommitted,
            bytesMax: 1 << 20
        )
        let message = FetchRequest([.fetch(call)], maxWaitMs: 2_000) { _ in -1 }
        connection.send(message, timeout: Self.timeout) { [self] (response: FetchResponse?) in
            isFetching = false
            let partition = response?.topics.first?.partitions.first
            guard let partition, partition.errorCode == .none else {
                return try checker.failed(
                    request,
                    isDenial: partition?.errorCode == .topicAuthorizationFailed
                )
            }
            try checker.served(request)
            for batch in try StoredBatch.all(in: partition.records?.joined ?? .empty) {
                offset = batch.lastOffset.number + 1
                let value = ObservedBatch.records(of: batch)?.first?.value ?? .empty
                try checker.delivered(value, to: request, mayWait: true)
            }
            if clientsAreActive, partition.records?.count ?? 0 > 0 { fetch(on: node) }
        }
    }
}
