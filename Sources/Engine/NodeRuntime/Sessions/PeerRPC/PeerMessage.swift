public import MartletModel

/// The first byte of a peer note, which selects its handler (docs/design/peer-protocol.md).
///
/// The control plane's notes (`ShardNoteKind`) use other bytes, and never reach ``PeerRPC``.
public enum PeerMessageKind: UInt8, Sendable {
    case transactions = 0x00
    case quorum = 0x40
    case importProgress = 0x43
    case connections = 0x45
    case storeInventory = 0x47
    case producerReservation = 0x49
    case backupCut = 0x4b
    case cacheQuery = 0x4d
    case keyspaceForwarding = 0xe7
    case metering = 0xe8
    case diagnostics = 0xe9
    case tunnel = 0xea
    case rates = 0xeb
    case endOffsets = 0xec
    case cache = 0xf1
    case shareGroups = 0xf4

    /// Transactions use five bytes, and each ``PeerRequest`` uses two.
    public init?(of note: ByteSlice) {
        guard !note.isEmpty else { return nil }
        switch note[0] {
        case 0x01...0x04: self = .transactions
        case 0x41, 0x44, 0x46, 0x48, 0x4a, 0x4c, 0x4e: self.init(rawValue: note[0] - 1)
        default: self.init(rawValue: note[0])
        }
    }
}

/// A message between two nodes; its encoding includes the first byte.
public protocol PeerMessage {
    static var kind: PeerMessageKind { get }
    var encoded: ByteSlice { get }
    init(decoding bytes: ByteSlice) throws(DecodeError)
}

/// An idempotent request with one response; a new one conforms through ``PeerRequest``.
public protocol PeerMethod {
    associatedtype Response
    static var kind: PeerMessageKind { get }
    static func encode(_ call: PeerCall<Self>, into writer: inout ByteWriter)
    static func decode(_ reader: inout ByteReader) throws(DecodeError) -> PeerCall<Self>

    /// Whether a response fits this request; any other is treated as lost.
    func accepts(_ response: Response) -> Bool
}

extension PeerMethod {
    public func accepts(_ response: Response) -> Bool { true }
}

/// A method's request or response, with the ID that pairs them.
public enum PeerCall<Method: PeerMethod>: PeerMessage {
    case request(id: UInt64, Method)
    case response(id: UInt64, Method.Response)

    public static var kind: PeerMessageKind { Method.kind }

    public var encoded: ByteSlice {
        var writer = ByteWriter(capacity: 128)
        Method.encode(self, into: &writer)
        return writer.slice
    }

    public init(decoding bytes: ByteSlice) throws(DecodeError) {
        guard PeerMessageKind(of: bytes) == Self.kind else { throw .malformed("wrong peer method") }
        var reader = ByteReader(bytes)
        self = try Method.decode(&reader)
        guard reader.isAtEnd else { throw .malformed("trailing bytes after a peer message") }
    }
}

extension PeerCall: Equatable where Method: Equatable, Method.Response: Equatable {}
extension PeerCall: Sendable where Method: Sendable, Method.Response: Sendable {}

/// The fields of a ``PeerRequest`` or of its response.
public protocol PeerPayload {
    init(from reader: inout ByteReader) throws(DecodeError)
    func write(to writer: inout ByteWriter)
}

/// A method with the standard encoding: the kind (plus one in a response), an 8-byte ID and the payload.
public protocol PeerRequest: PeerMethod, PeerPayload where Response: PeerPayload {}

extension PeerRequest {
    public static func encode(_ call: PeerCall<Self>, into writer: inout ByteWriter) {
        switch call {
        case .request(let id, let request):
            writer.byte(kind.rawValue)
            writer.integer(id)
            request.write(to: &writer)
        case .response(let id, let response):
            writer.byte(kind.rawValue + 1)
            writer.integer(id)
            response.write(to: &writer)
        }
    }

    public static func decode(_ reader: inout ByteReader) throws(DecodeError) -> PeerCall<Self> {
        let (first, id) = try (reader.byte(), reader.integer(UInt64.self))
        if first == kind.rawValue { return .request(id: id, try Self(from: &reader)) }
        return .response(id: id, try Response(from: &reader))
    }
}
