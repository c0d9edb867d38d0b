import MartletController
import MartletEtcdWire
import MartletGroups
import MartletModel
import MartletNodeRuntime
import MartletPeerWire
import Testing

@testable import MartletEtcdFront

/// Four nodes in memory, three of which hold the keyspace `orders`.
///
/// Forwarding notes travel on a network of their own, so that faults leave Raft alone.
final class ForwardingCluster {
    typealias Packet = (source: NodeID, target: NodeID, note: ByteSlice)

    static let fields = [("martlet-keyspace", "orders")]

    let nodes: [Node]
    var network: FaultyNetwork<Packet>

    /// Nodes that neither run nor receive anything.
    var stopped: [NodeID] = []

    /// Decides which forwarding notes are lost, besides the network's faults.
    var drops: (Packet) -> Bool = { _ in false }

    /// Decides, by source and bytes, which frames stay in the network for now.
    var delaysFrame: (NodeID, ByteSlice) -> Bool = { _, _ in false }

    /// Every forwarding note that was sent.
    private(set) var history: [Packet] = []
    private var frames: [(source: NodeID, target: NodeID, bytes: ByteSlice)] = []

    init(shardCount: Int = Node.defaultShardCount, seed: UInt64 = 1) throws {
        let ids = (1...4).map { NodeID(UInt64($0)) }
        nodes = ids.map { Node($0, of: ids, shardCount: shardCount) }
        network = FaultyNetwork(seed: seed)
        for (id, node) in zip(ids, nodes) {
            node.memory.send = { [unowned self] in frames.append((id, $1, $0.joined)) }
        }
        try wait { image?.isPlacementEnabled == true && image?.nodes.count == 4 }
        nodes[0].shard.propose(.placedKeyspaceCreated("orders", PlacementPolicy(replicas: 3)))
        try wait {
            nodes.allSatisfy { node in
                let keyspace = node.shard.metadata?.keyspace(named: "orders")
                return keyspace.flatMap { node.shard.leader(of: $0.group) } != nil
            }
        }
    }

    var running: [Node] { nodes.filter { !stopped.contains($0.shard.node) } }
    var image: MetadataImage? { running.first?.shard.metadata }
    var placement: ReplicatedGroup? { image?.keyspace(named: "orders")?.placed }

    /// A node without a replica.
    var origin: Node {
        nodes.first { placement?.holders.contains($0.shard.node) != true } ?? nodes[0]
    }

    /// The node that the last link was accepted by.
    var holder: Node {
        let accept = history.last {
            if case .link(.accept, _)? = (try? ForwardingMessage(decoding: $0.note))?.body {
                true
            } else {
                false
            }
        }
        return nodes.first { $0.shard.node == accept?.source } ?? nodes[0]
    }

    /// Delivers frames and notes until all nodes are idle, without advancing the time.
    func settle() {
        var isBusy = true
        while isBusy {
            for node in running { node.turn() }
            let sent = frames.filter { !delaysFrame($0.source, $0.bytes) }
            frames.removeAll { !delaysFrame($0.source, $0.bytes) }
            for frame in sent { divertNotes(of: frame.bytes, from: frame.source, to: frame.target) }
            let notes = network.takeDue()
            for note in notes { deliver(note) }
            isBusy = !sent.isEmpty || !notes.isEmpty
        }
    }

    func deliver(_ packet: Packet) {
        deliver([.note(packet.note)], from: packet.source, to: packet.target)
    }

    /// Advances the wall clocks as well as the monotonic ones.
    func pass(seconds: Int) {
        for _ in 0..<20 * seconds {
            for node in nodes { node.memory.clock.milliseconds += 50 }
            tick()
        }
    }

    /// Advances the time until the condition holds, for at most a minute.
    func wait(
        sourceLocation: SourceLocation = #_sourceLocation,
        until condition: () throws -> Bool
    ) throws {
        for _ in 0..<1_200 {
            if try condition() { return }
            settle()
            if try condition() { return }
            tick()
        }
        try #require(Bool(false), "timed out", sourceLocation: sourceLocation)
    }

    /// Waits for the end of a call.
    func finish(_ stream: StreamID, of client: TestClient) throws -> TestClient.Reply {
        try wait {
            try client.exchange()
            return client.reply(stream).status != nil
        }
        return client.reply(stream)
    }

    /// Starts a unary call in `orders`.
    func start(
        _ method: EtcdMethod,
        _ request: some WireMessage,
        by client: TestClient,
        token: String? = nil
    ) throws -> StreamID {
        let stream = client.open(
            method,
            fields: Self.fields + (token.map { [("token", $0)] } ?? [])
        )
        client.http.finishRequest(stream, request.encoded)
        try client.exchange()
        return stream
    }

    /// Makes a unary call in `orders`, which must succeed.
    func call<Response: WireMessage>(
        _ method: EtcdMethod,
        _ request: some WireMessage,
        by client: TestClient,
        token: String? = nil
    ) throws -> Response {
        let reply = try finish(start(method, request, by: client, token: token), of: client)
        try #require(reply.status == .ok, "\(method): \(reply.message)")
        return try Response(decoding: reply.messages[0])
    }

    /// Waits for `count` more messages of a stream.
    func take<Response: WireMessage>(
        _ count: Int,
        from stream: StreamID,
        of client: TestClient
    ) throws -> [Response] {
        try wait {
            try client.exchange()
            return client.reply(stream).messages.count >= count
        }
        return try client.take(stream)
    }

    /// Expects that the running nodes hold no calls, links or budget once idle links have expired.
    func expectClean(sourceLocation: SourceLocation = #_sourceLocation) {
        pass(seconds: 12)
        for front in running.flatMap(\.fronts) {
            let counts = [
                front.dispatcher.calls.count, front.dispatcher.forwarder.links.count,
                front.forwarding.inbound.count, front.context.budgets.requests.used,
                front.context.budgets.responses.used,
            ]
            #expect(counts == [0, 0, 0, 0, 0], sourceLocation: sourceLocation)
        }
    }

    func tick() {
        network.advance()
        for node in running { node.memory.tick() }
        settle()
    }

    private func divertNotes(of frame: ByteSlice, from source: NodeID, to target: NodeID) {
        guard var reader = try? PeerFrameReader(frame) else { return }
        var items: [PeerItem] = []
        while let item = try? reader.next() {
            guard case .note(let note) = item, PeerMessageKind(of: note) != nil else {
                items.append(item)
                continue
            }
            history.append((source, target, note))
            if !drops((source, target, note)) { network.send((source, target, note)) }
        }
        deliver(items, from: source, to: target)
    }

    private func deliver(_ items: [PeerItem], from source: NodeID, to target: NodeID) {
        guard !items.isEmpty, let node = running.first(where: { $0.shard.node == target }) else {
            return
        }
        var writer = PeerFrameWriter(source: source)
        for item in items { writer.append(item) }
        node.memory.runtime.receive(writer.finish().joined, from: source)
    }
}
