import MartletController
import MartletEnvironment
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletKafkaFront

/// A node with a Kafka front on each shard, and a disk that completes every write at once.
///
/// Several of them make a `BrokerCluster`.
final class Broker {
    let node: InMemoryNode

    /// The shard of the next connection; like a real listener, the broker takes them in turn.
    private var nextShard = 0

    static let wallTime: Int64 = 1_700_000_000_000

    /// Without a `disk`, no segments are written and all records stay in memory.
    init(
        _ id: NodeID,
        of nodes: [NodeID],
        settings: KafkaFrontSettings = KafkaFrontSettings(),
        recordMemoryBytes: Int = 256 << 20,
        partitionStateBytes: Int = .max,
        disk: BrokerDisk? = nil,
        tokens: (any TokenVerifier)? = nil,
        schemas: (any SchemaIDVerifier)? = nil
    ) {
        var shardSettings = ShardSettings()
        shardSettings.recordMemoryBytes = recordMemoryBytes
        shardSettings.partitionStateBytes = partitionStateBytes
        var runtime = RuntimeSettings.inMemory(id, of: nodes)
        runtime.registersNode = false
        runtime.tokens = tokens
        node = InMemoryNode(
            runtime,
            shardCount: ShardCounts.current,
            shardSettings: shardSettings,
            random: CountingRandom(),
            fronts: [KafkaFront.factory(settings: settings, schemas: schemas)]
        )
        node.clock.milliseconds = Self.wallTime
        for storage in node.storage { disk?.attach(to: storage) }
    }

    /// The home shard and its front.
    var shard: Shard { node.home }
    var front: KafkaFront { node.front(KafkaFront.self) }

    var fronts: [KafkaFront] { node.shards.map { $0.front(KafkaFront.self) } }
    var workers: ManualWorkers { node.workers }

    /// The shard that holds a group.
    func owner(of group: GroupID) -> Shard {
        node.shards[front.context.router.owner(of: group).number].shard
    }

    /// The bytes of unsent responses on all shards.
    var responseBytes: Int { fronts.reduce(0) { $0 + $1.context.buffers.responses.localBytes } }

    var evictionCount: Int { fronts.reduce(0) { $0 + Int($1.context.counters.evictions) } }

    var requestCount: Int { fronts.reduce(0) { $0 + Int($1.context.counters.requests) } }

    /// The front for a new connection.
    func nextFront() -> KafkaFront {
        nextShard = (nextShard + 1) % node.shards.count
        return fronts[nextShard]
    }

    convenience init(
        isFounded: Bool = true,
        isRegistered: Bool = true,
        settings: KafkaFrontSettings = KafkaFrontSettings(),
        recordMemoryBytes: Int = 256 << 20,
        partitionStateBytes: Int = .max,
        disk: BrokerDisk? = nil,
        schemas: (any SchemaIDVerifier)? = nil
    ) {
        let id = NodeID(7)
        self.init(
            id,
            of: [id],
            settings: settings,
            recordMemoryBytes: recordMemoryBytes,
            partitionStateBytes: partitionStateBytes,
            disk: disk,
            schemas: schemas
        )
        while shard.status(.control)?.isLeader != true { pass(milliseconds: 50) }
        if isFounded { found() }
        if isRegistered { register() }
    }

    /// The cluster has its members.
    func found() {
        let member = MemberRecord(id: shard.node, peerURLs: ["http://127.0.0.1:2380"])
        shard.propose(.membersFounded([member]))
        turn()
    }

    /// Each node is in another.
    var rack: String { "zone-\(shard.node)" }

    /// Whether the listener that clients connect to requires a password.
    var requiresPassword = false

    /// Registers the node with the default listener, followed by `endpoints`.
    func register(also endpoints: [KafkaEndpoint] = [], replicaCapacity: Int? = nil) {
        var record = NodeRecord(
            id: shard.node,
            name: "n\(shard.node)",
            peerAddress: "",
            clientURLs: [],
            kafkaAddress: "127.0.0.1:\(9_092 + (shard.node.number - 1) % 3)",
            rack: rack
        )
        record.replicaCapacity = replicaCapacity
        if !endpoints.isEmpty {
            record.kafkaEndpoints = record.advertisedKafkaEndpoints + endpoints
        }
        shard.propose(.nodeRegistered(record))
        turn()
    }

    func pass(milliseconds: Int) { node.advance(milliseconds: milliseconds) }

    func passTick() { node.tick() }

    /// Runs at least one turn on each shard, and more until none has work.
    func turn() {
        for shard in node.shards { shard.requestTurn() }
        node.settle()
    }

    /// A topic whose partitions are led here.
    func create(_ name: String, partitions: Int32 = 1, _ configs: [String: String] = [:]) throws {
        let client = Client(self)
        let topic = CreateTopicsRequest.Topic(
            name: ByteSlice(name),
            numPartitions: partitions,
            replicationFactor: 1,
            configs: configs.sorted { $0.key < $1.key }.map {
                CreateTopicsRequest.Config(name: $0.key, value: $0.value)
            }
        )
        let response: CreateTopicsResponse = try client.ask(
            CreateTopicsRequest(topics: [topic], timeoutMs: 0),
            version: 7
        )
        try #require(response.topics.first?.errorCode == KafkaErrorCode.none)
        pass(milliseconds: 1_000)
    }
}

