/// The code of a Redis error reply: its first word, or its fixed text if that word is only `ERR`.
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
    case tooManyClients = "ERR max number of clients reached"

    /// Nil for any other code.
    public init?(of reply: String) {
        let word = String(reply.prefix { $0 != " " })
        self.init(rawValue: word == "ERR" ? reply : word)
    }

    /// The backing keyspace that a denial of Martlet's cache names; a Redis error has only text.
    public static func deniedKeyspace(in reply: String) -> String? {
        reply.firstMatch(of: /access the key in keyspace ([a-z0-9-]+)/).map { String($0.1) }
    }
}
