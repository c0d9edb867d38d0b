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
        try Self.checkBucketSettings(settings, areUsedBy: [store])
        guard let store else { return nil }
        self = store
    }

    /// Parses the location in `setting`, with the settings for buckets; returns nil if it is not set.
    init?(_ setting: Setting, in settings: Settings) throws(CLIError) {
        guard let location = settings[setting] else { return nil }
        guard !Redaction.isConnectionString(location.text) else {
            throw Self.secretInURL(location.label)
        }
        if let provider = Provider(location: location.text) {
            self = .bucket(try Self.bucket(of: provider, location, settings))
        } else {
            self = .directory(path: try Self.path(location, settings))
        }
    }

    /// Rejects settings that fit none of the stores, except variables, which may be meant for others.
    ///
    /// Buckets of two providers cannot share a server or credentials.
    static func checkBucketSettings(
        _ settings: Settings,
        areUsedBy stores: [Self?]
    ) throws(CLIError) {
        var providers: Set<Provider> = []
        for case .bucket(let bucket)? in stores { providers.insert(bucket.provider) }
        func given(_ list: [Setting]) -> SettingValue? {
            list.flatMap(settings.values).first { $0.origin != .environment }
        }
        if !providers.contains(.s3), let unused = given([.objectStoreRegion]) {
            throw CLIError(
                failure: "\(unused.label) requires an S3 store",
                cause: "--object-store is not an s3:// URL",
                fix: "remove it, or use --object-store s3://BUCKET/PREFIX"
            )
        }
        if providers.isEmpty, let unused = given(Setting.providerSettings + [.objectStoreCA]) {
            throw CLIError(
                failure: "\(unused.label) requires a bucket",
                cause: "--object-store is not \(bucketForms)",
                fix: "--object-store s3://BUCKET/PREFIX"
            )
        }
        let shared = Setting.providerSettings.flatMap { setting in
            settings.values(setting).filter { $0.text != settings.defaultValue(setting)?.text }
        }
        guard providers.count > 1, let value = shared.first else { return }
        throw CLIError(
            failure: "\(value.label) cannot apply to both --object-store and --backup-store",
            cause: "their buckets are at different providers",
            fix:
                "remove it and give each provider's credentials in its variables, or use one provider"
        )
    }

    private static func split(_ text: String) -> (scheme: String?, rest: String) {
        guard let separator = text.firstRange(of: "://") else { return (nil, text) }
        return (text[..<separator.lowerBound].lowercased(), String(text[separator.upperBound...]))
    }

    private static func path(_ value: SettingValue, _ settings: Settings) throws(CLIError) -> String
    {
        let (scheme, rest) = split(value.text)
        let isMistypedURL = ["s3:", "s3//", "gs:/", "gs//", "azure:/", "azure//", "file:"]
            .contains(where: rest.lowercased().hasPrefix)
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
            cause: "expected a directory, file:///DIRECTORY, \(bucketForms)",
            fix: scheme?.hasPrefix("http") == true
                ? "--object-store s3://BUCKET/PREFIX --object-store-endpoint URL"
                : "--object-store s3://BUCKET/PREFIX, or --object-store /PATH"
        )
    }

    /// Parses a bucket's URL.
    private static func bucket(
        of provider: Provider,
        _ value: SettingValue
    ) throws(CLIError) -> Bucket {
        var rest = split(value.text).rest[...]
        guard !rest.contains("@"), !rest.contains("?") else { throw secretInURL(value.label) }
        func component() -> String {
            let text = rest.prefix { $0 != "/" }
            rest = rest.dropFirst(text.count + 1)
            return String(text)
        }
        let account = provider == .azure ? component() : nil
        let name = component()
        if rest.last == "/" { rest.removeLast() }
        if let account {
            func isPlain(_ letter: Character) -> Bool {
                letter.isASCII && (letter.isLowercase || letter.isNumber)
            }
            guard (3...24).contains(account.count), account.allSatisfy(isPlain),
                (3...63).contains(name.count), name.allSatisfy({ isPlain($0) || $0 == "-" })
            else {
                throw value.invalid(
                    "location",
                    expected: "the names of a storage account and a container, in lower case",
                    example: "azure://myaccount/my-container/martlet"
                )
            }
        }
        let maxLength = provider == .google ? 222 : 63
        guard (3...maxLength).contains(name.count), name.allSatisfy(isNameCharacter),
            name.first != "."
        else {
            throw value.invalid(
                "location",
                expected: "a bucket name of 3 to \(maxLength) letters, digits, dots and hyphens",
                example: "\(provider.rawValue)://my-bucket/martlet"
            )
        }
        var bucket = Bucket(name: name, prefix: String(rest))
        (bucket.provider, bucket.account) = (provider, account)
        return bucket
    }

    private static func bucket(
        of provider: Provider,
        _ value: SettingValue,
        _ settings: Settings
    ) throws(CLIError) -> Bucket {
        var bucket = try Self.bucket(of: provider, value)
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
        if bucket.auth == .container, provider != .s3 {
            throw CLIError(
                failure: "--object-store-auth container requires an S3 store",
                cause: "it names the credentials service of Amazon ECS and EKS",
                fix: "--object-store-auth workload on Kubernetes, or instance on a virtual machine"
            )
        }
        if bucket.auth != .default, let file = settings[.objectStoreCredentials] {
            throw CLIError(
                failure: "\(file.label) cannot be combined with --object-store-auth \(bucket.auth)",
                cause: "credentials come from one source",
                fix: "remove one of them"
            )
        }
        return bucket
    }
}

extension Setting {
    /// The settings whose values suit only one provider.
    fileprivate static let providerSettings = [
        objectStoreEndpoint, objectStoreAddressing, objectStoreCredentials, objectStoreAuth,
    ]

    static let objectStore = Setting(
        "object-store",
        "location",
        "The object store: a directory, \(ObjectStoreSettings.bucketForms), the same for all nodes. By default 'objects' in the data directory, which suits only a single node."
    )
    public static let objectStoreEndpoint = Setting(
        "object-store-endpoint",
        "url",
        "The URL of the bucket's server. By default the provider's, or for S3, AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL."
    )
    public static let objectStoreRegion = Setting(
        "object-store-region",
        "name",
        "The S3 bucket's region. By default AWS_REGION, AWS_DEFAULT_REGION or us-east-1."
    )
    public static let objectStoreAddressing = Setting(
        "object-store-addressing",
        "style",
        default: "auto",
        "Where requests name the bucket, or Azure's account: path, virtual (in the host name) or auto (virtual only on Amazon S3 and Azure)."
    )
    public static let objectStoreCA = Setting(
        "object-store-ca-file",
        "file",
        "PEM CA certificates for the bucket's server. By default the system's, or for S3, AWS_CA_BUNDLE."
    )
    public static let objectStoreCredentials = Setting(
        "object-store-credentials-file",
        "file",
        "An AWS credentials file, a Google service account key, or an Azure account key, SAS or connection string. By default the provider's variables."
    )
    public static let objectStoreAuth = Setting(
        "object-store-auth",
        "source",
        default: "default",
        "The source of credentials: default (the file or the variables), workload (a Kubernetes workload identity), container (ECS or EKS Pod Identity) or instance (a virtual machine's identity)."
    )
}
