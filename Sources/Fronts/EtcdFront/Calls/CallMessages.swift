internal import MartletController
internal import MartletEtcdWire
internal import MartletModel
internal import MartletNodeRuntime

// The messages between a call's session half and its executing half when they are on different shards.
// They are plain values that refer to nothing on either side.

/// Identifies the session half of a call within its node.
struct CallAddress: Hashable, Sendable {
    var shard: ShardID
    var connection: ConnectionID
    var call: SlotID

    /// Who pays for the call's messages.
    var holder: BudgetHolder
    var unread: UnreadBytes

    func hash(into hasher: inout Hasher) {
        hasher.combine(shard)
        hasher.combine(connection)
        hasher.combine(call)
    }

    static func == (left: CallAddress, right: CallAddress) -> Bool {
        left.call == right.call && left.connection == right.connection && left.shard == right.shard
    }
}

/// What a session knows about a call from its headers.
struct CallHead: Sendable {
    var method: EtcdMethod

    /// The group of the keyspace that the call selects.
    var group: GroupID
    var arrivedAt: Instant
    var timeoutNanoseconds: UInt64?
    var caller: Caller

    /// Whether the node admitted the call by metadata that no leader has confirmed since its start.
    var isProvisional: Bool

    /// Whether the keyspace's replica was cut off when the executing half opened the call.
    var wasCutOff = false

    /// Nil unless the call is sampled.
    var span: ServerSpan?

    /// Who pays for the call; nil if another node forwards it.
    var holder: BudgetHolder?

    /// The client's connection to this node, if the caller may be one of the keyspace's own users.
    var connection: TrackedConnection?

    /// Whether this node itself makes the call, and takes its responses as values.
    var isDirect = false

    /// See `CallMetadata.isLarge`.
    var isLarge = false
}

/// The request headers that only some calls need; a session looks them up on demand.
protocol CallMetadata {
    /// The authentication token, which may have the prefix `Bearer `.
    var authorization: ByteSlice? { get }

    /// The user name in the client's certificate.
    var certificateName: String? { get }

    /// Whether the client sent `hasleader: true`.
    var requiresLeader: Bool { get }

    /// The request's authority, unless a header selected the keyspace.
    var keyspaceAuthority: String? { get }

    /// Whether the node that forwards the call has seen its token in use; never set by a client.
    var isTokenInUse: Bool { get }

    /// The identity of a direct call, which the node has authenticated; never set by a client.
    var assertedIdentity: Identity? { get }

    /// Whether a direct call has asked for higher limits; never set by a client.
    var isLarge: Bool { get }
}

extension CallMetadata {
    var isTokenInUse: Bool { false }

    var assertedIdentity: Identity? { nil }

    var isLarge: Bool { false }

    var hasCredentials: Bool {
        authorization != nil || certificateName != nil || assertedIdentity != nil
    }

    var token: ByteSlice? {
        guard let value = authorization else { return nil }
        let scheme: ByteSlice = "Bearer "
        let hasScheme = value.count > scheme.count && value[0..<scheme.count] == scheme
        return hasScheme ? value[scheme.count..<value.count] : value
    }
}

/// Metadata that no longer depends on its session.
struct StoredCallMetadata: CallMetadata, Equatable, Sendable {
    var authorization: ByteSlice?
    var certificateName: String?
    var requiresLeader = false
    var keyspaceAuthority: String?
    var isTokenInUse = false
    var assertedIdentity: Identity?
    var isLarge = false
}

extension StoredCallMetadata {
    init(_ metadata: some CallMetadata, for method: EtcdMethod) {
        self.init(
            authorization: metadata.authorization,
            certificateName: metadata.certificateName,
            requiresLeader: metadata.requiresLeader,
            keyspaceAuthority: method.family == .cluster ? metadata.keyspaceAuthority : nil,
            assertedIdentity: metadata.assertedIdentity,
            isLarge: metadata.isLarge
        )
    }
}

/// A message from the session half; those for a call that has ended are ignored.
enum CallInput: Sendable {
    case open(CallHead, StoredCallMetadata)
    case message(ByteSlice)
    case halfClose

    /// The client has taken this many response bytes, which reopens the flow-control window.
    case credit(Int)
    case cancel

    /// The bytes that the message takes from the request budget until it arrives.
    var cost: Int {
        switch self {
        case .open(_, let metadata):
            Limits.hopOverheadBytes + (metadata.authorization?.count ?? 0)
                + (metadata.keyspaceAuthority?.utf8.count ?? 0)
        case .message(let bytes): Limits.hopOverheadBytes + bytes.count
        case .halfClose, .credit, .cancel: 0
        }
    }
}

/// A message from the executing half; `reply` and `end` are the last of their call.
enum CallOutput: Equatable, Sendable {
    case headers

    /// One message of a stream: its encoded fields, then further fields that other streams share.
    case message(ByteSlice, tail: ByteSlice)

    /// A part of the response body, which already has gRPC's framing.
    case body(ByteSlice, beginsMessage: Bool)

    /// The only message of a successful unary call.
    case reply(ByteSlice)

    /// A response to a direct call, which never leaves its node.
    case value(ResponseValue)
    case end(GRPCStatus)

    /// The bytes that the message takes from the call's window and from the response budget.
    var cost: Int {
        switch self {
        case .message(let bytes, let tail): Limits.hopOverheadBytes + bytes.count + tail.count
        case .body(let bytes, _), .reply(let bytes): Limits.hopOverheadBytes + bytes.count
        case .value(let response): Limits.hopOverheadBytes + response.byteCount
        case .headers, .end: 0
        }
    }

    var isLast: Bool {
        switch self {
        case .reply, .end: true
        case .headers, .message, .body, .value: false
        }
    }
}

/// A response that is not encoded; a class, so that `CallOutput` stays small.
final class ResponseValue: Equatable, Sendable {
    let message: any WireMessage

    /// What it counts for in flow control.
    let byteCount: Int

    init(_ message: some WireMessage, byteCount: Int) {
        self.message = message
        self.byteCount = byteCount
    }

    static func == (left: ResponseValue, right: ResponseValue) -> Bool { left === right }
}
