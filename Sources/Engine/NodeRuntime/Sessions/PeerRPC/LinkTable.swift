internal import MartletEnvironment
public import MartletModel

/// One end of a link, with what its service keeps for it.
public final class ServiceLink<State>: PeerStream {
    public var state: State

    init(_ key: LinkKey, _ state: State, in table: LinkTable<State>) {
        self.state = state
        super.init(key, over: table.rpc, now: table.now, encode: table.encode)
    }
}

/// Opens, identifies, times out and closes one service's links to other nodes, on one shard.
///
/// A link delivers messages in order and at most once. The service supplies its ``LinkHandshake`` and the
/// encoding of its signals. The type does no I/O, and is deterministic given its clock.
public final class LinkTable<State> {
    public typealias Link = ServiceLink<State>

    /// How long an origin waits for the target to accept.
    public var handshakeNanoseconds: UInt64?

    /// Whether a link ends the earlier ones of its origin and channel for good, so that a message that
    /// was given up cannot overtake a later one.
    public var isExclusive = false

    /// The number of links at which those of other nodes are refused.
    public var linksMax = Int.max

    /// Called once when a link can transmit.
    public var onEstablish: (Link) -> Void = { _ in }

    /// Called once after a link has closed, for whatever reason.
    public var onClose: (Link, LinkOutcome) -> Void = { _, _ in }

    fileprivate let rpc: PeerRPC
    fileprivate let now: () -> Instant
    fileprivate let encode: (LinkSignal, LinkKey) -> ByteSlice?
    private let handshake: LinkHandshake
    private var byKey: [LinkKey: Link] = [:]

    /// The links in order of creation, of which at most half are closed.
    private var ordered: [Link] = []

    /// The latest exclusive link for each key with ID zero; a closed one stays, to refuse earlier ones.
    private var latest: [LinkKey: Link] = [:]

    /// `encode` makes the note for a signal, or returns nil if the service's protocol omits it.
    ///
    /// A `now` that is coarser than the clock saves acknowledgements.
    public init(
        _ handshake: LinkHandshake,
        over rpc: PeerRPC,
        now: (() -> Instant)? = nil,
        encode: @escaping (LinkSignal, LinkKey) -> ByteSlice?
    ) {
        self.handshake = handshake
        self.rpc = rpc
        self.now = now ?? { [clock = rpc.clock] in clock.now }
        self.encode = encode
    }

    public var count: Int { byKey.count }
    public var isFull: Bool { count >= linksMax }

    /// The links that are not closed, oldest first.
    public var all: [Link] { ordered.filter { $0.phase != .closed } }

    /// The exclusive link that this node has opened to a peer, unless it is closed.
    public func current(to peer: NodeID, channel: UInt64) -> Link? {
        let link = latest[LinkKey(peer: peer, channel: channel, id: 0, isOrigin: true)]
        return link?.phase == .closed ? nil : link
    }

    /// Opens a link, which takes messages at once; `id` replaces a generated one.
    @discardableResult
    public func open(
        to peer: NodeID,
        channel: UInt64 = 0,
        id: UInt64? = nil,
        _ state: State
    )
        -> Link
    {
        let id = id ?? rpc.pending.makeID()
        let link = add(LinkKey(peer: peer, channel: channel, id: id, isOrigin: true), state)
        if handshake == .firstSegment {
            establish(link, token: 0)
        } else {
            send(.open, on: link.key)
        }
        return link
    }

    /// Handles a peer's signal.
    ///
    /// `makeState` returns the state for a link that the peer opens, or nil to refuse it. `deliver` takes
    /// the messages that a segment completes, which may be none; the link closes if it throws.
    public func receive(
        _ signal: LinkSignal,
        on key: LinkKey,
        accepting makeState: () -> State? = { nil },
        deliver: ([ByteSlice], Link) throws -> Void = { _, _ in }
    ) {
        let known = byKey[key]
        switch signal {
        case .open:
            let link = known ?? accept(key, makeState)
            send(link.map { .accept(token: $0.token) } ?? .refuse, on: key)
        case .accept(let token): receive(.segment(.empty, token: token), on: key, deliver: deliver)
        case .refuse: if let known, known.phase == .opening { end(known) }
        case .close(let token): if let known, known.token == token { end(known) }
        case .segment(let segment, let token):
            let mayOpen = handshake == .firstSegment && segment.acknowledged == 0
            let link = known ?? (mayOpen ? accept(key, makeState) : nil)
            // A heartbeat may overtake the target's `accept`, and says as much.
            if let link, link.phase == .opening {
                if isOverdue(link) { end(link) } else { establish(link, token: token) }
            }
            guard let link, link.phase == .established, link.token == token else {
                return send(.close(token: token), on: key)
            }
            do { try deliver(link.receive(segment), link) } catch { close(link) }
        }
    }

    /// Closes the links that are overdue or that the service gives up, and retransmits on the others.
    public func tick(keeping shouldKeep: (Link) -> Bool) {
        for link in ordered where link.phase != .closed {
            if !shouldKeep(link) || isOverdue(link) { close(link) }
            if link.phase == .opening { send(.open, on: link.key) } else { link.tick() }
        }
    }

    /// Discards the link's buffered messages and tells the peer, unless the link is already closed.
    public func close(_ link: Link) {
        if link.phase == .established { send(.close(token: link.token), on: link.key) }
        if link.phase != .closed { end(link) }
    }

    private func accept(_ key: LinkKey, _ makeState: () -> State?) -> Link? {
        let isSuperseded = latest[key.withoutID].map { key.id <= $0.key.id } ?? false
        guard !key.isOrigin, !isFull, !isSuperseded, let state = makeState() else { return nil }
        let link = add(key, state)
        establish(link, token: handshake == .token ? rpc.pending.makeID() : 0)
        return link
    }

    private func add(_ key: LinkKey, _ state: State) -> Link {
        let link = Link(key, state, in: self)
        if isExclusive, let former = latest.updateValue(link, forKey: key.withoutID) {
            close(former)
        }
        let other = byKey.updateValue(link, forKey: key)
        precondition(other == nil, "a link's ID was used twice")
        ordered.append(link)
        return link
    }

    private func isOverdue(_ link: Link) -> Bool {
        guard link.phase == .opening, let limit = handshakeNanoseconds else { return false }
        return now() >= link.openedAt + limit
    }

    private func establish(_ link: Link, token: UInt64) {
        link.establish(token: token)
        onEstablish(link)
    }

    private func end(_ link: Link) {
        let outcome: LinkOutcome = link.phase == .opening ? .notExecuted : .unknown
        link.close()
        byKey[link.key] = nil
        if ordered.count > 2 * count { ordered = all }
        onClose(link, outcome)
    }

    private func send(_ signal: LinkSignal, on key: LinkKey) {
        if let note = encode(signal, key) { rpc.send(note: note, to: key.peer) }
    }
}
