internal import MartletCheckers
internal import MartletEtcdWire
internal import MartletModel

/// How a gRPC call ended.
enum GRPCOutcome {
    case status(GRPCStatusCode, String)
    /// The connection or the stream ended first, so the call may or may not have had an effect.
    case lost
}

/// The client side of gRPC over our own HTTP/2, on one simulated connection.
final class GRPCConnection: SimulationComponent {
    private struct Call {
        var reader = GRPCMessageReader(limit: 1 << 30)
        let onMessage: (ByteSlice) throws -> Void
        let onEnd: (GRPCOutcome) throws -> Void
    }

    /// The number of cancelled calls after which the client replaces the connection.
    private static let cancellationsMax = 200

    let context: SimulationContext
    private let connection: ClientConnection
    private let http = HTTP2Connection(role: .client)
    private var calls: [UInt32: Call] = [:]
    /// Callbacks that wait until the HTTP/2 parser has returned.
    private var deferred: [SimulationContext.Action] = []
    private var isClosed = false
    private var cancelledCount = 0

    init?(_ network: ClientNetwork, to node: SimulatedNode, from host: String) {
        guard let connection = network.connect(to: node, .etcd, from: host) else { return nil }
        context = network.context
        self.connection = connection
        connection.onBytes = { self.receive($0) }
        connection.onClose = { self.fail() }
    }

    var node: SimulatedNode { connection.node }
    var acceptsCalls: Bool { !isClosed && http.canStartRequest }

    /// Whether the client reads from the connection.
    var isReading: Bool {
        get { connection.isReading }
        set { connection.isReading = newValue }
    }

    /// Starts a call, or returns nil if the connection accepts no more.
    func start(
        _ method: EtcdMethod,
        keyspace: String?,
        token: ByteSlice?,
        onMessage: @escaping (ByteSlice) throws -> Void,
        onEnd: @escaping (GRPCOutcome) throws -> Void
    ) -> StreamID? {
        var request = OutgoingRequest(path: ByteSlice(method.path), authority: "simulated")
        request.fields = keyspace.map { [HeaderField("martlet-keyspace", ByteSlice($0))] } ?? []
        request.secrets = token.map { [HeaderField("token", $0)] } ?? []
        guard !isClosed, let stream = http.startRequest(request) else { return nil }
        calls[stream.rawValue] = Call(onMessage: onMessage, onEnd: onEnd)
        return stream
    }

    func send(_ message: ByteSlice, on stream: StreamID, isLast: Bool) {
        if isLast { http.finishRequest(stream, message) } else { http.sendMessage(stream, message) }
        flush()
    }

    /// Ends a call without its callbacks.
    func cancel(_ stream: StreamID) {
        guard calls.removeValue(forKey: stream.rawValue) != nil else { return }
        http.reset(stream, .cancel)
        flush()
        // A late response on a stream whose reset HTTP/2 no longer remembers is a connection error
        // (RFC 9113, section 5.1), which would not be the server's fault.
        cancelledCount += 1
        if cancelledCount == Self.cancellationsMax { fail() }
    }

    /// Closes the connection without the callbacks of its calls.
    func close() {
        isClosed = true
        calls = [:]
        deferred = []
        connection.close()
    }

    private func flush() {
        while http.hasOutput {
            connection.send(http.takeOutput())
            http.resumeSending(into: self)
        }
    }

    private func receive(_ bytes: [UInt8]) {
        ByteSlice(bytes).withUnsafeBytes {
            http.receive($0, atMilliseconds: now / 1_000_000, into: self)
        }
        flush()
        runDeferred()
        if http.isClosed { fail() }
    }

    private func fail() {
        isClosed = true
        for stream in calls.keys.sorted() { end(StreamID(stream), .lost) }
        connection.close()
        runDeferred()
    }

    private func runDeferred() {
        while !deferred.isEmpty { context.verify(deferred.removeFirst()) }
    }

    private func end(_ stream: StreamID, _ outcome: GRPCOutcome) {
        guard let call = calls.removeValue(forKey: stream.rawValue) else { return }
        deferred.append { try call.onEnd(outcome) }
    }

    private func end(_ stream: StreamID, _ status: GRPCStatusCode?, _ message: String) {
        guard let status else { return reject("a response has no gRPC status") }
        end(stream, .status(status, message))
    }

    private func reject(_ reason: String) {
        let violation = Violation(.wireProtocol, "node \(node.id): \(reason)")
        deferred.append { throw violation }
    }
}

extension GRPCConnection: HTTP2EventSink {
    func responseStarted(_ stream: StreamID, _ head: ResponseHead) {
        if head.endStream { end(stream, head.grpcStatus, head.grpcMessage) }
    }

    func bodyReceived(_ stream: StreamID, _ bytes: UnsafeRawBufferPointer, endStream: Bool) {
        guard var call = calls.removeValue(forKey: stream.rawValue) else { return }
        let onMessage = call.onMessage
        do throws(GRPCFramingError) {
            try call.reader.receive(bytes) { bytes in
                let message = ByteSlice(copying: bytes)
                deferred.append { try onMessage(message) }
            }
        } catch {
            reject(error.message)
        }
        calls[stream.rawValue] = call
    }

    func trailersReceived(_ stream: StreamID, _ trailers: ResponseTrailers) {
        end(stream, trailers.grpcStatus, trailers.grpcMessage)
    }

    func streamReset(_ stream: StreamID, _ code: HTTP2ErrorCode) { end(stream, .lost) }

    func connectionFailed(_ failure: HTTP2Failure) { reject(failure.reason) }
}
