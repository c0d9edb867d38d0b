/// The first word of a Redis error reply, which is its code.
public enum RedisErrorCode: String, Sendable {
    case loginRequired = "NOAUTH"
    case permissionDenied = "NOPERM"
    case connectionDenied = "DENIED"
    case keyExists = "BUSYKEY"
    case clusterDown = "CLUSTERDOWN"
    case loading = "LOADING"
    case noMasterLink = "NOMASTERLINK"
    case busy = "BUSY"
    case tryAgain = "TRYAGAIN"

    /// Nil for any other code.
    public init?(of reply: String) { self.init(rawValue: String(reply.prefix { $0 != " " })) }
}
