internal import DequeModule
internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
public import MartletOperations

extension EtcdFront: KeyspaceOperations {
    public func start(
        _ request: DirectRequest,
        output: @escaping (DirectOutput) -> Void
    ) -> any DirectCall {
        let transport = DirectTransport(request.kind, output)
        transport.start(request, on: self)
        return transport
    }
}

/// The caller's end of one direct call: it passes responses on as values, and runs the call's timer.
final class DirectTransport: DirectCall {
    private let kind: DirectRequest.Kind

    /// Nil once the call has ended.
    private var output: ((DirectOutput) -> Void)?

    /// Nil after the flush that follows the end, so that any thread may release this.
    private var open: (front: EtcdFront, connection: ClientConnection)?
    private var call: SlotID?

    /// When the call began, or a stream's reader last took an output.
    private var activeAt = Instant.zero

    /// The cost of each output that a stream's reader has not taken, oldest first, and their sum.
    private var unacknowledged: Deque<Int> = []
    private(set) var queuedBytes = 0

    /// Joins the parts of a large response from another node.
    private var reader = GRPCMessageReader(limit: Limits.responseBytesMax)

    fileprivate init(_ kind: DirectRequest.Kind, _ output: @escaping (DirectOutput) -> Void) {
        self.kind = kind
        self.output = output
    }

    fileprivate func start(_ request: DirectRequest, on front: EtcdFront) {
        let context = front.context
        // Such a shard runs no timers, so the call could wait forever.
        guard context.shard.isReady else { return finish(ErrorMapping.notCaughtUp) }
        guard !context.isShuttingDown else { return finish(ErrorMapping.stopped) }
        let connection = ClientConnection(front, directCall: request)
        guard connection.open(self, host: request.host) else {
            return finish(ErrorMapping.tooManyRequests)
        }
        open = (front, connection)
        context.readClock()
        activeAt = context.moment
        call = connection.begin(
            request.method,
            on: StreamID(1),
            keyspace: request.keyspace.map { ByteSlice($0).screenedText },
            timeoutNanoseconds: nil,
            trace: context.tracer.begin(at: context.moment),
            StoredCallMetadata(
                requiresLeader: request.requiresLeader,
                assertedIdentity: request.identity.isAnonymous ? nil : request.identity,
                isLarge: request.isLarge
            )
        )
        drive { connection, call in
            connection.receive(request: request.message, for: call)
            if case .unary = kind { connection.halfClose(call) }
        }
    }

    func send(_ message: ByteSlice) { drive { $0.receive(request: message, for: $1) } }

    func acknowledge() {
        drive { connection, call in
            let wasPaused = isPaused
            queuedBytes -= unacknowledged.popFirst() ?? 0
            activeAt = open?.front.context.moment ?? activeAt
            if wasPaused, !isPaused { connection.becameWritable(call) }
        }
    }

    func cancel() {
        output = nil
        drive { $0.cancel($1) }
    }

    func deliver(_ response: ResponseValue) { emit(.value(response.message), response.byteCount) }

    private var isPaused: Bool { queuedBytes >= Limits.directWindowBytes }

    /// Handles an input from the caller, which arrives between the shard's turns.
    private func drive(_ body: (ClientConnection, SlotID) -> Void) {
        guard let (front, connection) = open else { return }
        front.context.readClock()
        if let call { body(connection, call) }
        connection.scheduleFlush()
        front.flush()
    }

    private func emit(_ item: DirectOutput, _ byteCount: Int) {
        if case .stream = kind {
            unacknowledged.append(byteCount + Limits.hopOverheadBytes)
            queuedBytes += byteCount + Limits.hopOverheadBytes
        }
        output?(item)
    }

    private func finish(_ status: GRPCStatus) {
        output.take()?(.end(status.code == .ok ? nil : EtcdStatus(status)))
    }
}

// Only the responses of a forwarded call arrive as bytes.
extension DirectTransport: CallTransport {
    func sendHeaders(on stream: StreamID) {}

    func sendReply(on stream: StreamID, _ encode: (inout ByteWriter) -> Void) {
        _ = sendMessage(on: stream, encode)
        finish(.ok)
    }

    func sendMessage(on stream: StreamID, _ encode: (inout ByteWriter) -> Void) -> Bool {
        var writer = ByteWriter(capacity: 64)
        encode(&writer)
        let message = writer.slice
        emit(.encoded(message), message.count)
        return true
    }

    func sendBody(on stream: StreamID, _ bytes: ByteSlice) -> Bool {
        bytes.withUnsafeBytes { part in
            (try? reader.receive(part) { emit(.encoded(ByteSlice(copying: $0)), $0.count) }) != nil
        }
    }

    func end(_ stream: StreamID, _ status: GRPCStatus) { finish(status) }

    func isWritable(_ stream: StreamID) -> Bool { !isPaused }

    func dropChannel() {
        open = nil
        finish(ErrorMapping.directCallDropped)
    }

    func flush() { if output == nil { open.take()?.connection.close() } }

    func tick() {
        guard let (front, connection) = open else { return }
        let elapsed = Duration.nanoseconds(front.context.moment.number - activeAt.number)
        switch kind {
        case .unary(let timeout) where elapsed >= timeout:
            output.take()?(.timedOut)
            connection.scheduleFlush()
        case .stream(let interval?) where elapsed >= interval && unacknowledged.isEmpty:
            emit(.idle, 0)
        case .unary, .stream: return
        }
    }

    // The connection ends the call, and with it this transport.
    func beginShutdown() {}
    func finishShutdown() {}
}
