internal import MartletUserInput
internal import MartletObjectStorage

/// A bucket's settings, completed from the `AWS_*` variables and AWS's defaults.
struct S3Configuration: Sendable {
    /// S3 allows 1,024 bytes for the prefix, a slash and the key.
    private static let maxPrefixBytes = 1_023 - ObjectLimits.maxKeyBytes

    let bucket: String

    /// Empty, or ends with a slash.
    let prefix: String
    let region: String
    let scheme: String

    /// The value of the Host header.
    let host: String

    /// The unencoded path of the bucket: empty with virtual-hosted addressing.
    let bucketPath: String

    init(_ settings: ObjectStoreSettings.Bucket, environment: AWSVariables) throws(CLIError) {
        guard settings.prefix.isEmpty || ObjectKey.isValid(settings.prefix),
            settings.prefix.utf8.count <= Self.maxPrefixBytes
        else {
            throw CLIError(
                failure: "invalid prefix in s3://\(settings.name)/\(settings.prefix)",
                cause: "a prefix has at most \(Self.maxPrefixBytes) bytes, no control characters, "
                    + "and no component that is empty, '.' or '..', or ends with '~'",
                fix: "use a URL such as s3://\(settings.name)/martlet/production"
            )
        }
        let bucket = settings.name
        prefix = settings.prefix.isEmpty ? "" : settings.prefix + "/"
        let region = if let region = settings.region { region } else { try environment.region() }
        let endpoint =
            if let endpoint = settings.endpoint { endpoint } else {
                try environment.endpoint(of: "S3")
            }
        scheme = endpoint?.usesTLS == false ? "http" : "https"
        let server = endpoint?.authority ?? Self.amazonHost(of: "s3", in: region)
        let isVirtual =
            switch settings.addressing {
            case .path: false
            case .virtual: true
            // Amazon's wildcard certificate does not match a bucket name with a dot.
            case .auto:
                endpoint == nil && bucket.allSatisfy { $0.isLowercase || $0.isNumber || $0 == "-" }
            }
        self.bucket = bucket
        self.region = region
        host = isVirtual ? "\(bucket).\(server)" : server
        bucketPath = isVirtual ? "" : "/\(bucket)"
    }

    static func amazonHost(of service: String, in region: String) -> String {
        "\(service).\(region).amazonaws.com" + (region.hasPrefix("cn-") ? ".cn" : "")
    }

    var location: String { "s3://\(bucket)/\(prefix.dropLast())" }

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

/// The process's `AWS_*` variables, with the meaning that AWS's SDKs give them.
struct AWSVariables {
    private let values: [String: String]

    init(_ environment: [String: String]) { values = environment }

    /// The value without surrounding whitespace; an empty variable counts as unset.
    subscript(name: String) -> String? {
        guard let value = values[name]?.trimmed, !value.isEmpty else { return nil }
        return value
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
