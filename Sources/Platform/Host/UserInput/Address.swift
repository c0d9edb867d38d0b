internal import MartletModel

/// `HOST:PORT`, with an IPv6 host in brackets.
public struct Address: Sendable, Equatable, CustomStringConvertible {
    public var host: String
    public var port: Int

    public init(host: String, port: Int) {
        self.host = host
        self.port = port
    }

    /// Fails unless the port is 1 to 65535.
    ///
    /// An empty host means loopback.
    public init?(_ text: String) {
        guard let read = HostAndPort(text) else { return nil }
        self.init(host: read.host.isEmpty ? "127.0.0.1" : read.host, port: read.port)
    }

    public var description: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }

    /// Whether this address means "all interfaces", which clients cannot connect to.
    public var isWildcard: Bool { ["0.0.0.0", "::"].contains(host) }

    /// Whether only this machine can connect to the address.
    public var isLoopback: Bool {
        let parts = host.split(separator: ".", omittingEmptySubsequences: false)
        return ["localhost", "::1"].contains(host)
            || parts.first == "127" && parts.count <= 4 && parts.allSatisfy { UInt8($0) != nil }
    }

    /// The error for addresses with user information, which it does not quote.
    public static func hasCredentials(in option: String) -> CLIError {
        CLIError(
            failure: "invalid address in \(option)",
            cause: "a user name or password in an address is not supported",
            fix: "remove everything up to '@'; a command logs in with --user and --password-file"
        )
    }

    public static func invalid(_ text: String, option: String) -> CLIError {
        guard !text.contains("@") else { return hasCredentials(in: option) }
        return CLIError(
            failure: "'\(text)' is not an address",
            cause: "\(option) takes HOST:PORT, without a scheme, with a port from 1 to 65535",
            fix:
                "use an address such as \(Address(authority(text[...]))?.description ?? "127.0.0.1:2379")"
        )
    }

    public static func parse(_ text: String, option: String) throws(CLIError) -> Address {
        guard let address = Address(text) else { throw invalid(text, option: option) }
        return address
    }

    /// Removes the scheme from an endpoint written as a URL, as etcd's clients allow.
    public static func hostAndPort(_ part: Substring, byTLS: Bool) throws(CLIError) -> String {
        guard byTLS || !part.hasPrefix(secureScheme) else {
            throw CLIError(
                failure: "'\(part)' asks for TLS",
                cause: "without --cacert, commands connect in plain text",
                fix: "add --cacert FILE with the CA that signed the nodes' certificates"
            )
        }
        return authority(part)
    }

    public static let secureScheme = "https://"

    /// Returns the text without an `http://` or `https://` scheme and its trailing slash.
    public static func authority(_ part: Substring) -> String {
        guard let scheme = ["http://", secureScheme].first(where: { part.hasPrefix($0) }) else {
            return String(part)
        }
        let rest = part.dropFirst(scheme.count)
        return String(rest.hasSuffix("/") ? rest.dropLast() : rest)
    }
}
