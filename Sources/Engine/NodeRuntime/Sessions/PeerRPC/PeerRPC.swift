internal import MartletEnvironment
public import MartletModel

/// One shard's endpoint for messages, calls and links between the fronts and features of two nodes.
///
/// Notes may be lost, duplicated or late. Any shard can send them, but most arrive on the home shard, so
/// most methods are served and called there. The type does no I/O, and is deterministic given its clock.
public final class PeerRPC {
    /// How long each attempt of a call waits for the response.
    static let attemptNanoseconds: UInt64 = 2_000_000_000

    /// The pending calls of one method; further ones fail at once.
    static let callsPerMethodMax = 100_000

    private struct Server<Method: PeerMethod> {
        let execute: (Method, @escaping (Method.Response) -> Void) -> Void
    }

    public let pending: PendingCalls

    /// The notes that were dropped as unknown or invalid, as those of a later version are.
    public private(set) var invalidCount: UInt64 = 0

    let clock: any Clock
    let requestTurn: () -> Void
    private(set) var streams = FlushList<PeerStream>()
    private let node: NodeID
    private let transmit: (ByteSlice, NodeID) -> Void

    /// The dispatch table, indexed by kind; a handler returns whether it could decode the note.
    private var handlers = [((ByteSlice, NodeID) -> Bool)?](repeating: nil, count: 256)
    private var servers: [PeerMessageKind: Any] = [:]

    init(
        node: NodeID,
        shard: ShardID,
        boots: UInt64,
        clock: any Clock,
        transmit: @escaping (ByteSlice, NodeID) -> Void,
        requestTurn: @escaping () -> Void
    ) {
        self.node = node
        self.clock = clock
        self.transmit = transmit
        self.requestTurn = requestTurn
        pending = PendingCalls(shard: shard, boots: boots)
    }

    /// Sets the only handler of a kind of message.
    public func handle<Message: PeerMessage>(
        _ type: Message.Type,
        _ handler: @escaping (Message, NodeID) -> Void
    ) {
        let index = Int(type.kind.rawValue)
        precondition(handlers[index] == nil, "\(type.kind) already has a handler")
        handlers[index] = { note, peer in
            guard let message = try? Message(decoding: note) else { return false }
            handler(message, peer)
            return true
        }
    }

    /// Sets the implementation of a method, which must reply once to each request, on this shard.
    public func serve<Method: PeerMethod>(
        _ type: Method.Type,
        _ execute: @escaping (Method, _ reply: @escaping (Method.Response) -> Void) -> Void
    ) {
        serve(type, execute, forwardingResponses: { _, _, _ in })
    }

    /// Serves a method that every shard calls; `forward` must pass a note to that shard's `receive`.
    public func serve<Method: PeerMethod>(
        _ type: Method.Type,
        _ execute: @escaping (Method, _ reply: @escaping (Method.Response) -> Void) -> Void,
        forwardingResponses forward: @escaping (_ note: ByteSlice, NodeID, ShardID) -> Void
    ) {
        servers[type.kind] = Server(execute: execute)
        handle(PeerCall<Method>.self) { [self] call, peer in
            switch call {
            case .request(let id, let request):
                execute(request) { self.send(PeerCall<Method>.response(id: id, $0), to: peer) }
            case .response(let id, _):
                let origin = PendingCalls.origin(of: id)
                guard origin == pending.shard else { return forward(call.encoded, peer, origin) }
                pending.deliver(call, from: peer, to: id)
            }
        }
    }

    /// Sends a message to another node, once.
    public func send(_ message: some PeerMessage, to peer: NodeID) {
        send(note: message.encoded, to: peer)
    }

    /// Sends a message that is already encoded.
    public func send(note: ByteSlice, to peer: NodeID) {
        transmit(note, peer)
        requestTurn()
    }

    /// Calls a method that this node also serves; a call to this node is direct, and has no deadline.
    ///
    /// `completion` runs once, possibly before this returns. It gets nil if no attempt was answered in
    /// time, in which case the request may still take effect.
    public func call<Method: PeerMethod>(
        _ request: Method,
        at peer: NodeID,
        attempts: Int = 1,
        completion: @escaping (Method.Response?) -> Void
    ) {
        guard peer != node else {
            guard let server = servers[Method.kind] as? Server<Method> else {
                return completion(nil)
            }
            return server.execute(request) { completion(.some($0)) }
        }
        var (attemptsLeft, deadline) = (attempts, Instant.zero)
        let id = pending.begin(PeerCall<Method>.self, limit: Self.callsPerMethodMax) {
            [self] id, input in
            if let input {
                guard input.node == peer, case .response(_, let response) = input.event,
                    request.accepts(response)
                else { return deadline }
                completion(.some(response))
                return nil
            }
            guard attemptsLeft > 0 else {
                completion(nil)
                return nil
            }
            (attemptsLeft, deadline) = (attemptsLeft - 1, clock.now + Self.attemptNanoseconds)
            send(PeerCall.request(id: id, request), to: peer)
            return deadline
        }
        if id == nil { completion(nil) }
    }

    /// Calls a method at several nodes concurrently; the responses are in the order of `peers`.
    public func call<Method: PeerMethod>(
        _ request: Method,
        atEach peers: [NodeID],
        attempts: Int = 1,
        completion: @escaping ([Method.Response?]) -> Void
    ) {
        let results = ResultCollector(count: peers.count, completion: completion)
        for (slot, peer) in peers.enumerated() {
            call(request, at: peer, attempts: attempts) { results.set($0, at: slot) }
        }
    }

    /// Passes a note to its handler; it is dropped if this node has no front for it.
    public func receive(_ note: ByteSlice, from peer: NodeID) {
        let isValid = PeerMessageKind(of: note).map {
            handlers[Int($0.rawValue)]?(note, peer) ?? true
        }
        if isValid != true { invalidCount += 1 }
    }

    /// Transmits what the streams have queued.
    public func flush() { streams.flushAll() }

    /// Releases the handlers and pending calls of a shard that has stopped, since they retain its fronts.
    public func close() {
        (handlers, servers, streams) = (handlers.map { _ in nil }, [:], FlushList())
        pending.removeAll()
    }
}
