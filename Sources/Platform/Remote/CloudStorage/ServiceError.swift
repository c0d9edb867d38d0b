internal import MartletHost
internal import NIOHTTP1

/// An error response from a bucket's server or from STS.
struct ServiceError {
    /// The largest error document that is looked for in a response with the status of a success.
    static let maxBytes = 16 << 10

    /// Amazon gives the reason for a denial after two ARNs, one of which contains the key.
    private static let maxTextCharacters = 1_500

    let status: Int

    /// Empty if the response has no error code, as after a HEAD request to S3.
    let code: String

    /// The status, code and message, made safe to print.
    let summary: String

    /// The bucket's region, if the response names it.
    private let region: String?
    private let hasTransientStatus: Bool

    /// Reads the error document, and removes `secrets` in case the server echoes them.
    init(_ response: OutboundResponse, secrets: [String]) {
        func clean(_ text: String) -> String { Self.printable(text, secrets: secrets) }
        let root = response.document
        let error = root?.name == "Error" ? root : root?["Error"]
        status = response.status
        hasTransientStatus = response.asksForRetry
        let code = error?["Code"]?.text ?? response.headers.first(name: "x-ms-error-code") ?? ""
        // Google and Azure give the reason beside a general message.
        let texts: [String] = ["Message", "Details", "AuthenticationErrorDetail"].compactMap {
            error?[$0]?.text
        }
        var message = texts.map(clean).joined(separator: " ")
        if message.last == "." { message.removeLast() }
        let details = [clean(code), message.isEmpty ? "" : "(\(message))"].filter { !$0.isEmpty }
        summary = (["HTTP \(response.status)"] + details).joined(separator: " ")
        self.code = code
        region = (response.headers.first(name: "x-amz-bucket-region") ?? error?["Region"]?.text)
            .map(clean)
    }

    /// Shortens a server's text, and removes `secrets` and everything but printable ASCII.
    static func printable(_ text: String, secrets: [String]) -> String {
        let text = secrets.reduce(text) { $0.replacing($1, with: "[secret]") }
        let printable = text.utf8.map { (0x20...0x7e).contains($0) ? $0 : 0x20 }
        return String(decoding: printable.prefix(maxTextCharacters), as: UTF8.self)
    }

    /// Whether other credentials might be accepted.
    var rejectsCredentials: Bool {
        let codes = [
            "ExpiredToken", "InvalidToken", "TokenRefreshRequired", "InvalidAccessKeyId",
            "SignatureDoesNotMatch", "AuthenticationFailed",
        ]
        return codes.contains(code) || status == 401 || code.isEmpty && [400, 403].contains(status)
    }

    var isTransient: Bool {
        let codes = [
            "InternalError", "SlowDown", "ServiceUnavailable", "RequestTimeout", "IncompleteBody",
            "OperationAborted", "ConditionalRequestConflict", "Throttling", "IDPCommunicationError",
            "ThrottlingException", "RequestLimitExceeded",
        ]
        // The response to a HEAD request has no code that would tell one conflict from another.
        return codes.contains(code) || hasTransientStatus || code.isEmpty && status == 409
    }

    /// Classifies the response to a request that needs the IAM permission `action` on S3.
    func objectStoreError(
        action: String,
        in bucket: BucketConfiguration
    ) -> ObjectStoreError {
        let (kind, fix) = diagnosis(action: action, in: bucket)
        var error: ObjectStoreError = ObjectStoreError(kind, summary, fix: fix)
        error.isFull = status == 507
        return error
    }

    /// What the credentials need for a denied request, and on which resource.
    private func permission(for action: String, in bucket: BucketConfiguration) -> String {
        switch bucket.provider {
        case .google: return "give them roles/storage.objectUser on the bucket \(bucket.name)"
        case .azure:
            return "give them the role Storage Blob Data Contributor on the container "
                + "\(bucket.name), or a SAS the permissions rwdl"
        case .s3 where summary.contains("kms:"):
            return "allow them kms:GenerateDataKey and kms:Decrypt on the bucket's KMS key"
        case .s3:
            let arn: String = AmazonHosts.arn(ofBucket: bucket.name, in: bucket.region)
            // Without the permission to list, S3 denies a read of an object that does not exist.
            let needed: String = summary.contains("s3:ListBucket ") ? "s3:ListBucket" : action
            return needed.hasPrefix("s3:ListBucket")
                ? "allow them \(needed) on the bucket, \(arn)"
                : "allow them \(needed) on the bucket's objects, \(arn)/\(bucket.prefix)*"
        }
    }

    private func diagnosis(
        action: String,
        in bucket: BucketConfiguration
    ) -> (ObjectStoreError.Kind, fix: String?) {
        let provider: ObjectStoreSettings.Provider = bucket.provider
        switch (code, status) {
        case (_, 507): return (.unavailable, "free space in the store")
        // An overloaded or failing server does not know what exists.
        case _ where isTransient: return (.unavailable, "check the server's health and load")
        case ("NoSuchKey", _), ("NoSuchUpload", _), ("BlobNotFound", _), ("InvalidBlockList", _):
            return (.notFound, nil)
        case (_, 416): return (.invalidRange, nil)
        case ("EntityTooLarge", _), ("RequestBodyTooLarge", _): return (.tooLarge, nil)
        case ("BadDigest", _), ("InvalidDigest", _), ("XAmzContentSHA256Mismatch", _),
            ("Md5Mismatch", _):
            return (.checksumMismatch, "check the network and any proxy before the server")
        case ("NoSuchBucket", _):
            return (
                .misconfigured,
                "create the bucket, or correct its name in the \(provider.rawValue):// URL"
            )
        case ("ContainerNotFound", _):
            return (.misconfigured, "create the container, or correct its name in the azure:// URL")
        case (_, 300..<400) where provider != .s3:
            return (.misconfigured, "check --object-store-endpoint; redirects are not followed")
        case ("AuthenticationFailed", _):
            return (
                .accessDenied,
                "check the account's name, its key or the SAS's expiry, and the clock"
            )
        case ("RequestTimeTooSkewed", _):
            return (.misconfigured, "synchronize this machine's clock with the server's")
        case ("AuthorizationHeaderMalformed", _), (_, 300..<400):
            let fix = region.map { "use --object-store-region \($0)" }
            return (
                .misconfigured,
                fix
                    ?? "check --object-store-region and --object-store-endpoint; redirects are not followed"
            )
        case ("InvalidAccessKeyId", _): return (.accessDenied, "check the access key ID")
        case ("SignatureDoesNotMatch", _):
            return (
                .accessDenied, "check the secret key, and that no proxy changes the Host header"
            )
        case ("ExpiredToken", _), ("InvalidToken", _), ("TokenRefreshRequired", _):
            return (.accessDenied, "renew the session token")
        case ("AuthorizationFailure", _), ("AuthorizationSourceIPMismatch", _):
            return (
                .accessDenied, "allow this machine in the account's network rules, and in a SAS"
            )
        case ("InvalidObjectState", _), ("BlobArchived", _):
            return (.rejected, "restore the object from the archive, and remove the lifecycle rule")
        case (_, 401), (_, 403):
            let remedy: String =
                summary.contains("explicit deny")
                ? "change the policy that denies it" : permission(for: action, in: bucket)
            return (.accessDenied, "check the credentials, and \(remedy)")
        case ("", _): return (.misconfigured, provider.endpointFix)
        default: return (.rejected, nil)
        }
    }
}
