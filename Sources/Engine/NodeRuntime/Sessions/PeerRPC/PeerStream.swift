public import MartletModel

/// The ``ReliableStream`` of a link in a ``LinkTable``; its output is batched until ``PeerRPC/flush()``.
public class PeerStream: FlushableSession {
    public enum Phase: Sendable {
        /// Messages are queued, and none is transmitted.
        case opening
        case established, closed
    }

    public var isFlushScheduled = false
    public let key: LinkKey
    public let throttle = LinkThrottle()
    public private(set) var phase = Phase.opening

    /// The position in the stream at which the last message ends.
    public private(set) var sentBytes = 0

    let openedAt: Instant
    private(set) var token: UInt64 = 0
    private unowned let rpc: PeerRPC
    private let now: () -> Instant
    private let encode: (LinkSignal, LinkKey) -> ByteSlice?
    private var stream: ReliableStream

    init(
        _ key: LinkKey,
        over rpc: PeerRPC,
        now: @escaping () -> Instant,
        encode: @escaping (LinkSignal, LinkKey) -> ByteSlice?
    ) {
        (self.key, self.now, self.encode) = (key, now, encode)
        self.rpc = rpc
        openedAt = now()
        stream = ReliableStream(at: openedAt)
    }

    /// The bytes that the peer has not acknowledged.
    public var bufferedBytes: Int { stream.bufferedBytes }

    /// The position up to which messages have been acknowledged, or discarded by closing.
    public var releasedBytes: Int { sentBytes - bufferedBytes }

    /// Whether the stream has stalled for that long, or for two heartbeats if the peer is known to be away.
    public func hasStalled(for nanoseconds: UInt64, isPeerAway: Bool = false) -> Bool {
        let limit = max(isPeerAway ? 0 : nanoseconds, 2 * ReliableStream.heartbeatNanoseconds)
        return now() >= stream.stalledSince + limit
    }

    /// Queues a message, unless the stream is closed.
    public func send(_ message: ByteSlice) {
        guard phase != .closed else { return }
        let formerBytes = stream.bufferedBytes
        stream.send(message)
        sentBytes += stream.bufferedBytes - formerBytes
        scheduleFlush()
    }

    /// Has a segment sent even if there is no message.
    public func sendHeartbeat() {
        stream.requestHeartbeat()
        scheduleFlush()
    }

    /// Transmits what is due.
    public func flush() {
        guard phase == .established else { return }
        for var segment in stream.takeSegments(at: now()) {
            segment.acknowledged = throttle.acknowledgement(of: segment.acknowledged)
            guard let note = encode(.segment(segment, token: token), key) else { continue }
            rpc.send(note: note, to: key.peer)
        }
    }

    func establish(token: UInt64) { (phase, self.token) = (.established, token) }

    /// Returns the messages that the segment completes; the stream must be closed if it throws.
    func receive(_ segment: ReliableStream.Segment) throws(DecodeError) -> [ByteSlice] {
        rpc.streams.schedule(self)
        return try stream.receive(segment, at: now())
    }

    func tick() {
        if throttle.advance(to: now()) { stream.requestHeartbeat() }
        flush()
    }

    /// Discards the buffered messages, and transmits nothing more.
    func close() { (phase, stream) = (.closed, ReliableStream(at: now())) }

    private func scheduleFlush() {
        rpc.streams.schedule(self)
        rpc.requestTurn()
    }
}
