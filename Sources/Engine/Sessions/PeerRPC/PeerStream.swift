public import MartletBytes
internal import MartletEnvironment
public import MartletModel

/// A ``ReliableStream`` to another node, whose output is batched until ``PeerRPC/flush()``.
public final class PeerStream: FlushableSession {
    public var isFlushScheduled = false
    public private(set) var isClosed = false

    /// While true, messages are queued and nothing is transmitted.
    public var isPaused = false

    private unowned let rpc: PeerRPC
    private let peer: NodeID
    private let now: () -> Instant
    private let encode: (ReliableStream.Segment) -> ByteSlice
    private var stream: ReliableStream

    /// `wrap` makes a segment's message; a `now` that is coarser than the clock saves acknowledgements.
    public init<Message: PeerMessage>(
        to peer: NodeID,
        over rpc: PeerRPC,
        now: (() -> Instant)? = nil,
        wrap: @escaping (ReliableStream.Segment) -> Message
    ) {
        let now = now ?? { [clock = rpc.clock] in clock.now }
        (self.peer, self.now) = (peer, now)
        self.rpc = rpc
        encode = { wrap($0).encoded }
        stream = ReliableStream(at: now())
    }

    /// The bytes that the peer has not acknowledged.
    public var bufferedBytes: Int { stream.bufferedBytes }

    /// Whether the stream has stalled for that long, or for two heartbeats if the peer is known to be away.
    public func hasStalled(for nanoseconds: UInt64, isPeerAway: Bool) -> Bool {
        let limit = max(isPeerAway ? 0 : nanoseconds, 2 * ReliableStream.heartbeatNanoseconds)
        return now() >= stream.stalledSince + limit
    }

    /// Queues a message, unless the stream is closed.
    public func send(_ message: ByteSlice) {
        guard !isClosed else { return }
        stream.send(message)
        scheduleFlush()
    }

    /// Has a segment sent even if there is no message.
    public func sendHeartbeat() {
        stream.requestHeartbeat()
        scheduleFlush()
    }

    /// Returns the messages that the segment completes; the stream must be closed if it throws.
    public func receive(_ segment: ReliableStream.Segment) throws(DecodeError) -> [ByteSlice] {
        rpc.streams.schedule(self)
        return try stream.receive(segment, at: now())
    }

    /// Transmits what is due; the owner also calls it at every tick.
    public func flush() {
        guard !isClosed, !isPaused else { return }
        for segment in stream.takeSegments(at: now()) { rpc.send(note: encode(segment), to: peer) }
    }

    /// Discards the buffered messages, and transmits nothing more.
    public func close() { (isClosed, stream) = (true, ReliableStream(at: now())) }

    private func scheduleFlush() {
        rpc.streams.schedule(self)
        rpc.requestTurn()
    }
}
