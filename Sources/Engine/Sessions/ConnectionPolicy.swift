/// What a listener decides about a connection when it accepts it, for the front to enforce.
public struct ConnectionPolicy: Sendable {
    /// Whether the client is on another host, which the listener does not serve without a login.
    ///
    /// Such a client gets no more than an anonymous one gets from a secured cluster.
    public let isProtected: Bool
    public let crossSite: CrossSiteGuard

    public init(isProtected: Bool = false, crossSite: CrossSiteGuard = CrossSiteGuard()) {
        self.isProtected = isProtected
        self.crossSite = crossSite
    }

    /// The error for a protected connection to a cluster that requires no login.
    public static func refusal(on service: String) -> String {
        "this node requires no login, so it serves only its own host; run "
            + "'martlet cluster secure --admin NAME' there, or start it with --allow-anonymous \(service)"
    }
}