extension ProduceRequest {
    /// One batch for one partition.
    init(
        _ batch: ByteSlice,
        to topic: ByteSlice,
        partition: Int32 = 0,
        transactionalID: ByteSlice? = nil,
        acks: Int16 = -1
    ) {
        let records = Partition(index: partition, records: RecordsPayload(batch))
        self.init(
            transactionalID: transactionalID,
            acks: acks,
            timeoutMs: 1_000,
            topics: [Topic(name: topic, partitions: [records])]
        )
    }
}

/// A connection to a broker.
final class Client {
    private let broker: Broker
    let front: KafkaFront
    let session: KafkaSession
    let channel: MemoryChannel
    var clientID: ByteSlice = "test"
    private var lastCorrelation: Int32 = 0
    private var received: [UInt8] = []

    /// Connects to the given shard, or to the broker's next one.
    init(
        _ broker: Broker,
        listener name: String = KafkaEndpoint.defaultName,
        isEncrypted: Bool = false,
        from address: String? = nil,
        on shard: Int? = nil
    ) {
        let listener = KafkaListener(
            name: name,
            isEncrypted: isEncrypted,
            requiresPassword: broker.requiresPassword
        )
        self.broker = broker
        front = shard.map { broker.fronts[$0] } ?? broker.nextFront()
        session = KafkaSession(front, listener: listener)
        let peer = address.map { SessionPeer(host: $0, isLoopback: $0 == "127.0.0.1") }
        channel = MemoryChannel(session, peer: peer)
    }

    var isOpen: Bool { channel.isOpen && !channel.isOutputClosed }

    /// Lets the socket take `count` more bytes before it is full; it takes the last write whole.
    func reads(atMost count: Int) {
        channel.highWaterBytes = 0
        received += channel.takeOutput()
        channel.highWaterBytes = count
        settle()
    }

    /// Runs the broker until it has read all that it wants to read from this client.
    func settle() {
        repeat { broker.node.settle() } while channel.poll()
    }

    /// Sends a request, and does not wait for the answer.
    @discardableResult
    func send(_ request: some KafkaMessage, version: Int16) throws -> Int32 {
        try send(encode(request, version: version))
        return lastCorrelation
    }

    /// The frame of the next request.
    func encode(_ request: some KafkaMessage, version: Int16) -> [UInt8] {
        lastCorrelation += 1
        var writer = KafkaWriter()
        writer.request(
            request,
            KafkaRequestHeader(
                api: type(of: request).api,
                version: version,
                correlationID: lastCorrelation,
                clientID: clientID
            )
        )
        return writer.joined().array
    }

    func send(_ bytes: [UInt8]) throws {
        channel.send(bytes)
        settle()
    }

    /// The next answer, if it has come.
    func answer<Response: KafkaMessage>(
        version: Int16,
        correlation: Int32? = nil
    ) throws -> Response? {
        settle()
        reads(atMost: max(0, channel.highWaterBytes - channel.outputByteCount))
        guard received.count >= 4 else { return nil }
        let length = received[..<4].reduce(0) { $0 << 8 | Int($1) }
        guard received.count >= 4 + length else { return nil }
        let frame = ByteSlice(Array(received[4..<4 + length]))
        received.removeFirst(4 + length)
        var reader = KafkaReader(frame)
        let found = try reader.responseHeader(of: Response.api, version: version)
        if let correlation { #expect(found == correlation) }
        let response = try Response(decoding: &reader, version: version)
        try reader.finish()
        return response
    }

    func ask<Response: KafkaMessage>(
        _ request: some KafkaMessage,
        version: Int16
    ) throws -> Response {
        let correlation = try send(request, version: version)
        return try #require(try answerAfterElections(version: version, correlation: correlation))
    }

    /// The next answer; time passes for those that wait for the first leaders of new partitions.
    func answerAfterElections<Response: KafkaMessage>(
        version: Int16,
        correlation: Int32? = nil
    ) throws -> Response? {
        let waits = [.createTopics, .createPartitions, .metadata, .describeTopicPartitions]
            .contains(Response.api)
        for _ in 0..<(waits ? 10 : 0) {
            if let response: Response = try answer(version: version, correlation: correlation) {
                return response
            }
            broker.passTick()
        }
        return try answer(version: version, correlation: correlation)
    }

    /// The same of what workers have to look at, perhaps several times.
    func askWorkers<Response: KafkaMessage>(
        _ request: some KafkaMessage,
        version: Int16
    ) throws -> Response {
        try send(request, version: version)
        for _ in 0..<10 {
            if let response: Response = try answer(version: version) { return response }
            runWorkers()
        }
        return try #require(try answer(version: version))
    }

    func runWorkers() {
        broker.workers.runAll()
        settle()
    }
}

/// Chance that never repeats itself.
final class CountingRandom: RandomSource {
    private var last: UInt64 = 0

    func next() -> UInt64 {
        last += 1 << 32
        return last
    }
}
