internal import MartletController
public import MartletEtcdWire
internal import MartletFormats
public import MartletModel
public import MartletNodeRuntime

/// One gRPC connection: it turns HTTP/2 into calls and their responses back into HTTP/2.
///
/// The session reads and writes only while its channel is writable, so a client that does not read
/// stops being served instead of filling memory.
public final class EtcdSession: ProtocolSession {
    private enum Phase {
        case serving

        /// Input is discarded while the remaining output is written.
        case draining

        /// All output is written; the channel closes when the client does or its time is up.
        case closing
    }

    /// What an idle session takes to another shard; the session that it came from no longer uses any of it.
    public struct Detached: @unchecked Sendable {
        fileprivate let http: HTTP2Connection
        fileprivate let slot: ConnectionSlot?
        fileprivate let permits: ConnectionPermits
        fileprivate let affinity: ShardAffinity
    }

    private static let paths = PathTable(EtcdMethod.allCases.map(\.path))

    /// The length of the client's connection preface (RFC 9113, section 3.4).
    private static let prefaceBytes = 24

    private let front: EtcdFront
    private let context: ShardContext
    private let registry: ConnectionRegistry
    private let connection: ClientConnection
    private let http: HTTP2Connection
    private var channel: (any SessionChannel)?
    private var phase = Phase.serving
    private var missingPrefaceBytes = EtcdSession.prefaceBytes

    /// The size of the last write, which the channel holds while it is not writable.
    private var writtenBytes = 0

    /// Nil until a request arrives that is not gRPC.
    private var gateway: HTTP2Gateway?

    /// Headers that have arrived in part are charged as a request is.
    private var headerBytes = 0 {
        didSet {
            if headerBytes != oldValue {
                connection.charges.addRequestBytes(headerBytes - oldValue)
            }
        }
    }

    /// The client has shut down its sending side; the connection closes after the last response.
    private var isInputClosed = false

    /// When the connection is closed if the client has not started it or is not finishing it.
    private var closeAt: Instant?

    /// The name in the client's certificate, read once the handshake is known to be complete.
    private lazy var certificateName = channel?.certificateName

    /// Asks for a later ``detach()`` and a move to a shard; nil if the channel cannot move.
    public var requestMove: ((ShardID) -> Void)?
    private var isPausedForMove = false
    private var formerSlot: ConnectionSlot?

    public init(_ front: EtcdFront, resuming former: Detached? = nil) {
        self.front = front
        context = front.context
        registry = front.connections
        connection = ClientConnection(front)
        http =
            former?.http
            ?? HTTP2Connection(
                role: .server,
                settings: context.settings.connectionSettings,
                paths: Self.paths
            )
        guard let former else { return }
        (missingPrefaceBytes, formerSlot) = (0, former.slot)
        (connection.permits, connection.affinity) = (former.permits, former.affinity)
        connection.permits.forgetCalls()
    }

    /// Whether the session has no call and no output, so that it can continue on another shard.
    public var isDetachable: Bool {
        channel != nil && phase == .serving && !isInputClosed && http.streamCount == 0
            && !http.hasOutput && !context.isShuttingDown
    }

    /// Ends this session without a word to the client.
    public func detach() -> Detached {
        precondition(isDetachable, "the session is in use")
        (channel, requestMove, headerBytes) = (nil, nil, 0)
        gateway.take()?.forgetAll()
        defer { connection.close() }
        return Detached(
            http: http,
            slot: connection.charges.slot,
            permits: connection.permits,
            affinity: connection.affinity
        )
    }

    public var allowsHalfClosure: Bool { true }

    public var acceptsInput: Bool {
        phase != .serving || channel?.isWritable == true && !isPausedForMove
    }

    public func channelOpened(_ channel: any SessionChannel) {
        connection.recorder.tracked = channel.peer?.tracked
        guard connection.open(self, host: channel.peer?.host) else { return channel.close() }
        self.channel = channel
        if let slot = formerSlot.take() { return connection.charges.open(keeping: slot) }
        restartCloseTimeout()
    }

    public func receive(_ bytes: UnsafeRawBufferPointer) {
        guard channel != nil, phase == .serving else { return }
        context.readClock()
        context.counters.receivedBytes &+= UInt64(bytes.count)
        if missingPrefaceBytes > 0 {
            missingPrefaceBytes -= bytes.count
            if missingPrefaceBytes <= 0 { closeAt = nil }
        }
        connection.inflater.beginRead()
        http.receive(bytes, atMilliseconds: milliseconds, into: self)
        headerBytes = channel == nil ? 0 : http.incompleteHeaderBytes
        if headerBytes > 0, connection.charges.exceedsRequestShare { connection.evict() }
    }

    public func readCompleted() { flushNow() }

    public func channelBecameWritable() {
        context.readClock()
        if isInputClosed { restartCloseTimeout() }
        flushNow()
    }

