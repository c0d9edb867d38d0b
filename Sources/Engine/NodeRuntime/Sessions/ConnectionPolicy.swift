/// What a listener decides about a connection, for the front to enforce.
public struct ConnectionPolicy: Sendable {
    /// Whether the client is on another host, which the listener does not serve without a login.
    ///
    /// Such a client gets no more than an anonymous one gets from a secured cluster.
    /// It becomes true for an open connection when its port is closed to other hosts.
    public var isProtected: Bool { protection() }
    public let crossSite: CrossSiteGuard
    private let protection: @Sendable () -> Bool

    public init(
        isProtected: @autoclosure @escaping @Sendable () -> Bool = false,
        crossSite: CrossSiteGuard = CrossSiteGuard()
    ) {
        protection = isProtected
        self.crossSite = crossSite
    }

    /// The error for a protected connection to a cluster that requires no login.
    public static func refusal(on service: String) -> String {
        "this node requires no login, so it serves only its own host; run "
            + "'martlet cluster secure --admin NAME' there, or start it with --allow-anonymous \(service)"
    }
}
