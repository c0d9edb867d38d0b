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

    /// Parses a command's `--object-store…` flags and the matching `MARTLET_*` variables.
    ///
    /// Returns nil if they name no store.
    public init?(flags: [String], environment: [String: String]) throws(CLIError) {
        let variables = environment.filter {
            $0.key.hasPrefix("MARTLET_OBJECT_STORE") || $0.key == "HOME"
        }
        let settings = try Settings(flags: flags, environment: variables)
        let store = try Self(.objectStore, in: settings)
        try Self.checkS3Settings(settings, areUsedBy: [store])
        guard let store else { return nil }
        self = store
    }

    /// Parses the location in `setting`, with the S3 settings; returns nil if it is not set.
    init?(_ setting: Setting, in settings: Settings) throws(CLIError) {
        guard let location = settings[setting] else { return nil }
        let (scheme, rest) = Self.split(location.text)
        self =
            scheme == "s3"
            ? .s3(try Self.bucket(rest, location, settings))
            : .directory(path: try Self.path(location, settings))
    }

    /// Rejects S3 settings without an S3 store, except variables, which may be meant for others.
    static func checkS3Settings(_ settings: Settings, areUsedBy stores: [Self?]) throws(CLIError) {
        for case .s3? in stores { return }
        let given = Setting.s3Settings.flatMap(settings.values)
        guard let unused = given.first(where: { $0.origin != .environment }) else { return }
        throw CLIError(
            failure: "\(unused.label) requires an S3 store",
            cause: "--object-store is not an s3:// URL",
            fix: "--object-store s3://BUCKET/PREFIX"
        )
    }

    private static func split(_ text: String) -> (scheme: String?, rest: String) {
        guard let separator = text.firstRange(of: "://") else { return (nil, text) }
        return (text[..<separator.lowerBound].lowercased(), String(text[separator.upperBound...]))
    }

    private static func path(_ value: SettingValue, _ settings: Settings) throws(CLIError) -> String
    {
        let (scheme, rest) = split(value.text)
        let isMistypedURL = ["s3:", "s3//", "file:"].contains(where: rest.lowercased().hasPrefix)
        if scheme == nil, !isMistypedURL { return try settings.path(value) }
        if scheme == "file", let url = URL(string: value.text), url.query() == nil,
            url.fragment() == nil, ["", "localhost"].contains(url.host() ?? ""),
            case let path = url.path(percentEncoded: false), path.hasPrefix("/"),
            !path.contains("\0")
        {
            return path
        }
        throw CLIError(
            failure: "invalid location for \(value.label)",
            cause: "expected a directory, file:///DIRECTORY or s3://BUCKET/PREFIX",
            fix: scheme?.hasPrefix("http") == true
                ? "--object-store s3://BUCKET/PREFIX --object-store-endpoint URL"
                : "--object-store s3://BUCKET/PREFIX, or --object-store /PATH"
        )
    }

    private static func bucket(
        _ text: String,
        _ value: SettingValue,
        _ settings: Settings
    )
        throws(CLIError) -> Bucket
    {
        guard !text.contains("@"), !text.contains("?") else { throw secretInURL(value.label) }
        let name = text.prefix { $0 != "/" }
        var prefix = text.dropFirst(name.count + 1)
        if prefix.last == "/" { prefix.removeLast() }
        guard (3...63).contains(name.count), name.allSatisfy(isNameCharacter),
            name.first != "."
        else {
            throw value.invalid(
                "location",
                expected: "a bucket name of 3 to 63 letters, digits, dots and hyphens",
                example: "s3://my-bucket/martlet"
            )
        }
        var bucket = Bucket(name: String(name), prefix: String(prefix))
        if let endpoint = settings[.objectStoreEndpoint] {
            bucket.endpoint = try Endpoint(endpoint.text, label: endpoint.label)
        }
        if let region = settings[.objectStoreRegion] {
            guard isRegion(region.text) else {
                throw region.invalid("region", expected: "a region's name", example: "eu-west-1")
            }
            bucket.region = region.text
        }
        bucket.addressing = try settings[.objectStoreAddressing]?.word() ?? .auto
        bucket.caFile = try settings[.objectStoreCA].map(settings.path)
        bucket.credentialsFile = try settings[.objectStoreCredentials].map(settings.path)
        return bucket
    }

    /// Whether `text` can be a region's name, which becomes part of a host name.
    public static func isRegion(_ text: String) -> Bool {
        (1...63).contains(text.count) && text.allSatisfy { $0 != "." && isNameCharacter($0) }
    }

    private static func isNameCharacter(_ character: Character) -> Bool {
        character.isASCII && (character.isLetter || character.isNumber || ".-_".contains(character))
    }

    private static func secretInURL(_ label: String) -> CLIError {
        CLIError(
            failure: "invalid URL for \(label)",
            cause: "credentials and options in the URL are not supported",
            fix:
                "use --object-store-credentials-file, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
        )
    }

    /// Hides a rejected URL that may contain credentials, for `martlet config show`.
    static func redacted(_ value: SettingValue, of setting: Setting) -> SettingValue {
        let isLocation = setting.valueName == Setting.objectStore.valueName
        let isURL = setting == .objectStoreEndpoint || isLocation && value.text.contains("://")
        guard isURL, value.text.contains(where: "@?".contains) else { return value }
        return value.with(text: "(redacted)")
    }
}

extension Setting {
    fileprivate static let s3Settings = [
        objectStoreEndpoint, objectStoreRegion, objectStoreAddressing, objectStoreCA,
        objectStoreCredentials,
    ]

    static let objectStore = Setting(
        "object-store",
        "location",
        "The object store: a directory or s3://BUCKET/PREFIX, the same for all nodes. By default 'objects' in the data directory, which suits only a single node."
    )
    public static let objectStoreEndpoint = Setting(
        "object-store-endpoint",
        "url",
        "The URL of an S3-compatible server. By default AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL or Amazon S3."
    )
    public static let objectStoreRegion = Setting(
        "object-store-region",
        "name",
        "The bucket's region. By default AWS_REGION, AWS_DEFAULT_REGION or us-east-1."
    )
    public static let objectStoreAddressing = Setting(
        "object-store-addressing",
        "style",
        default: "auto",
        "Where requests name the bucket: path, virtual (in the host name) or auto (virtual only on Amazon S3)."
    )
    public static let objectStoreCA = Setting(
        "object-store-ca-file",
        "file",
        "PEM CA certificates for the S3 server. By default AWS_CA_BUNDLE or the system's."
    )
    public static let objectStoreCredentials = Setting(
        "object-store-credentials-file",
        "file",
        "S3 credentials in the format of ~/.aws/credentials. By default they come from the AWS_* variables."
    )
}
