internal import DequeModule
public import MartletModel

/// One end of a two-way message stream over notes that may be lost, duplicated or reordered.
///
/// Messages are length-prefixed and packed into numbered segments. The receiver acknowledges them
/// cumulatively, and the sender retransmits what stays unacknowledged. Each message is delivered at most
/// once, and only after all earlier ones. The type does no I/O and reads no clock.
public struct ReliableStream {
    public struct Segment: Equatable, Sendable {
        /// A heartbeat that acknowledges nothing.
        public static let empty = Segment(acknowledged: 0, sequence: 0, payload: .empty)

        /// The number of segments that the sender of this one has received without a gap.
        public var acknowledged: UInt64

        /// The payload's position in the stream, from zero.
        public var sequence: UInt64

        /// Empty in a segment that only acknowledges, which takes no sequence number.
        public var payload: ByteSlice

        public init(acknowledged: UInt64, sequence: UInt64, payload: ByteSlice) {
            self.acknowledged = acknowledged
            self.sequence = sequence
            self.payload = payload
        }

        public init(from reader: inout ByteReader) throws(DecodeError) {
            acknowledged = try reader.varint()
            sequence = try reader.varint()
            payload = try reader.lengthPrefixed(limit: ReliableStream.segmentBytesMax)
        }

        public func write(to writer: inout ByteWriter) {
            writer.varint(acknowledged)
            writer.varint(sequence)
            writer.lengthPrefixed(payload)
        }
    }

    // The sizes of segments, windows and messages are part of the peer protocol.

    /// The payload of one note, so that a large response delays Raft's messages only briefly.
    public static let segmentBytesMax = 64 << 10

    /// The unacknowledged bytes and segments at which a stream stops transmitting.
    public static let windowBytes = 1 << 20
    public static let windowSegments = 1_024

    /// One request or response; no client connection would queue a larger one.
    public static let messageBytesMax = 256 << 20

    /// The longest time for which an end of a stream sends nothing.
    public static let heartbeatNanoseconds: UInt64 = 500_000_000

    /// The delay before unacknowledged segments are sent again; it doubles up to the maximum.
    private static let retransmitNanosecondsMin: UInt64 = 250_000_000
    private static let retransmitNanosecondsMax: UInt64 = 1_000_000_000
    private static let prefixBytes = 4

    private var unsent = Deque<ByteSlice>()
    private var unsentBytes = 0
    private var inFlight = Deque<ByteSlice>()
    private var inFlightBytes = 0

    /// The sequence number of the first segment in `inFlight`.
    private var acknowledgedCount: UInt64 = 0
    private var retransmitAt = Instant.zero
    private var retransmitNanoseconds = ReliableStream.retransmitNanosecondsMin

    private var receivedCount: UInt64 = 0

    /// Segments that arrived after a gap, by sequence number.
    private var early: [UInt64: ByteSlice] = [:]
    private var earlyBytes = 0

    /// The received bytes of the first incomplete message.
    private var partial: [UInt8] = []

    /// What has arrived since the last acknowledgement, and when the next one is due.
    private var owed = (segments: 0, bytes: 0)
    private var acknowledgeAt: Instant

    private var heardAt: Instant

    /// When the peer last acknowledged something, or the oldest segment in flight was first sent.
    private var progressedAt: Instant

    public init(at now: Instant) {
        acknowledgeAt = now + Self.heartbeatNanoseconds
        heardAt = now
        progressedAt = now
    }

    /// The bytes of sent messages that the peer has not acknowledged.
    public var bufferedBytes: Int { unsentBytes + inFlightBytes }

    /// Since when the peer has been silent or has left segments unacknowledged.
    public var stalledSince: Instant { inFlight.isEmpty ? heardAt : min(heardAt, progressedAt) }

    /// Queues a message of at most ``messageBytesMax``.
    public mutating func send(_ message: ByteSlice) {
        precondition(message.count <= Self.messageBytesMax, "the message is too large")
        var prefix = ByteWriter(capacity: Self.prefixBytes)
        prefix.integer(UInt32(message.count))
        unsent.append(prefix.slice)
        unsent.append(message)
        unsentBytes += Self.prefixBytes + message.count
    }

    /// Makes the next `takeSegments` return at least one segment.
    public mutating func requestHeartbeat() { acknowledgeAt = .zero }