    public func inputClosed() {
        isInputClosed = true
        guard phase != .closing else {
            channel?.closeWhenFlushed()
            return
        }
        context.readClock()
        // The client can no longer extend a window, so a response may stall for good.
        restartCloseTimeout()
        connection.inputClosed()
        // A client that has exited answers with a reset, which frees its responses at once.
        if http.streamCount > 0 { http.ping(0) }
        flushNow()
    }

    public func channelClosed() {
        guard channel != nil else { return }
        (channel, headerBytes) = (nil, 0)
        http.goAway(.noError, "connection closed")
        gateway.take()?.forgetAll()
        connection.close()
    }

    private var milliseconds: UInt64 { context.now.number / 1_000_000 }

    private func flushNow() {
        connection.scheduleFlush()
        registry.flush()
    }

    /// Moves to the shard of the calls if the session is idle, or else pauses input so that it will be.
    private func approach(_ target: ShardID) {
        if isDetachable {
            connection.affinity.restart(afterAttempt: true)
            requestMove?(target)
        } else if connection.affinity.wantsPause {
            isPausedForMove = http.queuedBytes == 0 && connection.hasOnlyShortCalls
            connection.requestTick()
            if !isPausedForMove { connection.affinity.restart(afterAttempt: false) }
        }
    }

    private func restartCloseTimeout() { closeAt = context.now + Limits.silenceNanosecondsMax }

    /// Closes once the socket has taken all output; closing at once would drop the rest.
    private func closeAfterOutput(_ channel: any SessionChannel) {
        if phase == .serving {
            phase = .draining
            restartCloseTimeout()
        }
        guard phase == .draining, !http.hasOutput else { return }
        phase = .closing
        if isInputClosed { channel.closeWhenFlushed() } else { channel.closeOutput() }
    }
}

extension EtcdSession: CallTransport {
    func sendHeaders(on stream: StreamID) {
        if gateway?.serves(stream) != true { http.respondHeaders(stream) }
    }

    func sendReply(on stream: StreamID, _ encode: (inout ByteWriter) -> Void) {
        if let gateway, gateway.serves(stream) {
            _ = gateway.sendMessage(on: stream, encode)
            return gateway.end(stream, .ok)
        }
        http.respondUnary(stream, encode)
    }

    func sendMessage(on stream: StreamID, _ encode: (inout ByteWriter) -> Void) -> Bool {
        if let gateway, gateway.serves(stream) { return gateway.sendMessage(on: stream, encode) }
        return http.sendMessage(stream, encode)
    }

    func sendBody(on stream: StreamID, _ bytes: ByteSlice) -> Bool {
        if let gateway, gateway.serves(stream) { return gateway.sendBody(on: stream, bytes) }
        return http.sendBody(stream, bytes, endStream: false)
    }

    func end(_ stream: StreamID, _ status: GRPCStatus) {
        if let gateway, gateway.serves(stream) { return gateway.end(stream, status) }
        let reason = status.code == .ok ? nil : status.reason
        http.sendTrailers(
            stream,
            status.code,
            status.message,
            reason: reason,
            detail: status.detail
        )
    }

    func isWritable(_ stream: StreamID) -> Bool { http.isWritable(stream) }

    var queuedBytes: Int {
        http.queuedBytes + http.outputCount + (channel?.isWritable == false ? writtenBytes : 0)
    }

    func dropChannel() { channel?.close() }

    func flush() {
        guard let channel else { return }
        if phase == .serving { http.answerBandwidthPing(atMilliseconds: milliseconds) }
        var hasWritten = false
        while http.hasOutput, channel.isWritable {
            http.drainOutput { bytes in
                context.counters.sentBytes &+= UInt64(bytes.count)
                writtenBytes = bytes.count
                channel.write(bytes)
            }
            hasWritten = true
            http.resumeSending(into: self)
        }
        if hasWritten { channel.flush() }
        if http.isClosed || http.isDrained || isInputClosed && http.streamCount == 0 {
            closeAfterOutput(channel)
        }
        isPausedForMove = false
        if let target = connection.affinity.target, requestMove != nil { approach(target) }
        channel.resumeReading()
    }

    func tick() {
        // A slow call must not hold up those behind it.
        if exchange(&isPausedForMove, with: false) {
            connection.affinity.restart(afterAttempt: true)
            channel?.resumeReading()
        }
        if phase == .serving, http.answerBandwidthPing(atMilliseconds: milliseconds) {
            connection.scheduleFlush()
        }
        if let closeAt, context.now >= closeAt { channel?.close() }
    }

    func beginShutdown() {
        guard missingPrefaceBytes <= 0 else {
            channel?.close()
            return
        }
        http.beginShutdown()
        connection.scheduleFlush()
    }

