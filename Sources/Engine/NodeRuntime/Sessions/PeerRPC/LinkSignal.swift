public import MartletModel

/// The identity of one end of a link.
public struct LinkKey: Hashable, Sendable {
    public let peer: NodeID

    /// Separates a service's links to one peer, for example by keyspace or by shard.
    public let channel: UInt64

    /// The origin's number for the link, which it never uses again, even after a restart.
    public let id: UInt64

    /// Whether this node opened the link; the other end is its target.
    public let isOrigin: Bool

    public init(peer: NodeID, channel: UInt64 = 0, id: UInt64, isOrigin: Bool) {
        self.peer = peer
        self.channel = channel
        self.id = id
        self.isOrigin = isOrigin
    }

    var withoutID: LinkKey { LinkKey(peer: peer, channel: channel, id: 0, isOrigin: isOrigin) }
}

/// What the ends of a link tell each other; tokens are zero unless the handshake issues them.
public enum LinkSignal: Equatable, Sendable {
    /// The origin asks for the link, at every tick until the target answers.
    case open
    case accept(token: UInt64 = 0)
    case refuse
    case segment(ReliableStream.Segment, token: UInt64 = 0)

    /// The sender has closed the link, or does not know it. If this is lost, the peer times out.
    case close(token: UInt64 = 0)

    /// A signal of a `firstSegment` link, whose notes close it by having no segment.
    public init(_ segment: ReliableStream.Segment?) {
        self = segment.map { .segment($0) } ?? .close()
    }

    public var segment: ReliableStream.Segment? {
        if case .segment(let segment, _) = self { segment } else { nil }
    }
}

/// How a link opens.
public enum LinkHandshake: Sendable {
    /// The origin holds its messages back until the target has accepted.
    case request

    /// As `request`, and every later signal carries a token that the target never issues again.
    /// A late copy from a closed link therefore executes nothing.
    case token

    /// A segment that acknowledges nothing opens the link. A restarted target may get those again,
    /// so the origin's first messages must be harmless to repeat.
    case firstSegment
}

/// What has become of the calls that a closed link leaves unanswered.
public enum LinkOutcome: Sendable {
    /// The link was never established, so they can be sent again.
    case notExecuted
    case unknown
}
