import Bytes
import Controller
import Environment
import Foundation
import Groups
import KafkaFront
import KafkaWire
import Model
import NIOCore
import NIOEmbedded
import RaftCore
import Testing

/// A cluster of one: the shard and its front as they run, with a disk that is always at once done.
///
/// Several of them make a `BrokerCluster`.
final class Broker {
    let shard: Shard
    let front: KafkaFront
    let workers = TestWorkers()
    private(set) var now = Instant(1_000_000_000)
    private var effects = ShardEffects()
    private var isTurning = false

    /// What it has to say to others goes here.
    var send: (OutgoingFrame) -> Void = { _ in }

    static let wallTime: Int64 = 1_700_000_000_000

    /// Where records go that memory lets go of; without it, nothing is saved.
    private let disk: BrokerDisk?

    init(
        _ id: NodeID,
        of nodes: [NodeID],
        settings: KafkaFrontSettings = KafkaFrontSettings(),
        recordMemoryBytes: Int = 256 << 20,
        disk: BrokerDisk? = nil
    ) {
        self.disk = disk
        var shardSettings = ShardSettings()
        shardSettings.recordMemoryBytes = recordMemoryBytes
        let configuration = GroupConfiguration(voters: nodes.map { ReplicaID($0.number) })
        shard = Shard(
            node: id,
            peers: nodes,
            boots: 1,
            settings: shardSettings,
            recovered: GroupSeed.ofNewCluster(configuration).map { RecoveredReplica(new: $0) },
            seed: id.number
        )
        front = KafkaFront(
            shard: shard,
            cluster: ClusterID(0xc1),
            random: CountingRandom(),
            wallClock: FixedWallClock(),
            settings: settings,
            workers: workers
        )
    }

    convenience init(
        isFounded: Bool = true,
        isRegistered: Bool = true,
        settings: KafkaFrontSettings = KafkaFrontSettings(),
        recordMemoryBytes: Int = 256 << 20,
        disk: BrokerDisk? = nil
    ) {
        let id = NodeID(7)
        self.init(
            id,
            of: [id],
            settings: settings,
            recordMemoryBytes: recordMemoryBytes,
            disk: disk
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
    func register(also endpoints: [KafkaEndpoint] = []) {
        var record = NodeRecord(
            id: shard.node,
            name: "n\(shard.node)",
            peerAddress: "",
            clientURLs: [],
            kafkaAddress: "127.0.0.1:\(9_092 + (shard.node.number - 1) % 3)",
            rack: rack
        )
        if !endpoints.isEmpty {
            record.kafkaEndpoints = record.advertisedKafkaEndpoints + endpoints
        }
        shard.propose(.nodeRegistered(record))
        turn()
    }

    /// Lets time pass, a tick at a time.
    func pass(milliseconds: Int) {
        for _ in 0..<max(1, milliseconds / 50) {
            passTick()
            turn()
        }
    }

    func passTick() {
        now = now + 50_000_000
        shard.advance(to: now)
        front.advance(to: now)
    }

    /// Takes turns until there is nothing left to do; who asks for one in a turn gets the next.
    func turn() {
        guard !isTurning else { return }
        isTurning = true
        defer { isTurning = false }
        repeat {
            shard.turn(into: &effects)
            for job in effects.journalJobs {
                if case .append = job { shard.completed(.appended(upTo: 0)) }
            }
            for frame in effects.frames { send(frame) }
            front.hear(effects.notes)
            disk?.carryOut(effects, for: shard)
            front.deliver(effects.streamCompletions, advanced: effects.advancedGroups)
        } while shard.hasWork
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
            CreateTopicsRequest(topics: [topic]),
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
    let channel = EmbeddedChannel()
    let system = SendingSystem()
    private var lastCorrelation: Int32 = 0
    private var received: [UInt8] = []

    /// An address counts for one machine; without one it is nobody's.
    init(
        _ broker: Broker,
        listener name: String = KafkaEndpoint.defaultName,
        isEncrypted: Bool = false,
        from address: String? = nil
    ) {
        let listener = KafkaListener(
            name: name,
            isEncrypted: isEncrypted,
            requiresPassword: broker.requiresPassword
        )
        self.broker = broker
        channel.remoteAddress = address.flatMap { try? SocketAddress(ipAddress: $0, port: 50_000) }
        try? channel.pipeline.syncOperations.addHandlers(
            system,
            KafkaConnection(broker.front, listener: listener)
        )
        try? channel.connect(to: SocketAddress(ipAddress: "127.0.0.1", port: 9092)).wait()
        broker.front.requestTurn = { broker.turn() }
    }

    var isOpen: Bool { channel.isActive }

    /// Makes room in a socket that takes no more: once it has got so many bytes it is full again.
    func reads(atMost count: Int) {
        system.room = count
        channel.isWritable = true
        channel.pipeline.fireChannelWritabilityChanged()
        channel.embeddedEventLoop.run()
    }

    /// Sends a request, and does not wait for the answer.
    @discardableResult
    func send(_ request: some KafkaMessage, version: Int16) throws -> Int32 {
        lastCorrelation += 1
        var writer = KafkaWriter()
        writer.request(
            request,
            KafkaRequestHeader(
                api: type(of: request).api,
                version: version,
                correlationID: lastCorrelation,
                clientID: "test"
            )
        )
        try send(writer.joined().array)
        return lastCorrelation
    }

    func send(_ bytes: [UInt8]) throws {
        try channel.writeInbound(ByteBuffer(bytes: bytes))
        channel.embeddedEventLoop.run()
    }

    /// The next answer, if it has come.
    func answer<Response: KafkaMessage>(
        version: Int16,
        correlation: Int32? = nil
    ) throws -> Response? {
        while let buffer = try channel.readOutbound(as: ByteBuffer.self) {
            received += buffer.readableBytesView
        }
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
        return try #require(try answer(version: version, correlation: correlation))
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
        channel.embeddedEventLoop.run()
    }
}

/// Does what the system does of files that are to be sent.
final class SendingSystem: ChannelOutboundHandler {
    typealias OutboundIn = IOData
    typealias OutboundOut = ByteBuffer

    private(set) var bytesFromFiles = 0
    private(set) var byteCount = 0

    /// Bytes until the socket is full; it takes the last piece whole.
    var room = Int.max

    /// The client takes nothing.
    var isStuck = false
    private var unsent: [(IOData, EventLoopPromise<Void>?)] = []

    /// As when the socket is closed.
    func failAll() {
        for (_, promise) in unsent { promise?.fail(ChannelError.ioOnClosedChannel) }
        unsent = []
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        guard !isStuck else { return unsent.append((unwrapOutboundIn(data), promise)) }
        var buffer = ByteBuffer()
        switch unwrapOutboundIn(data) {
        case .byteBuffer(let bytes): buffer = bytes
        case .fileRegion(let region):
            buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: region.readableBytes) { room in
                let count = try? region.fileHandle.withUnsafeFileDescriptor {
                    pread($0, room.baseAddress, region.readableBytes, region.readerIndex)
                }
                return max(0, count ?? 0)
            }
            bytesFromFiles += buffer.readableBytes
        }
        byteCount += buffer.readableBytes
        room -= min(room, buffer.readableBytes)
        if room == 0 { (context.channel as? EmbeddedChannel)?.isWritable = false }
        context.write(wrapOutboundOut(buffer), promise: promise)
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

final class FixedWallClock: WallClock {
    var milliseconds: Int64 { Broker.wallTime }
}
