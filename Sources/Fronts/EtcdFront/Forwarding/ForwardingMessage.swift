internal import MartletBytes
internal import MartletModel
internal import MartletSessions

/// A peer note between an origin, which has a keyspace's client, and a holder, which has a replica.
///
/// The encoding is the `PeerMessageKind`, the group, the ID, one byte for the body's kind and then the
/// body's fields. Numbers are varints, and byte strings have a varint length.
struct ForwardingMessage: PeerMessage, Equatable, Sendable {
    static let kind = PeerMessageKind.keyspaceForwarding

    enum Body: Equatable, Sendable {
        /// The origin asks for a link.
        case connect

        /// The holder has created the link. It never issues a token twice, even across restarts.
        case accept(token: UInt64)

        /// The holder has no usable replica, or is shutting down.
        case refuse

        case request(token: UInt64, ReliableStream.Segment)
        case response(token: UInt64, HolderState, ReliableStream.Segment)

        /// The origin has closed the link, or does not know it.
        case close(token: UInt64)

        /// The holder has closed the link, or does not know it.
        case reset(token: UInt64)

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
        switch try reader.enumeration(Kind.self) {
        case .connect: body = .connect
        case .accept: body = .accept(token: try reader.varint())
        case .refuse: body = .refuse
        case .released: body = .released
        case .request:
            body = try .request(token: reader.varint(), ReliableStream.Segment(from: &reader))
        case .response:
            let token = try reader.varint()
            let state = try reader.enumeration(HolderState.self)
            body = .response(token: token, state, try ReliableStream.Segment(from: &reader))
        case .close: body = .close(token: try reader.varint())
        case .reset: body = .reset(token: try reader.varint())
        case .query: body = .query(isLinearizable: try reader.flag())
        case .report: body = try .report(reader.flag() ? KeyspaceReport(from: &reader) : nil)
        }
    }

    var encoded: ByteSlice {
        var writer = ByteWriter(capacity: 64)
        writer.byte(Self.kind.rawValue)
        writer.varints(group.number, id)
        switch body {
        case .connect: writer.byte(Kind.connect.rawValue)
        case .accept(let token):
            writer.byte(Kind.accept.rawValue)
            writer.varint(token)
        case .released: writer.byte(Kind.released.rawValue)
        case .refuse: writer.byte(Kind.refuse.rawValue)
        case .request(let token, let segment):
            writer.byte(Kind.request.rawValue)
            writer.varint(token)
            segment.write(to: &writer)
        case .response(let token, let state, let segment):
            writer.byte(Kind.response.rawValue)
            writer.varint(token)
            writer.byte(state.rawValue)
            segment.write(to: &writer)
        case .close(let token):
            writer.byte(Kind.close.rawValue)
            writer.varint(token)
        case .reset(let token):
            writer.byte(Kind.reset.rawValue)
            writer.varint(token)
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