    func finishShutdown() {
        http.finishShutdown()
        connection.scheduleFlush()
    }
}

extension EtcdSession: HTTP2EventSink {
    public func requestStarted(_ stream: StreamID, _ head: RequestHead) {
        if head.path == nil, head.contentType != .grpc {
            gateway =
                gateway ?? HTTP2Gateway(front, connection, http, certificateName: certificateName)
            gateway?.begin(stream, hasBody: !head.endStream)
            return
        }
        guard let method = method(of: stream, head) else { return connection.scheduleFlush() }
        if let error = headerError(head) { return connection.reject(method, on: stream, error) }
        let metadata = Metadata(session: self, hasKeyspaceHeader: head.keyspaceHeaderCount > 0)
        var timeout: UInt64?
        if case .after(let nanoseconds) = head.timeout { timeout = nanoseconds }
        let call = connection.begin(
            method,
            on: stream,
            keyspace: head.namesKeyspace ? metadata.keyspace : nil,
            timeoutNanoseconds: timeout,
            trace: beginTrace(head),
            metadata
        )
        guard let call else { return }
        http.setTag(call.number, of: stream)
        if head.isCompressed { connection.allowCompression(for: call) }
        if head.endStream { connection.halfClose(call) }
    }

    public func bodyReceived(_ stream: StreamID, _ bytes: UnsafeRawBufferPointer, endStream: Bool) {
        if gateway?.receive(bytes, isLast: endStream, on: stream) == true { return }
        connection.receive(body: bytes, isLast: endStream, for: taggedCall(stream))
    }

    public func streamReset(_ stream: StreamID, _ code: HTTP2ErrorCode) {
        gateway?.forget(stream)
        if let call = connection.call(on: stream) { connection.cancel(call) }
    }

    public func streamWritable(_ stream: StreamID) { connection.becameWritable(taggedCall(stream)) }

    public func connectionFailed(_ failure: HTTP2Failure) {
        gateway?.forgetAll()
        connection.cancelAll()
        connection.scheduleFlush()
    }

    /// A request with several `traceparent` headers starts a new trace.
    private func beginTrace(_ head: RequestHead) -> RequestTrace {
        guard head.traceParentCount == 1 else { return context.tracer.begin(at: context.moment) }
        let parent = http.currentHeader("traceparent").flatMap(TraceParent.init(parsing:))
        return context.tracer.begin(at: context.moment, parent: parent) {
            guard http.currentHeader("tracestate") != nil else { return nil }
            let values = http.currentHeaders.filter { $0.name == "tracestate" }.map(\.value.text)
            return ByteSlice(values.joined(separator: ","))
        }
    }

    private func taggedCall(_ stream: StreamID) -> SlotID { SlotID(number: http.tag(of: stream)) }

    /// The request's method; if it has none, the request is answered as grpc-go does.
    private func method(of stream: StreamID, _ head: RequestHead) -> EtcdMethod? {
        guard head.contentType == .grpc, head.method == .post else {
            http.respond(stream, status: 415, [], .empty)
            return nil
        }
        if let method = head.path.flatMap({ UInt8(exactly: $0) }).flatMap(EtcdMethod.init) {
            return method
        }
        let path = http.currentHeader(":path")?.screenedText ?? ""
        end(stream, .unknownMethod(path, services: EtcdMethod.services))
        return nil
    }

    private func headerError(_ head: RequestHead) -> GRPCStatus? {
        if head.isCompressed, let encoding = http.currentHeader("grpc-encoding"), encoding != "gzip"
        {
            return .unknownEncoding(encoding.screenedText)
        }
        if head.timeout == .malformed { return .malformedTimeout }
        guard head.keyspaceHeaderCount > 1 else { return nil }
        let names = http.currentHeaders.filter { $0.name == "martlet-keyspace" }.map(\.value)
        return names.allSatisfy { $0 == names.first } ? nil : ErrorMapping.conflictingKeyspaces
    }

    /// The headers of the request that is starting; valid only during `requestStarted`.
    private struct Metadata: CallMetadata {
        let session: EtcdSession
        let hasKeyspaceHeader: Bool

        /// The header `martlet-keyspace` takes precedence over a host of the form `NAME.keyspace.…`.
        var keyspace: String? {
            header("martlet-keyspace")?.screenedText
                ?? keyspaceAuthority.flatMap(KeyspaceHost.init)?.keyspace
        }

        var authorization: ByteSlice? { header("token") ?? header("authorization") }

        var certificateName: String? { session.certificateName }

        var requiresLeader: Bool { header("hasleader") == "true" }

        var keyspaceAuthority: String? {
            hasKeyspaceHeader ? nil : (header(":authority") ?? header("host"))?.screenedText
        }

        private func header(_ name: String) -> ByteSlice? { session.http.currentHeader(name) }
    }
}
