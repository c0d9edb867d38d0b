internal import AsyncHTTPClient
internal import FoundationEssentials
internal import Glibc
internal import MartletHost

/// How `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY` route the connections to a server, by Go's rules.
///
/// They apply only with `MARTLET_USE_PROXY`, because hosts often set them for other programs.
enum ProxyRoute: Sendable {
    case direct
    case tunnel(HTTPClient.Configuration.Proxy, variable: String)

    /// A direct TLS connection to an IP address: in a tunnel, NIOSSL would verify the proxy's address.
    case bypass(variable: String)

    /// A direct connection, because `MARTLET_USE_PROXY` is off.
    case ignored(variable: String)

    private static let switchName = "MARTLET_USE_PROXY"

    init(to url: String, environment: [String: String]) throws(CLIError) {
        func variable(_ name: String) -> (name: String, value: String)? {
            [name, name.lowercased()].map { ($0, environment[$0]?.trimmed ?? "") }
                .first { !$0.1.isEmpty }
        }
        let usesProxy = try Self.isSwitchedOn(in: environment)
        self = .direct
        guard let url = URL(string: url), let host = url.host()?.lowercased() else { return }
        let usesTLS = url.scheme?.lowercased() == "https"
        let port = url.port ?? (usesTLS ? 443 : 80)
        let exclusions = (variable("NO_PROXY")?.value ?? "").lowercased()
            .split { $0 == "," || $0.isWhitespace }
        guard let proxy = variable(usesTLS ? "HTTPS_PROXY" : "HTTP_PROXY"),
            !Address(host: host, port: 80).isLoopback,
            !exclusions.contains(where: { Self.matches($0, host: host, port: port) })
        else { return }
        if !usesProxy {
            self = .ignored(variable: proxy.name)
        } else if usesTLS, Self.bits(of: host[...]) != nil {
            self = .bypass(variable: proxy.name)
        } else {
            self = .tunnel(try Self.proxy(at: proxy.value, in: proxy.name), variable: proxy.name)
        }
    }

    /// What an error should say about the route.
    var note: String? {
        switch self {
        case .direct: nil
        case .tunnel(let proxy, let variable):
            "\(variable) selected the proxy \(proxy.host):\(proxy.port), which NO_PROXY can bypass"
        case .bypass(let variable):
            "\(variable) is not supported for an IP address: use a host name if the proxy is needed"
        case .ignored(let variable):
            "\(variable) is ignored: set \(Self.switchName)=true if the proxy is needed"
        }
    }

    /// Accepts the same spellings as a node's settings.
    private static func isSwitchedOn(in environment: [String: String]) throws(CLIError) -> Bool {
        switch environment[switchName]?.trimmed.lowercased() ?? "" {
        case "true", "t", "1", "yes", "on": return true
        case "", "false", "f", "0", "no", "off": return false
        default:
            throw CLIError(
                failure: "invalid value in \(switchName)",
                cause:
                    "expected true or false; the proxy's URL belongs in HTTPS_PROXY or HTTP_PROXY",
                fix: "\(switchName)=true"
            )
        }
    }

    /// The error does not quote the URL, which may contain a password.
    private static func proxy(
        at text: String,
        in variable: String
    ) throws(CLIError) -> HTTPClient.Configuration.Proxy {
        guard let url = URL(string: text.contains("://") ? text : "http://" + text),
            url.scheme?.lowercased() == "http", let host = url.host(), !host.isEmpty,
            ["", "/"].contains(url.path()), url.query() == nil, url.fragment() == nil,
            (1...65_535).contains(url.port ?? 80)
        else {
            throw CLIError(
                failure: "cannot use the proxy in \(variable)",
                cause:
                    "expected http://[USER:PASSWORD@]HOST:PORT; SOCKS and TLS to a proxy are not supported",
                fix: "use the proxy's HTTP port, or list the server in NO_PROXY"
            )
        }
        let password = url.password(percentEncoded: false) ?? ""
        let login = url.user(percentEncoded: false).map {
            HTTPClient.Authorization.basic(username: $0, password: password)
        }
        return .server(host: host, port: url.port ?? 80, authorization: login)
    }

    /// An entry of `NO_PROXY` is `*`, a CIDR block, or an address or a domain with an optional port.
    private static func matches(_ entry: Substring, host: String, port: Int) -> Bool {
        let address = bits(of: host[...])
        if let slash = entry.firstIndex(of: "/") {
            guard let address, let network = bits(of: entry[..<slash]),
                let length = UInt8(entry[slash...].dropFirst())
            else { return false }
            return address.count == network.count
                && address.starts(with: network.prefix(Int(length)))
        }
        var name = entry
        if bits(of: entry) == nil, let colon = entry.lastIndex(of: ":") {
            guard Int(entry[colon...].dropFirst()) == port else { return false }
            name = entry[..<colon]
        }
        if name == "*" { return true }
        if let address { return address == bits(of: name) }
        if name.hasPrefix("*.") { name.removeFirst() }
        return host == name || host.hasSuffix(name.first == "." ? String(name) : ".\(name)")
    }

    /// The bits of an IP address, which may be in brackets; nil for other text.
    private static func bits(of text: Substring) -> [Bool]? {
        let bare = text.first == "[" && text.last == "]" ? text.dropFirst().dropLast() : text
        let isIPv6 = bare.contains(":")
        var bytes = [UInt8](repeating: 0, count: isIPv6 ? 16 : 4)
        guard inet_pton(isIPv6 ? AF_INET6 : AF_INET, String(bare), &bytes) == 1 else { return nil }
        return bytes.flatMap { byte in (0..<8).map { (shift: Int) in byte << shift >= 0x80 } }
    }
}
