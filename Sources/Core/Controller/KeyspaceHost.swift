internal import MartletModel

/// An authority of the form `NAME.keyspace.DOMAIN[:PORT]`, which selects the keyspace `NAME`.
public struct KeyspaceHost: Sendable, Equatable {
    /// The first label in lower case; not necessarily a valid keyspace name.
    public let keyspace: String

    public let domain: String
    public let port: Int?

    public static let infix = ".keyspace."

    /// Nil if the authority selects no keyspace; host names are case-insensitive (RFC 4343).
    public init?(_ authority: String) {
        let parsed = HostAndPort(authority)
        let host = (parsed?.host ?? authority).lowercased()
        guard let dot = host.firstIndex(of: "."), host[dot...].hasPrefix(Self.infix) else {
            return nil
        }
        keyspace = String(host[..<dot])
        domain = String(host[dot...].dropFirst(Self.infix.count))
        port = parsed?.port
    }
}