    /// The segments to transmit now: retransmissions, new data within the window, or a heartbeat.
    public mutating func takeSegments(at now: Instant) -> [Segment] {
        var first = inFlight.count
        if inFlight.isEmpty {
            restartRetransmitTimer(at: now)
        } else if now >= retransmitAt {
            first = 0
            retransmitNanoseconds = min(2 * retransmitNanoseconds, Self.retransmitNanosecondsMax)
            retransmitAt = now + retransmitNanoseconds
        }
        while unsentBytes > 0, inFlightBytes < Self.windowBytes,
            inFlight.count < Self.windowSegments
        {
            let payload = takeUnsent()
            inFlight.append(payload)
            inFlightBytes += payload.count
        }
        guard first < inFlight.count || now >= acknowledgeAt else { return [] }
        owed = (0, 0)
        acknowledgeAt = now + Self.heartbeatNanoseconds
        guard first < inFlight.count else {
            return [Segment(acknowledged: receivedCount, sequence: 0, payload: .empty)]
        }
        return (first..<inFlight.count).map {
            Segment(
                acknowledged: receivedCount,
                sequence: acknowledgedCount + UInt64($0),
                payload: inFlight[$0]
            )
        }
    }

    /// Returns the messages that the segment completes, in order.
    ///
    /// It throws if the peer has violated the protocol; the stream must then be discarded.
    public mutating func receive(
        _ segment: Segment,
        at now: Instant
    ) throws(DecodeError) -> [ByteSlice] {
        heardAt = now
        try acknowledge(segment.acknowledged, at: now)
        let payload = segment.payload
        guard !payload.isEmpty else { return [] }
        scheduleAcknowledgement(of: payload, at: now)
        guard segment.sequence == receivedCount else {
            if segment.sequence > receivedCount { keepEarly(segment) }
            return []
        }
        partial += payload.array
        receivedCount += 1
        while let next = early.removeValue(forKey: receivedCount) {
            earlyBytes -= next.count
            partial += next.array
            receivedCount += 1
        }
        return try takeMessages()
    }

    private mutating func takeUnsent() -> ByteSlice {
        let size = min(unsentBytes, Self.segmentBytesMax)
        var writer = ByteWriter(capacity: size)
        while writer.count < size, let next = unsent.popFirst() {
            let count = min(next.count, size - writer.count)
            writer.slice(next[0..<count])
            if count < next.count { unsent.prepend(next[count..<next.count]) }
        }
        unsentBytes -= size
        return writer.slice
    }

    private mutating func restartRetransmitTimer(at now: Instant) {
        progressedAt = now
        retransmitNanoseconds = Self.retransmitNanosecondsMin
        retransmitAt = now + retransmitNanoseconds
    }

    private mutating func acknowledge(_ count: UInt64, at now: Instant) throws(DecodeError) {
        guard count > acknowledgedCount else { return }
        guard count - acknowledgedCount <= UInt64(inFlight.count) else {
            throw .malformed("acknowledgement of a segment that was never sent")
        }
        for _ in acknowledgedCount..<count { inFlightBytes -= inFlight.removeFirst().count }
        acknowledgedCount = count
        restartRetransmitTimer(at: now)
    }

    /// The acknowledgement waits for data to travel with, until the time advances or much is owed.
    private mutating func scheduleAcknowledgement(of payload: ByteSlice, at now: Instant) {
        owed = (owed.segments + 1, owed.bytes + payload.count)
        let isUrgent =
            owed.segments >= Self.windowSegments / 4
            || owed.bytes >= Self.windowBytes / 4
        acknowledgeAt = min(acknowledgeAt, isUrgent ? now : now + 1)
    }

    /// A segment beyond the window is dropped, which bounds the memory whatever the peer sends.
    private mutating func keepEarly(_ segment: Segment) {
        guard segment.sequence - receivedCount < UInt64(Self.windowSegments),
            earlyBytes < Self.windowBytes, early[segment.sequence] == nil
        else { return }
        early[segment.sequence] = segment.payload.compacted
        earlyBytes += segment.payload.count
    }

    /// Each message gets its own storage, because a watch may keep its keys for a long time.
    private mutating func takeMessages() throws(DecodeError) -> [ByteSlice] {
        var messages: [ByteSlice] = []
        var position = 0
        while partial.count - position >= Self.prefixBytes {
            let start = position + Self.prefixBytes
            let length = partial[position..<start].reversed().reduce(0) { $0 << 8 | Int($1) }
            guard length <= Self.messageBytesMax else {
                throw .tooLarge("forwarded message of \(length) bytes")
            }
            guard partial.count - start >= length else { break }
            position = start + length
            messages.append(ByteSlice(Array(partial[start..<position])))
        }
        if position > 0 { partial = Array(partial[position...]) }
        return messages
    }
}
