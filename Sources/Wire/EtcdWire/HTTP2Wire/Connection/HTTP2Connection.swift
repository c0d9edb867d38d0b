public import MartletModel

/// One HTTP/2 connection (RFC 9113) with HPACK (RFC 7541), server or client, without I/O.
///
/// Bytes go in by `receive`, which calls the sink with what they mean; replies gather in one buffer
/// which the driver takes by `takeOutput` (or `drainOutput`, without an allocation) once a burst.
/// A unary gRPC request costs two calls of the sink and no allocation: its headers become numbers
/// (`RequestHead`), its message is a pointer into the input.
///
/// ```swift
/// static let paths = PathTable(["/etcdserverpb.KV/Range", "/etcdserverpb.KV/Put"])
///
/// final class Session: HTTP2EventSink {
///     let connection = HTTP2Connection(role: .server, paths: Session.paths)
///
///     func channelRead(_ bytes: UnsafeRawBufferPointer, milliseconds: UInt64) {
///         connection.receive(bytes, atMilliseconds: milliseconds, into: self)
///         flush()
///     }
///
///     func requestStarted(_ stream: StreamID, _ head: RequestHead) {
///         guard let path = head.path else {
///             connection.sendTrailers(stream, .unimplemented, "unknown method")  // trailers only
///             return
///         }
///         connection.setTag(UInt64(path), of: stream)      // the front's own number for a stream
///         // connection.currentHeader("token") gives any other header, during this call only
///     }
///
///     func bodyReceived(_ stream: StreamID, _ bytes: UnsafeRawBufferPointer, endStream: Bool) {
///         if endStream, case .message(let message) = GRPCMessageReader.whole(bytes, limit: max) {
///             connection.respondUnary(stream) { $0.raw(message) }  // HEADERS + DATA + trailers
///         } else {
///             // keep a GRPCMessageReader for the stream, see there
///         }
///     }
///
///     func streamReset(_ stream: StreamID, _ code: HTTP2ErrorCode) { /* forget the stream */ }
///
///     func connectionFailed(_ failure: HTTP2Failure) { /* forget all streams; flush; close */ }
///
///     /// Also after replies given outside of `receive`, once for all of them.
///     func flush() {
///         connection.answerBandwidthPing(atMilliseconds: clock.milliseconds)  // and on a timer
///         while connection.hasOutput, channel.isWritable {
///             connection.drainOutput { channel.write($0) }
///             connection.resumeSending(into: self)
///         }
///         if connection.isClosed { channel.close() }
///     }
/// }
/// ```
///
/// A watch sends `respondHeaders`, then `sendMessage` as often as it likes while
/// `isWritable(stream)`, and goes on at `streamWritable`. All sending functions return whether the
/// stream still took it; on a stream that is gone they have no effect, so a reply that comes late
/// needs no special care.
///
/// Back-pressure: while the channel is not writable, drain nothing and read nothing; bodies
/// then wait in their streams, up to `HTTP2Settings.streamQueuedBytesMax` each. On the way in,
/// windows are given back as the sink sees the bytes, so whoever assembles messages bounds what
/// it holds.
///
/// No bytes trap: what is malformed ends its stream (RST_STREAM) or the connection (GOAWAY, then
/// `isClosed`). Floods are bounded by budgets (`HTTP2Limits`); violation is ENHANCE_YOUR_CALM.
///
/// A class, so that the sink may answer from within an event; not `Sendable`: one loop owns it.
public final class HTTP2Connection {
    public enum Role: Sendable { case server, client }

    /// The progress of a graceful shutdown (RFC 9113, section 6.8).
    enum Shutdown {
        case running

        /// A provisional GOAWAY and a PING were sent; streams in flight are still accepted.
        case announced

        /// No stream is accepted or opened any more.
        case draining
    }

    let role: Role
    let settings: HTTP2Settings
    let budgets: FloodBudgets
    let reader: FrameReader
    let decoder: HPACKDecoder
    let frames: FrameWriter
    let headers: HeaderWriter
    let streams: StreamMultiplexer
    var peer = PeerSettings()
    var shutdown = Shutdown.running
    var isReceiving = false
    var isSettingsAcknowledged = false
    var nextOwnStream: UInt32 = 1

    /// The highest stream that the peer has opened.
    var lastPeerStream: UInt32 = 0

    /// The last stream named in the final GOAWAY that was sent, and in the peer's latest.
    var lastTakenStream = UInt32.max
    var goAwayStream: UInt32?

    /// When the bandwidth PING that waits must be answered, in milliseconds.
    var bandwidthPingDue: UInt64?

    /// The failure that closed the connection.
    public internal(set) var failure: HTTP2Failure?

