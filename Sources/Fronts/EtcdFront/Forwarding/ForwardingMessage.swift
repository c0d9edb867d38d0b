internal import MartletModel
internal import MartletNodeRuntime

/// A peer note between an origin, which has a keyspace's client, and a holder, which has a replica.
///
/// The encoding is the `PeerMessageKind`, the group, the ID, one byte for the body's kind and then the
/// body's fields. Numbers are varints, and byte strings have a varint length.
struct ForwardingMessage: PeerMessage, Equatable, Sendable {
    static let kind = PeerMessageKind.keyspaceForwarding

    enum Body: Equatable, Sendable {
        /// A holder refuses a link if it has no usable replica, or is shutting down.
        case link(LinkSignal, isFromOrigin: Bool)

        /// The origin asks for the keyspace's state, optionally after a linearizable read.
        case query(isLinearizable: Bool)

        /// The answer to a query; nil if the holder has no usable replica.
        case report(KeyspaceReport?)

        /// A departing holder tells the leader that it has no calls left; the ID is the move's number.
        case released
    }

    /// Both nodes handle the note on the shard that owns this group.
    var group: GroupID

    /// The link or query; the origin never uses an ID twice for a group, even across restarts.
    var id: UInt64
    var body: Body

    /// Only a holder's segments have it.
    var holderState: HolderState?
}

/// A holder's condition, which it sends with every segment.
enum HolderState: UInt8, Sendable {
    case serving = 0

    /// The replica knows no leader, so another holder may be a better choice.
    case leaderless = 1

    /// The holder finishes its calls and declines new ones.
    case draining = 2
}

extension ForwardingMessage {
    private enum Kind: UInt8 {
        case connect = 1
        case accept, refuse, request, response, close, reset, query, report, released
    }

    /// Decodes a note; the payload of a segment shares the note's storage.
    init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        guard try reader.byte() == Self.kind.rawValue else {
            throw .malformed("not a forwarding note")
        }
        group = GroupID(try reader.varint())
        id = try reader.varint()
        let kind = try reader.enumeration(Kind.self)
        switch kind {
        case .connect: body = .link(.open, isFromOrigin: true)
        case .accept: body = .link(.accept(token: try reader.varint()), isFromOrigin: false)
        case .refuse: body = .link(.refuse, isFromOrigin: false)
        case .request, .response:
            let token = try reader.varint()
            if kind == .response { holderState = try reader.enumeration(HolderState.self) }
            let segment = try ReliableStream.Segment(from: &reader)
            body = .link(.segment(segment, token: token), isFromOrigin: kind == .request)
        case .close, .reset:
            body = .link(.close(token: try reader.varint()), isFromOrigin: kind == .close)
        case .released: body = .released
        case .query: body = .query(isLinearizable: try reader.flag())
        case .report: body = try .report(reader.flag() ? KeyspaceReport(from: &reader) : nil)
        }
    }

    var encoded: ByteSlice {
        var writer = ByteWriter(capacity: 64)
        writer.byte(Self.kind.rawValue)
        writer.varints(group.number, id)
        switch body {
        case .link(.open, _): writer.byte(Kind.connect.rawValue)
        case .link(.accept(let token), _):
            writer.byte(Kind.accept.rawValue)
            writer.varint(token)
        case .link(.refuse, _): writer.byte(Kind.refuse.rawValue)
        case .link(.segment(let segment, let token), let isFromOrigin):
            writer.byte((isFromOrigin ? Kind.request : .response).rawValue)
            writer.varint(token)
            if let holderState { writer.byte(holderState.rawValue) }
            segment.write(to: &writer)
        case .link(.close(let token), let isFromOrigin):
            writer.byte((isFromOrigin ? Kind.close : .reset).rawValue)
            writer.varint(token)
        case .released: writer.byte(Kind.released.rawValue)
        case .query(let isLinearizable):
            writer.byte(Kind.query.rawValue)
            writer.flag(isLinearizable)
        case .report(let report):
            writer.byte(Kind.report.rawValue)
            writer.flag(report != nil)
            report?.encode(into: &writer)
        }
        return writer.slice
    }
}

// The field types that the forwarding protocol's encodings share.
extension ByteReader {
    mutating func flag() throws(DecodeError) -> Bool { try byte() != 0 }

    mutating func enumeration<Value: RawRepresentable<UInt8>>(
        _ type: Value.Type
    ) throws(DecodeError) -> Value {
        let number = try byte()
        guard let value = Value(rawValue: number) else {
            throw .malformed("unknown kind \(number)")
        }
        return value
    }

    mutating func optionalBytes() throws(DecodeError) -> ByteSlice? {
        try flag() ? lengthPrefixed() : nil
    }
}

extension ByteWriter {
    mutating func flag(_ value: Bool) { byte(value ? 1 : 0) }

    mutating func optionalBytes(_ value: ByteSlice?) {
        flag(value != nil)
        if let value { lengthPrefixed(value) }
    }
}
