public import MartletController
public import MartletFormats

/// A finished request, as its span and its log record describe it.
///
/// No field may contain keys, values or credentials.
public struct RequestSummary {
    public var api: AuditEvent.API

    /// The protocol's full name for the request, such as `etcdserverpb.KV/Put` or `Produce`.
    public var method: String
    public var identity: Identity

    /// The client's IP address; empty if it is unknown.
    public var host: String

    /// The keyspace or the first topic, by its name within the tenant; empty if there is none.
    public var resource: String

    /// The protocol's name for the outcome, such as `OK` or `NOT_LEADER_OR_FOLLOWER`.
    public var status: String

    /// Whether the server is at fault; a rejected request is not an error of its span.
    public var isServerError: Bool

    /// Span attributes that only this protocol has.
    public var attributes: [SpanAttribute] = []

    public init(
        api: AuditEvent.API,
        method: String,
        identity: Identity,
        host: String,
        resource: String,
        status: String,
        isServerError: Bool
    ) {
        self.api = api
        self.method = method
        self.identity = identity
        self.host = host
        self.resource = resource
        self.status = status
        self.isServerError = isServerError
    }
}
