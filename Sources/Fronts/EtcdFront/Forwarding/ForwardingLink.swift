internal import MartletBytes
internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletSessions

/// Sends one shard's forwarding notes.
struct NoteSender {
    let context: ShardContext
    let peers: PeerRPC

    func makeID() -> UInt64 { peers.pending.makeID() }

    func send(_ body: ForwardingMessage.Body, id: UInt64, about group: GroupID, to node: NodeID) {
        peers.send(ForwardingMessage(group: group, id: id, body: body), to: node)
    }

    /// Answers a note of `node`.
    func reply(_ body: ForwardingMessage.Body, to note: ForwardingMessage, of node: NodeID) {
        send(body, id: note.id, about: note.group, to: node)
    }
}

/// One end of an established link, which carries the calls of one origin to one replica of a keyspace.
final class ForwardingLink {
    let peer: NodeID
    let group: GroupID
    let id: UInt64
    let token: UInt64
    var isClosed: Bool { stream.isClosed }

    private let sender: NoteSender
    private let stream: PeerStream

    /// The node-wide budget that unacknowledged messages count against.
    private let budget: SharedBudget
    private let holder: BudgetHolder
    let unread = UnreadBytes()
    let throttle = LinkThrottle()

    /// `wrap` makes the note for a segment, which differs between the two ends.
    init(
        to peer: NodeID,
        for note: ForwardingMessage,
        token: UInt64,
        sender: NoteSender,
        budget: SharedBudget,
        wrap: @escaping (ReliableStream.Segment) -> ForwardingMessage.Body
    ) {
        self.peer = peer
        group = note.group
        id = note.id
        self.token = token
        self.sender = sender
        self.budget = budget
        holder = sender.context.holder(of: note.group)
        stream = PeerStream(
            to: peer,
            over: sender.peers,
            now: { sender.context.now },
            wrap: { [group, id, throttle] segment -> ForwardingMessage in
                var segment = segment
                segment.acknowledged = throttle.acknowledgement(of: segment.acknowledged)
                return ForwardingMessage(group: group, id: id, body: wrap(segment))
            }
        )
    }

    /// The bytes that the peer has not acknowledged.
    var bufferedBytes: Int { stream.bufferedBytes }

    /// Whether the link has stalled for too long; less is allowed if the peer is known to be away.
    var hasTimedOut: Bool {
        let context = sender.context
        return stream.hasStalled(
            for: context.settings.forwardingTimeoutNanoseconds,
            isPeerAway: context.shard.isDown(peer) || !context.isConnected(to: peer)
        )
    }

    /// Queues a message, unless the link is closed.
    func send(_ message: ByteSlice) {
        guard !isClosed else { return }
        stream.send(message)
        settleBudget()
    }

    /// Has a segment sent even if there is nothing to say.
    func sendHeartbeat() { stream.sendHeartbeat() }

    /// Returns the messages that the segment completes; the link must be closed if it throws.
    func receive(_ segment: ReliableStream.Segment) throws(DecodeError) -> [ByteSlice] {
        let messages = try stream.receive(segment)
        settleBudget()
        sender.context.requestTurn()
        return messages
    }

    /// Transmits what is due; it must also be called at every tick.
    func flush() {
        if throttle.advance(to: sender.context.now) { stream.sendHeartbeat() }
        stream.flush()
    }

    /// Discards the buffered messages and sends `notice`; if that is lost, the peer times out.
    func close(sending notice: ForwardingMessage.Body) {
        guard !isClosed else { return }
        stream.close()
        settleBudget()
        sender.send(notice, id: id, about: group, to: peer)
    }

    private func settleBudget() {
        let change = stream.bufferedBytes - unread.count
        budget.add(change, for: holder)
        unread.add(change)
    }
}
