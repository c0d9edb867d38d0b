internal import MartletHost

/// A bucket's settings, completed from its provider's variables and defaults.
struct BucketConfiguration: Sendable {
    /// Every provider allows 1,024 bytes for the prefix, a slash and the key.
    private static let maxPrefixBytes = 1_023 - ObjectLimits.maxKeyBytes

    let provider: ObjectStoreSettings.Provider

    /// The name of the bucket or container.
    let name: String

    /// The store's URL without the prefix.
    let root: String

    /// Empty, or ends with a slash.
    let prefix: String

    /// Empty except on S3.
    let region: String
    let scheme: String

    /// The value of the Host header.
    let host: String

    /// The unencoded path of the bucket: empty if the host name contains it.
    let bucketPath: String

    init(_ settings: ObjectStoreSettings.Bucket, environment: CloudVariables) throws(CLIError) {
        try Self.checkPrefix(settings)
        var (endpoint, region) = (settings.endpoint, "")
        if settings.provider == .s3 {
            region = if let region = settings.region { region } else { try environment.region() }
            if endpoint == nil { endpoint = try environment.endpoint(of: "S3") }
        }
        // What the host name or else the path starts with.
        let owner = settings.account ?? settings.name
        let server: String
        let prefersVirtual: Bool
        switch settings.provider {
        case .s3:
            server =
                if let endpoint { endpoint.authority } else {
                    try AmazonHosts(region: region, environment).s3()
                }
            // Amazon's wildcard certificate does not match a bucket name with a dot.
            prefersVirtual =
                endpoint == nil && owner.allSatisfy { $0.isLowercase || $0.isNumber || $0 == "-" }
        case .google:
            server = endpoint?.authority ?? "storage.googleapis.com"
            prefersVirtual = false
        case .azure:
            // Azure's endpoints contain the account, and those of emulators do not.
            let given = endpoint?.authority ?? "\(owner).blob.core.windows.net"
            prefersVirtual = given.hasPrefix(owner + ".")
            server =
                settings.addressing == .path ? given : String(given.trimmingPrefix(owner + "."))
        }
        let isVirtual =
            settings.addressing == .auto ? prefersVirtual : settings.addressing == .virtual
        provider = settings.provider
        name = settings.name
        root = settings.root
        prefix = settings.prefix.isEmpty ? "" : settings.prefix + "/"
        self.region = region
        scheme = endpoint?.usesTLS == false ? "http" : "https"
        host = isVirtual ? "\(owner).\(server)" : server
        bucketPath =
            (isVirtual ? "" : "/\(owner)") + (settings.account == nil ? "" : "/\(settings.name)")
    }

    private static func checkPrefix(_ settings: ObjectStoreSettings.Bucket) throws(CLIError) {
        let prefix = settings.prefix
        let cause: String
        if !prefix.isEmpty && !ObjectKey.isValid(prefix) || prefix.utf8.count > maxPrefixBytes {
            cause =
                "a prefix has at most \(maxPrefixBytes) bytes, no control characters, "
                + "and no component that is empty, '.' or '..', or ends with '~'"
        } else if settings.provider == .azure,
            prefix.contains("\\")
                || prefix.split(separator: "/").contains(where: { $0.last == "." })
        {
            cause = "Azure does not keep a backslash, or a dot at the end of a component"
        } else {
            return
        }
        throw CLIError(
            failure: "invalid prefix in \(settings.root)/\(prefix)",
            cause: cause,
            fix: "use a URL such as \(settings.root)/martlet/production"
        )
    }

    var location: String { "\(root)/\(prefix.dropLast())" }

    /// The encoded path of an object, or of the bucket if `key` is nil.
    func path(of key: String?) -> String {
        let path = key.map { "\(bucketPath)/\(prefix)\($0)" } ?? bucketPath
        return path.isEmpty ? "/" : RequestSigner.encode(path: path)
    }

    /// Removes the store's prefix from a key in a listing; nil if it has another prefix.
    func key(ofListed name: String) -> String? {
        guard name.utf8.starts(with: prefix.utf8) else { return nil }
        return String(decoding: name.utf8.dropFirst(prefix.utf8.count), as: UTF8.self)
    }
}

extension ObjectStoreSettings.Provider {
    /// The fix for a server that answers in another protocol.
    var endpointFix: String {
        switch self {
        case .s3: "check that --object-store-endpoint is the server's S3 port"
        case .google: "check that --object-store-endpoint serves Cloud Storage's XML API"
        case .azure: "check that --object-store-endpoint is the account's Blob endpoint"
        }
    }
}

/// The process's variables, with the meaning that the providers' SDKs give them.
struct CloudVariables {
    private let values: [String: String]

    init(_ environment: [String: String]) { values = environment }

    /// The value without surrounding whitespace; an empty variable counts as unset.
    subscript(name: String) -> String? {
        guard let value = values[name]?.trimmed, !value.isEmpty else { return nil }
        return value
    }

    /// A variable that is `true` or `false`, in any case; false if it is unset.
    func flag(_ name: String) throws(CLIError) -> Bool {
        guard let text = self[name] else { return false }
        if let value = Bool(text.lowercased()) { return value }
        throw CLIError(
            failure: "invalid value in \(name)",
            cause: "expected true or false",
            fix: "\(name)=true"
        )
    }

    func region() throws(CLIError) -> String {
        for name in ["AWS_REGION", "AWS_DEFAULT_REGION"] {
            guard let region = self[name] else { continue }
            if ObjectStoreSettings.isRegion(region) { return region }
            throw CLIError(
                failure: "invalid region '\(region)' in \(name)",
                cause: "expected a region's name",
                fix: "\(name)=eu-west-1"
            )
        }
        return "us-east-1"
    }

    func endpoint(of service: String) throws(CLIError) -> ObjectStoreSettings.Endpoint? {
        for name in ["AWS_ENDPOINT_URL_\(service)", "AWS_ENDPOINT_URL"] {
            if let url = self[name] { return try ObjectStoreSettings.Endpoint(url, label: name) }
        }
        return nil
    }
}
