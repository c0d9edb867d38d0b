internal import MartletBytes
internal import MartletGroups
internal import MartletModel
internal import MartletSessions

/// Sends one shard's forwarding notes, and batches the output of its links.
final class NoteSender {
    let context: ShardContext
    private let flushList = FlushList<ForwardingLink>()
    private var lastID: UInt64

    init(_ context: ShardContext) {
        self.context = context
        // The boot count keeps a note of an earlier process from matching a new ID or token.
        lastID = context.shard.boots << 40
    }

    /// Returns a number that this shard has never returned, even before a restart.
    func makeID() -> UInt64 {
        lastID += 1
        return lastID
    }

    func send(_ body: ForwardingNote.Body, id: UInt64, about group: GroupID, to node: NodeID) {
        context.shard.send(ForwardingNote(group: group, id: id, body: body).encoded, to: node)
        context.requestTurn()
    }

    /// Answers a note of `node`.
    func reply(_ body: ForwardingNote.Body, to note: ForwardingNote, of node: NodeID) {
        send(body, id: note.id, about: note.group, to: node)
    }

    /// Has the link flushed after the next turn at the latest.
    func scheduleFlush(_ link: ForwardingLink) {
        guard !link.isFlushScheduled else { return }
        flushList.schedule(link)
        context.requestTurn()
    }

    func flush() { flushList.flushAll() }
}

/// One end of an established link, which carries the calls of one origin to one replica of a keyspace.
final class ForwardingLink: FlushableSession {
    let peer: NodeID
    let group: GroupID
    let id: UInt64
    let token: UInt64
    private(set) var isClosed = false
    var isFlushScheduled = false

    private let sender: NoteSender
    private let wrap: (ReliableStream.Segment) -> ForwardingNote.Body
    private var stream: ReliableStream

    /// The node-wide budget that unacknowledged messages count against.
    private let budget: SharedLimit
    private var chargedBytes = 0

    /// `wrap` makes the note for a segment, which differs between the two ends.
    init(
        to peer: NodeID,
        for note: ForwardingNote,
        token: UInt64,
        sender: NoteSender,
        budget: SharedLimit,
        wrap: @escaping (ReliableStream.Segment) -> ForwardingNote.Body
    ) {
        self.peer = peer
        group = note.group
        id = note.id
        self.token = token
        self.sender = sender
        self.budget = budget
        self.wrap = wrap
        stream = ReliableStream(at: sender.context.now)
    }

    /// The bytes that the peer has not acknowledged.
    var bufferedBytes: Int { stream.bufferedBytes }

    /// Whether the link has stalled for too long; less is allowed if the peer is known to be away.
    var hasTimedOut: Bool {
        let context = sender.context
        let since = stream.stalledSince
        guard context.now >= since + 2 * ReliableStream.heartbeatNanoseconds else { return false }
        return context.now >= since + context.settings.forwardingTimeoutNanoseconds
            || context.shard.isDown(peer) || !context.isConnected(to: peer)
    }

    /// Queues a message, unless the link is closed.
    func send(_ message: ByteSlice) {
        guard !isClosed else { return }
        stream.send(message)
        settleBudget()
        sender.scheduleFlush(self)
    }

    /// Has a segment sent even if there is nothing to say.
    func sendHeartbeat() {
        stream.requestHeartbeat()
        sender.scheduleFlush(self)
    }

    /// Returns the messages that the segment completes; the link must be closed if it throws.
    func receive(_ segment: ReliableStream.Segment) throws(DecodeError) -> [ByteSlice] {
        let messages = try stream.receive(segment, at: sender.context.now)
        settleBudget()
        sender.scheduleFlush(self)
        return messages
    }

    /// Transmits what is due; it must also be called at every tick.
    func flush() {
        guard !isClosed else { return }
        for segment in stream.takeSegments(at: sender.context.now) {
            sender.send(wrap(segment), id: id, about: group, to: peer)
        }
    }

    /// Discards the buffered messages and sends `notice`; if that is lost, the peer times out.
    func close(sending notice: ForwardingNote.Body) {
        guard !isClosed else { return }
        isClosed = true
        stream = ReliableStream(at: sender.context.now)
        settleBudget()
        sender.send(notice, id: id, about: group, to: peer)
    }

    private func settleBudget() {
        budget.adjust(by: stream.bufferedBytes - chargedBytes)
        chargedBytes = stream.bufferedBytes
    }
}
