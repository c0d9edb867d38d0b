public import HTTPTypes
public import MartletHTTPFront
internal import NIOCore

/// Keeps other web sites from using the API through a visitor's browser.
public struct CrossSiteGuard: Sendable {
    /// In lower case.
    private let hosts: [String]

    public init(hosts: [String]) { self.hosts = hosts }

    public func check(_ request: HTTPRequest, on connection: HTTPConnection) throws(APIError) {
        let authority = request.authority?.lowercased() ?? ""
        // With TLS, the certificate keeps a rebound DNS name from reaching this node.
        guard connection.isEncrypted || isKnown(Self.host(in: authority)) else {
            throw APIError(
                .unknownHost,
                "the node does not know the name in the Host header: "
                    + "use its IP address or TLS, or add the name to --admin-api-hosts"
            )
        }
        guard !Self.isCrossOrigin(request, authority: authority) else {
            throw APIError(.forbidden, "requests from other web sites are not allowed")
        }
    }

    /// An IP address or a local name cannot be rebound by another site's DNS server.
    private func isKnown(_ host: String) -> Bool {
        host.isEmpty || host == "localhost" || host.hasSuffix(".localhost") || hosts.contains(host)
            || (try? SocketAddress(ipAddress: host, port: 0)) != nil
    }

    private static func host(in authority: String) -> String {
        guard authority.hasPrefix("[") else { return String(authority.prefix { $0 != ":" }) }
        return String(authority.dropFirst().prefix { $0 != "]" })
    }

    /// Browsers send `Sec-Fetch-Site` to secure origins, and `Origin` with every request that has effects.
    private static func isCrossOrigin(_ request: HTTPRequest, authority: String) -> Bool {
        func header(_ name: String) -> String? {
            HTTPField.Name(name).flatMap { request.headerFields[$0] }
        }
        if let site = header("Sec-Fetch-Site") {
            // The other site cannot read the page that a link opens.
            let isLink = request.method == .get && header("Sec-Fetch-Dest") == "document"
            return !["same-origin", "none"].contains(site) && !isLink
        }
        guard let origin = request.headerFields[.origin]?.lowercased() else { return false }
        return origin != "http://" + authority && origin != "https://" + authority
    }
}
