public import MartletController
public import MartletEtcdWire
public import MartletModel

/// The operations on keyspaces and the cluster that the home shard offers to callers inside the node.
public protocol KeyspaceOperations {
    /// Starts a call, which is routed, authorized, charged and audited like a client's.
    ///
    /// `output` runs on this shard, possibly before this returns, and must not start or drive a call.
    func start(_ request: DirectRequest, output: @escaping (DirectOutput) -> Void) -> any DirectCall

    /// Adds what their replicas know to the result of `ListKeyspacesRequest`.
    func summarize(
        _ keyspaces: [(record: KeyspaceRecord, name: String)],
        completion: @escaping ([KeyspaceSummary]) -> Void
    )
}

/// A call that a node makes to its own keyspaces or cluster services, without a connection
/// (docs/design/administration.md).
public struct DirectRequest: Sendable {
    public enum Kind: Sendable {
        /// One request and one response.
        case unary(timeout: Duration)

        /// Responses that the caller must acknowledge; nil reports no silence.
        case stream(idleInterval: Duration?)
    }

    /// The least limits of a large call.
    ///
    /// A watch never splits a revision unasked, and gRPC clients take 4 MiB by default. A mirror that keeps
    /// revisions takes 8,192 changes.
    public static let largeLimits = (operations: 8_192, bytes: 4 << 20)

    public let method: EtcdMethod

    /// The request in the encoding that Raft commands and forwarded calls have.
    public let message: ByteSlice
    public let kind: Kind

    /// The caller, which is anonymous or has been authenticated, with its rights.
    public let identity: Identity

    /// The caller's IP address, to which ACLs and the audit log refer.
    public let host: String

    /// Nil for the caller's default keyspace.
    public var keyspace: String?

    /// Whether the call fails while its keyspace has no leader.
    public var requiresLeader = false

    /// Whether `largeLimits` apply where those for clients are lower.
    public var isLarge = false

    public init<Request: EtcdRequest>(
        _ request: Request,
        _ kind: Kind,
        as identity: Identity,
        from host: String
    ) {
        method = Request.method
        message = request.encoded
        self.kind = kind
        self.identity = identity
        self.host = host
    }
}

/// What a direct call produces; `end` or `timedOut` is the last.
public enum DirectOutput: Sendable {
    /// A response from this node; its keys and values share the keyspace's memory.
    case value(any WireMessage)

    /// A response that another node has sent.
    case encoded(ByteSlice)

    /// A stream has produced nothing for its idle interval.
    case idle

    /// Nil for success.
    case end(EtcdStatus?)
    case timedOut
}

/// A running direct call, to be used only on the shard that started it.
///
/// Every method does nothing once the call has ended.
public protocol DirectCall: AnyObject {
    /// Sends another request of a stream.
    func send(_ message: ByteSlice)

    /// Reports that the caller has taken a stream's oldest output; too many untaken ones pause it.
    func acknowledge()

    /// Ends the call without further output.
    func cancel()
}
