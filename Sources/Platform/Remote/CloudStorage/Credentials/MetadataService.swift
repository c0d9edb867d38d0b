internal import FoundationEssentials
internal import MartletHost
internal import MartletModel
internal import NIOHTTP1

/// The service that gives a role's credentials to a container (ECS, EKS Pod Identity) or an EC2 instance.
struct MetadataService: CredentialIssuer {
    private enum Kind {
        case container(tokenFile: String?, token: String?)
        case instance
    }

    private static let ecsHost = "169.254.170.2"
    private static let agentHosts = [ecsHost, "169.254.170.23", "fd00:ec2::23"]
    private static let timeout = Duration.seconds(10)
    private static let maxResponseBytes = 64 << 10

    let url: String
    private let kind: Kind

    /// Returns nil unless `auth` names a service; it does not use the network.
    init?(_ auth: ObjectStoreSettings.Auth, environment: CloudVariables) throws(CLIError) {
        switch auth {
        case .default, .workload: return nil
        case .container:
            url = try Self.containerURL(environment)
            kind = .container(
                tokenFile: environment["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"],
                token: environment["AWS_CONTAINER_AUTHORIZATION_TOKEN"]
            )
        case .instance:
            url = try Self.instanceURL(environment)
            kind = .instance
        }
    }

    func issue(
        over transport: HTTPTransport,
        timeout _: Duration
    ) async throws(ObjectStoreError) -> (credentials: Credentials, expiry: Date) {
        do throws(ObjectStoreError) {
            let text = try await document(over: transport)
            guard let fields = try? BoundedDecoder().parse(text.utf8),
                let expiry = fields["Expiration"]?.string.flatMap(Date.init(iso8601:)),
                let credentials = AWSCredentials(
                    accessKey: fields["AccessKeyId"]?.string,
                    secretKey: fields["SecretAccessKey"]?.string,
                    sessionToken: fields["Token"]?.string
                )
            else { throw ObjectStoreError(.rejected, "the response contains no credentials") }
            return (.aws(credentials), expiry)
        } catch {
            let (name, fix) =
                switch kind {
                case .container:
                    (
                        "container",
                        "check the AWS_CONTAINER_* variables, and that the task or Pod has a role"
                    )
                case .instance:
                    (
                        "instance",
                        "attach a role, and enable IMDSv2, in a container with a hop limit of 2; "
                            + "IMDSv1 is not supported"
                    )
                }
            // The path of a container's URL is a secret.
            let host = URL(string: url)?.host() ?? ""
            let message = "cannot get the \(name)'s credentials from \(host): \(error.message)"
            throw ObjectStoreError(error.kind, message, fix: fix)
        }
    }

    private func document(over transport: HTTPTransport) async throws(ObjectStoreError) -> String {
        func call(
            _ method: HTTPMethod,
            _ path: String,
            _ headers: [String: String]
        ) async throws(ObjectStoreError) -> String {
            let response = try await transport.send(
                method,
                to: url + path,
                headers: headers,
                body: .empty,
                maxBodyBytes: Self.maxResponseBytes,
                timeout: Self.timeout
            )
            if response.isSuccess { return TextFile.decode(response.body.array).trimmed }
            throw ObjectStoreError(
                response.asksForRetry ? .unavailable : .accessDenied,
                "HTTP \(response.status)"
            )
        }
        switch kind {
        case .container(let file, var token):
            do throws(CLIError) {
                // Kubernetes rotates the token.
                if let file { token = try TextFile.read(file).trimmed }
            } catch {
                throw ObjectStoreError(denied: error)
            }
            return try await call(.GET, "", token.map { ["Authorization": $0] } ?? [:])
        case .instance:
            let lifetime = ["X-aws-ec2-metadata-token-ttl-seconds": "60"]
            let session = [
                "X-aws-ec2-metadata-token": try await call(.PUT, "/latest/api/token", lifetime)
            ]
            let roles = "/latest/meta-data/iam/security-credentials/"
            let role = try await call(.GET, roles, session).prefix { !$0.isNewline }
            return try await call(.GET, roles + role, session)
        }
    }

    private static func containerURL(_ environment: CloudVariables) throws(CLIError) -> String {
        let relative = environment["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"].map {
            "http://\(ecsHost)/\($0.trimmingPrefix("/"))"
        }
        guard let text = relative ?? environment["AWS_CONTAINER_CREDENTIALS_FULL_URI"] else {
            throw CLIError(
                failure: "--object-store-auth container has no credentials endpoint",
                cause: "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI and _FULL_URI are not set",
                fix: "give the ECS task a role, or the Pod an EKS Pod Identity association"
            )
        }
        if let url = URL(string: text), let host = url.host(), (1...65_535).contains(url.port ?? 80)
        {
            let isLocal = agentHosts.contains(host) || Address(host: host, port: 80).isLoopback
            if url.scheme == "https" || url.scheme == "http" && isLocal { return text }
        }
        throw CLIError(
            failure: "invalid URL in AWS_CONTAINER_CREDENTIALS_FULL_URI",
            cause: "http:// is allowed only on loopback and for the ECS and EKS agents",
            fix: "use an https:// URL"
        )
    }

    private static func instanceURL(_ environment: CloudVariables) throws(CLIError) -> String {
        guard environment["AWS_EC2_METADATA_DISABLED"]?.lowercased() != "true" else {
            throw CLIError(
                failure: "--object-store-auth instance needs the instance metadata service",
                cause: "AWS_EC2_METADATA_DISABLED is true",
                fix: "unset the variable, or use other credentials"
            )
        }
        let variable = "AWS_EC2_METADATA_SERVICE_ENDPOINT"
        if let text = environment[variable] {
            return try ObjectStoreSettings.Endpoint(text, label: variable).origin
        }
        switch environment[variable + "_MODE"]?.lowercased() ?? "ipv4" {
        case "ipv4": return "http://169.254.169.254"
        case "ipv6": return "http://[fd00:ec2::254]"
        default:
            throw CLIError(
                failure: "invalid value in \(variable)_MODE",
                cause: "expected IPv4 or IPv6",
                fix: "\(variable)_MODE=IPv6"
            )
        }
    }
}
