/// Keeps other web sites from using a listener through a visitor's browser.
///
/// Every request for data on any port passes it. No response has CORS headers.
public struct CrossSiteGuard: Sendable {
    public enum Rejection: Error, Equatable {
        /// Another site's DNS server may have rebound the name to this node.
        case unknownHost
        case crossSite

        public var status: Int { self == .unknownHost ? 421 : 403 }

        public var message: String {
            switch self {
            case .unknownHost:
                "the node does not know the name in the Host header: "
                    + "use its IP address or TLS, or add the name to --admin-api-hosts"
            case .crossSite: "requests from other web sites are not allowed"
            }
        }
    }

    private let hosts: [String]
    private let isEncrypted: Bool

    /// `hosts` are the node's names, in lower case.
    public init(hosts: [String] = [], isEncrypted: Bool = false) {
        self.hosts = hosts
        self.isEncrypted = isEncrypted
    }

    /// Checks a request; `header` takes a name in lower case.
    ///
    /// etcd clients, scrapers and load balancers reach a node by names that it cannot know. So the name is
    /// checked only in requests that may be a browser's, unless `requiresKnownHost`.
    public func check(
        method: String,
        authority: String?,
        requiresKnownHost: Bool = false,
        header: (String) -> String?
    ) throws(Rejection) {
        let authority = authority?.lowercased() ?? ""
        // With TLS, the certificate keeps a rebound name from reaching this node.
        if !isEncrypted, !isKnown(Self.host(in: authority)),
            requiresKnownHost || Self.mayBeFromBrowser(method, header)
        {
            throw .unknownHost
        }
        // Browsers send `Sec-Fetch-Site` to secure origins, and `Origin` with every request that has effects.
        if let site = header("sec-fetch-site") {
            // The other site cannot read the page that a link opens.
            let isLink = method == "GET" && header("sec-fetch-dest") == "document"
            guard ["same-origin", "none"].contains(site) || isLink else { throw .crossSite }
        } else if let origin = header("origin")?.lowercased() {
            guard origin == "http://" + authority || origin == "https://" + authority else {
                throw .crossSite
            }
        }
    }

    /// A page's own GET has neither of the first two headers, and some browsers let it replace the user agent.
    ///
    /// It cannot remove `Accept-Language`. Node.js sends that too, but with a header that pages cannot set.
    private static func mayBeFromBrowser(_ method: String, _ header: (String) -> String?) -> Bool {
        if header("origin") != nil || header("sec-fetch-site") != nil { return true }
        guard method == "GET" || method == "HEAD" else { return false }
        return header("user-agent")?.contains("Gecko") == true
            || header("accept-language") != nil && header("sec-fetch-mode") == nil
    }

    /// An IP address or a local name cannot be rebound; browsers never look up a name of only digits.
    private func isKnown(_ host: String) -> Bool {
        host.hasPrefix("[") || host.utf8.allSatisfy("0123456789.".utf8.contains)
            || host == "localhost" || host.hasSuffix(".localhost") || hosts.contains(host)
    }

    private static func host(in authority: String) -> String {
        authority.hasPrefix("[") ? authority : String(authority.prefix { $0 != ":" })
    }
}
