internal import FoundationEssentials

/// Where objects are stored.
///
/// It names the file that holds credentials, and contains none itself.
public enum ObjectStoreSettings: Sendable, Equatable {
    /// The default: a folder in the node's data directory, which no other node can read.
    case embedded(path: String)
    case directory(path: String)
    case s3(Bucket)

    /// An S3 bucket; nil fields fall back to the `AWS_*` variables, then to AWS's defaults.
    public struct Bucket: Sendable, Equatable {
        public var name: String

        /// The key prefix, without a slash at either end.
        public var prefix: String
        public var endpoint: Endpoint?
        public var region: String?
        public var addressing = Addressing.auto
        public var caFile: String?
        public var credentialsFile: String?
        public var auth = Auth.default

        public init(name: String, prefix: String) {
            self.name = name
            self.prefix = prefix
        }
    }

    /// The source of credentials; `default` is a file or the `AWS_*` variables, never a metadata service.
    public enum Auth: String, Sendable, CaseIterable {
        case `default`, container, instance
    }

    /// Whether the bucket's name goes in the path or in the host name.
    public enum Addressing: String, Sendable, CaseIterable {
        case auto, path, virtual
    }

    /// An HTTP server, given by a URL without a path.
    public struct Endpoint: Sendable, Equatable {
        public var usesTLS: Bool

        /// The host, followed by the port unless that is the scheme's default.
        public var authority: String
        public var isLoopback: Bool

        /// Parses the URL in the setting or variable `label`.
        ///
        /// The errors do not quote the URL, which may contain a secret.
        public init(_ text: String, label: String) throws(CLIError) {
            func invalid(_ cause: String) -> CLIError {
                CLIError(
                    failure: "invalid URL for \(label)",
                    cause: cause,
                    fix: "use a URL such as https://s3.example.com:9000"
                )
            }
            guard !text.contains("@") else { throw ObjectStoreSettings.secretInURL(label) }
            guard let url = URL(string: text.trimmed), let host = url.host(), !host.isEmpty,
                let scheme = url.scheme?.lowercased(), ["http", "https"].contains(scheme),
                (1...65_535).contains(url.port ?? 443)
            else { throw invalid("expected https://HOST[:PORT] or http://HOST[:PORT]") }
            guard ["", "/"].contains(url.path()), url.query() == nil, url.fragment() == nil else {
                throw invalid("it has a path or query; the bucket belongs in s3://BUCKET/PREFIX")
            }
            usesTLS = scheme == "https"
            let port = url.port.flatMap { $0 == (scheme == "https" ? 443 : 80) ? nil : ":\($0)" }
            authority = (host.contains(":") ? "[\(host)]" : host.lowercased()) + (port ?? "")
            isLoopback = Address(host: host, port: 80).isLoopback
        }
    }

    /// Whether the operator chose the store, and so can have made it the same for all nodes.
    public var isShared: Bool {
        if case .embedded = self { false } else { true }
    }

    /// The name of the default store's folder in the data directory.
    public static let embeddedFolder = "objects"

    /// Whether `text` can be a region's name, which becomes part of a host name.
    public static func isRegion(_ text: String) -> Bool {
        (1...63).contains(text.count) && text.allSatisfy { $0 != "." && isNameCharacter($0) }
    }

    public static func isNameCharacter(_ character: Character) -> Bool {
        character.isASCII && (character.isLetter || character.isNumber || ".-_".contains(character))
    }

    public static func secretInURL(_ label: String) -> CLIError {
        CLIError(
            failure: "invalid URL for \(label)",
            cause: "credentials and options in the URL are not supported",
            fix:
                "use --object-store-credentials-file, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
        )
    }
}
