/// Who may use the admin API and the console on the node's HTTP ports.
public struct AdminAPISettings: Sendable, Equatable {
    public enum Mode: String, Sendable, CaseIterable {
        /// Only cluster identities, so nobody until the cluster requires authentication.
        case authenticated

        /// Everybody who can reach the port, until the cluster requires authentication.
        case anonymous
        case off
    }

    public var mode: Mode

    /// Host names in lower case that are accepted without TLS, besides the listeners' own.
    public var hosts: [String] = []

    /// How many SQL queries the node runs at once; 0 turns the route off.
    public var concurrentQueries = 2

    public init(mode: Mode = .authenticated) { self.mode = mode }

    init(_ settings: Settings) throws(CLIError) {
        mode =
            try (settings[.adminAPI] ?? settings.defaultValue(.adminAPI))?.word() ?? .authenticated
        if let value = settings[.adminQueries] {
            concurrentQueries = try value.integer(in: 0...64, example: 2)
        }
        for value in settings.items(.adminHosts) {
            let isName = value.text.allSatisfy {
                $0.isASCII && ($0.isLetter || $0.isNumber || "-_.".contains($0))
            }
            guard isName, !value.text.isEmpty else {
                throw value.invalid(
                    "host name",
                    expected: "a DNS name without a scheme or port",
                    example: "console.example.com"
                )
            }
            hosts.append(value.text.lowercased())
        }
    }
}
