internal import FoundationEssentials

extension ObjectStoreSettings {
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
        bucket.auth = try settings[.objectStoreAuth]?.word() ?? .default
        if bucket.auth != .default, let file = settings[.objectStoreCredentials] {
            throw CLIError(
                failure: "\(file.label) cannot be combined with --object-store-auth \(bucket.auth)",
                cause: "credentials come from one source",
                fix: "remove one of them"
            )
        }
        return bucket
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
        objectStoreCredentials, objectStoreAuth,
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
    public static let objectStoreAuth = Setting(
        "object-store-auth",
        "source",
        default: "default",
        "The source of S3 credentials: default (the file or the variables), container (ECS or EKS Pod Identity) or instance (EC2)."
    )
}
