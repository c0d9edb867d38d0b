internal import MartletHost

/// Where a bucket's credentials come from.
///
/// A metadata service is asked only if `--object-store-auth` names it.
enum CredentialSource: Sendable {
    case variables(Credentials)
    case file(path: String, any CredentialFormat, initial: Credentials)
    case service(any CredentialIssuer, HTTPTransport)

    /// Chooses the first source that is configured, and checks it without using the network.
    init(
        _ bucket: ObjectStoreSettings.Bucket,
        configuration: BucketConfiguration,
        environment: CloudVariables,
        options: OutboundClient.Options,
        policy: RetryPolicy
    ) throws(CLIError) {
        var options = options
        let issuer: any CredentialIssuer
        if let service = try Self.metadataService(of: bucket, environment) {
            // A proxy would see the credentials, or answer with those of its own machine.
            options.environment = [:]
            issuer = service
        } else if let service = try Self.exchange(
            of: bucket,
            region: configuration.region,
            environment
        ) {
            issuer = service
        } else {
            self =
                if let account = bucket.account {
                    try Self.azureSecret(
                        AzureSecret(
                            account: account,
                            host: bucket.endpoint == nil ? configuration.host : nil
                        ),
                        file: bucket.credentialsFile,
                        environment
                    )
                } else {
                    try Self.awsSecret(file: bucket.credentialsFile, environment)
                }
            return
        }
        self = .service(
            issuer,
            try HTTPTransport(for: issuer.url, options: options, policy: policy)
        )
    }

    private static func metadataService(
        of bucket: ObjectStoreSettings.Bucket,
        _ environment: CloudVariables
    ) throws(CLIError) -> (any CredentialIssuer)? {
        switch (bucket.provider, bucket.auth) {
        case (.s3, _): try MetadataService(bucket.auth, environment: environment)
        case (.azure, .instance): try TokenService.azureInstance(environment)
        case (.google, .instance), (.google, .workload):
            try TokenService.googleInstance(environment)
        case (.azure, _), (.google, _): nil
        }
    }

    /// The service that exchanges a token or a key from a file for credentials, if one is configured.
    private static func exchange(
        of bucket: ObjectStoreSettings.Bucket,
        region: String,
        _ environment: CloudVariables
    ) throws(CLIError) -> (any CredentialIssuer)? {
        switch (bucket.provider, bucket.auth) {
        case (.s3, .workload):
            if let identity = try WebIdentity(environment, region: region) { return identity }
            throw CLIError(
                failure: "--object-store-auth workload has no AWS identity",
                cause: "AWS_WEB_IDENTITY_TOKEN_FILE is not set",
                fix:
                    "annotate the service account with a role; for EKS Pod Identity, use 'container'"
            )
        case (.s3, _):
            guard bucket.credentialsFile == nil, !hasAWSKey(environment) else { return nil }
            return try WebIdentity(environment, region: region)
        case (.azure, .workload): return try TokenService.azureWorkload(environment)
        case (.azure, _): return nil
        case (.google, _):
            let variable = "GOOGLE_APPLICATION_CREDENTIALS"
            guard let path = bucket.credentialsFile ?? environment[variable] else {
                throw missing("Cloud Storage", variables: variable, auth: "workload|instance")
            }
            return TokenService.serviceAccount(try ServiceAccountKey(path: path))
        }
    }

    private static func azureSecret(
        _ format: AzureSecret,
        file: String?,
        _ environment: CloudVariables
    ) throws(CLIError) -> Self {
        if let file { return try read(file, as: format) }
        for name in AzureSecret.variables {
            if let text = environment[name] {
                return .variables(try format.credentials(in: text, of: name))
            }
        }
        let names = AzureSecret.variables.joined(separator: ", or ")
        throw missing("Azure", variables: names, auth: "workload|instance")
    }

    private static func awsSecret(
        file: String?,
        _ environment: CloudVariables
    ) throws(CLIError) -> Self {
        if file == nil, hasAWSKey(environment) {
            let credentials = AWSCredentials(
                accessKey: environment["AWS_ACCESS_KEY_ID"],
                secretKey: environment["AWS_SECRET_ACCESS_KEY"],
                sessionToken: environment["AWS_SESSION_TOKEN"]
            )
            guard let credentials else { throw invalidVariables }
            return .variables(.aws(credentials))
        }
        guard let path = file ?? environment["AWS_SHARED_CREDENTIALS_FILE"] else {
            let names =
                "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN"
            throw missing("S3", variables: names, auth: "container|instance")
        }
        return try read(path, as: AWSProfile(profile: environment["AWS_PROFILE"] ?? "default"))
    }

    private static func hasAWSKey(_ environment: CloudVariables) -> Bool {
        environment["AWS_ACCESS_KEY_ID"] != nil || environment["AWS_SECRET_ACCESS_KEY"] != nil
    }

    private static func read(
        _ path: String,
        as format: any CredentialFormat
    ) throws(CLIError) -> Self {
        .file(
            path: path,
            format,
            initial: try format.credentials(in: TextFile.read(path), of: path)
        )
    }

    private static let invalidVariables = CLIError(
        failure: "the AWS_* variables do not hold valid credentials",
        cause:
            "AWS_ACCESS_KEY_ID or AWS_SECRET_ACCESS_KEY is not set, or a value has invalid characters",
        fix: "set both, and AWS_SESSION_TOKEN for temporary credentials"
    )

    private static func missing(_ store: String, variables: String, auth: String) -> CLIError {
        CLIError(
            failure: "no credentials are given for the \(store) store",
            cause: "no file or variable holds any, and metadata services are used only on request",
            fix:
                "use --object-store-credentials-file, or \(variables), or --object-store-auth \(auth)"
        )
    }
}
