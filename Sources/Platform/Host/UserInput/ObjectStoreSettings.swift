#if canImport(FoundationEssentials)
internal import FoundationEssentials
#else
internal import Foundation
#endif

/// Where objects are stored.
///
/// It names the file that holds credentials, and contains none itself.
public enum ObjectStoreSettings: Sendable, Equatable {
    /// The default: a folder in the node's data directory, which no other node can read.
    case embedded(path: String)
    case directory(path: String)
    case bucket(Bucket)

    /// The service that holds a bucket, by the scheme of its URLs.
    public enum Provider: String, Sendable, CaseIterable {
        case s3, azure
        case google = "gs"

        /// The provider of the bucket that `location` names; nil if it names none.
        public init?(location: String) {
            guard let separator = location.firstRange(of: "://") else { return nil }
            self.init(rawValue: location[..<separator.lowerBound].lowercased())
        }
    }

    /// A bucket or an Azure container; nil fields fall back to the provider's variables and defaults.
    public struct Bucket: Sendable, Equatable {
        public var provider = Provider.s3

        /// Azure's storage account; nil for the other providers.
        public var account: String?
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

        /// The URL without the prefix.
        public var root: String {
            "\(provider.rawValue)://\(account.map { $0 + "/" } ?? "")\(name)"
        }
    }

    /// The source of credentials; `default` is a file or variables, never a metadata service.
    public enum Auth: String, Sendable, CaseIterable {
        case `default`, workload, container, instance
    }

    /// Whether the name of the bucket, or of Azure's account, goes in the path or in the host name.
    public enum Addressing: String, Sendable, CaseIterable {
        case auto, path, virtual
    }

    /// An HTTP server, given by a URL without a path.
    public struct Endpoint: Sendable, Equatable {
        public var usesTLS: Bool

        /// The host, followed by the port unless that is the scheme's default.
        public var authority: String
        public var isLoopback: Bool

        /// The URL, without a slash at its end.
        public var origin: String { "\(usesTLS ? "https" : "http")://\(authority)" }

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
                throw invalid("it has a path or query; the bucket belongs in the store's location")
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

    /// The forms of a bucket's URL, for help and errors.
    public static let bucketForms =
        "s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or azure://ACCOUNT/CONTAINER/PREFIX"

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
                "use --object-store-credentials-file, or the provider's variables"
        )
    }
}