    public init(
        role: Role,
        settings: HTTP2Settings = HTTP2Settings(),
        paths: PathTable = PathTable([])
    ) {
        self.role = role
        self.settings = settings
        budgets = FloodBudgets(settings)
        reader = FrameReader(expectsPreface: role == .server)
        decoder = HPACKDecoder(paths: paths, listBytesMax: settings.headerListBytesMax)
        frames = FrameWriter(sendsPreface: role == .client)
        headers = HeaderWriter(frames)
        streams = StreamMultiplexer(
            role: role,
            settings: settings,
            frames: frames,
            headers: headers,
            budgets: budgets
        )
        frames.writeSettings([
            (.initialWindowSize, settings.streamWindowBytes),
            (.maxHeaderListSize, settings.headerListBytesMax),
            role == .server
                ? (.maxConcurrentStreams, settings.concurrentStreams) : (.enablePush, 0),
        ])
        let widening = streams.receiveWindow - HTTP2Limits.windowAtStart
        if widening > 0 { frames.writeWindowUpdate(0, widening) }
    }
}

extension HTTP2Connection {
    /// Streams open now; a server that shuts down waits until there are none.
    public var streamCount: Int { streams.count }

    /// Waiting bytes of all streams together.
    public var queuedBytes: Int { streams.queuedBytes }

    /// The bytes of a header block whose end has not arrived.
    public var incompleteHeaderBytes: Int { reader.openBlockBytes }

    /// Requests answered or responses received to their end.
    public var streamsCompleted: Int { streams.streamsCompleted }

    /// Nothing more will be sent or taken.
    public var isClosed: Bool { failure != nil }

    /// Either side said that it ends, and all streams have: send the output, then close.
    public var isDrained: Bool {
        isClosed || ((shutdown == .draining || goAwayStream != nil) && streams.count == 0)
    }

    /// Whether the stream is open and holds few enough waiting bytes that more are welcome.
    public func isWritable(_ stream: StreamID) -> Bool {
        guard let slot = streams.slot(of: stream.rawValue) else { return false }
        return !streams[slot].isLocalEnded
            && (streams[slot].outbox?.bytes ?? 0) < settings.streamWritableBytes
    }

    /// Bytes that wait for the stream's window.
    public func bufferedBytes(_ stream: StreamID) -> Int {
        guard let slot = streams.slot(of: stream.rawValue) else { return 0 }
        return streams[slot].outbox?.bytes ?? 0
    }

    public func isOpen(_ stream: StreamID) -> Bool { streams.slot(of: stream.rawValue) != nil }

    /// The front's own number for a stream, zero at first; kept so that it needs no table.
    public func tag(of stream: StreamID) -> UInt64 {
        guard let slot = streams.slot(of: stream.rawValue) else { return 0 }
        return streams[slot].tag
    }

    public func setTag(_ tag: UInt64, of stream: StreamID) {
        guard let slot = streams.slot(of: stream.rawValue) else { return }
        streams.setTag(tag, slot)
    }

    /// The value of a header of the request or response whose event is being delivered.
    public func currentHeader(_ name: String) -> ByteSlice? {
        guard let field = decoder.field(named: name) else { return nil }
        return decoder.value(of: field)
    }

    /// All headers, pseudo-headers too, of the event that is being delivered, in order.
    public var currentHeaders: [HeaderField] {
        decoder.fields.map { HeaderField(decoder.name(of: $0), decoder.value(of: $0)) }
    }

    /// Whether the first bytes of a connection are HTTP/2's preface or HTTP/1.x.
    public static func sniff(_ bytes: UnsafeRawBufferPointer) -> SniffedProtocol {
        SniffedProtocol(bytes)
    }
}

// Output.
extension HTTP2Connection {
    public var hasOutput: Bool { frames.count > 0 }

    /// Bytes ready for the socket.
    public var outputCount: Int { frames.count }

    /// The bytes for the socket, in the order to be sent.
    public func takeOutput() -> [UInt8] {
        frames.take()
    }

    /// The same without giving the storage away: copy them within `body`.
    public func drainOutput(_ body: (UnsafeRawBufferPointer) -> Void) {
        frames.drain(body)
    }

    /// To be called after the output was taken: bodies that waited for room follow.
    public func resumeSending<Sink: HTTP2EventSink>(into sink: Sink) {
        guard !streams.waiting.isEmpty else { return }
        streams.pump()
        if streams.hasNewlyWritable { announceWritable(into: sink) }
    }

    func announceWritable<Sink: HTTP2EventSink>(into sink: Sink) {
        for id in streams.takeNewlyWritable() where isWritable(StreamID(id)) {
            sink.streamWritable(StreamID(id))
        }
    }
}
