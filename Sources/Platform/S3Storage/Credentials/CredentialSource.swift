internal import MartletOutboundHTTP
internal import MartletUserInput

/// Where S3 credentials come from.
///
/// A metadata service is asked only if `--object-store-auth` names it.
enum CredentialSource: Sendable {
    case variables(AWSCredentials)
    case file(CredentialsFile, initial: AWSCredentials)
    case webIdentity(WebIdentity, HTTPTransport)
    case metadata(MetadataService, HTTPTransport)

    /// Chooses the first source that is configured, and checks it without using the network.
    init(
        _ bucket: ObjectStoreSettings.Bucket,
        region: String,
        environment: AWSVariables,
        options: OutboundClient.Options,
        policy: RetryPolicy
    ) throws(CLIError) {
        if let service = try MetadataService(bucket.auth, environment: environment) {
            // A proxy would see the credentials, or answer with those of its own machine.
            var direct = options
            direct.environment = [:]
            self = .metadata(
                service,
                try HTTPTransport(for: service.url, options: direct, policy: policy)
            )
            return
        }
        let file = bucket.credentialsFile
        let accessKey = environment["AWS_ACCESS_KEY_ID"]
        let secretKey = environment["AWS_SECRET_ACCESS_KEY"]
        if file == nil, accessKey != nil || secretKey != nil {
            let token = environment["AWS_SESSION_TOKEN"]
            guard
                let credentials = AWSCredentials(
                    accessKey: accessKey,
                    secretKey: secretKey,
                    sessionToken: token
                )
            else { throw Self.invalidVariables }
            self = .variables(credentials)
        } else if file == nil, let identity = try WebIdentity(environment, region: region) {
            self = .webIdentity(
                identity,
                try HTTPTransport(for: identity.url, options: options, policy: policy)
            )
        } else if let path = file ?? environment["AWS_SHARED_CREDENTIALS_FILE"] {
            let file = CredentialsFile(path: path, profile: environment["AWS_PROFILE"] ?? "default")
            self = .file(file, initial: try file.read())
        } else {
            throw Self.missing
        }
    }

    private static let invalidVariables = CLIError(
        failure: "the AWS_* variables do not hold valid credentials",
        cause:
            "AWS_ACCESS_KEY_ID or AWS_SECRET_ACCESS_KEY is not set, or a value has invalid characters",
        fix: "set both, and AWS_SESSION_TOKEN for temporary credentials"
    )

    private static let missing = CLIError(
        failure: "no credentials are given for the S3 store",
        cause: "no file or variable holds any, and metadata services are used only on request",
        fix: "use --object-store-credentials-file, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, "
            + "or AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN, "
            + "or --object-store-auth container|instance"
    )
}
