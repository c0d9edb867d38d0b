internal import FoundationEssentials
internal import MartletHost
internal import MartletModel
internal import NIOHTTP1

/// Exchanges an OIDC token for temporary credentials with STS's AssumeRoleWithWebIdentity.
struct WebIdentity: CredentialIssuer {
    private let tokenFile: String
    private let role: String
    private let sessionName: String
    let url: String

    /// Returns nil if `AWS_WEB_IDENTITY_TOKEN_FILE` is not set.
    init?(_ environment: CloudVariables, region: String) throws(CLIError) {
        guard let tokenFile = environment["AWS_WEB_IDENTITY_TOKEN_FILE"] else { return nil }
        guard let role = environment["AWS_ROLE_ARN"] else {
            throw CLIError(
                failure: "AWS_WEB_IDENTITY_TOKEN_FILE requires AWS_ROLE_ARN",
                cause: "the token is exchanged for the credentials of a role",
                fix: "AWS_ROLE_ARN=arn:aws:iam::ACCOUNT:role/NAME"
            )
        }
        let endpoint = try environment.endpoint(of: "STS")
        if let endpoint, !endpoint.usesTLS, !endpoint.isLoopback {
            throw CLIError(
                failure: "the STS endpoint http://\(endpoint.authority) does not use TLS",
                cause: "anyone on the network could read the token and the credentials",
                fix: "set AWS_ENDPOINT_URL_STS to an https:// URL"
            )
        }
        self.tokenFile = tokenFile
        self.role = role
        sessionName = environment["AWS_ROLE_SESSION_NAME"] ?? "martlet"
        let host: String =
            if let endpoint { endpoint.authority } else {
                try AmazonHosts(region: region, environment).sts
            }
        url = "\(endpoint?.usesTLS == false ? "http" : "https")://\(host)/"
    }

    func issue(
        over transport: HTTPTransport,
        timeout: Duration
    ) async throws(ObjectStoreError)
        -> (credentials: Credentials, expiry: Date)
    {
        do throws(ObjectStoreError) {
            let token = try readToken()
            let form = [
                "Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15", "RoleArn": role,
                "RoleSessionName": sessionName, "WebIdentityToken": token,
            ]
            let response = try await transport.send(
                .POST,
                to: url,
                headers: ["content-type": "application/x-www-form-urlencoded; charset=utf-8"],
                body: ByteSlice(RequestSigner.encode(query: form)),
                maxBodyBytes: HTTPTransport.maxDocumentBytes,
                timeout: timeout
            )
            return try Self.credentials(in: response, token: token)
        } catch {
            let message = "cannot assume the role \(role) at \(url): \(error.message)"
            throw ObjectStoreError(error.kind, message, fix: error.fix)
        }
    }

    private func readToken() throws(ObjectStoreError) -> String {
        do {
            return try TextFile.token(at: tokenFile, variable: "AWS_WEB_IDENTITY_TOKEN_FILE")
        } catch {
            throw ObjectStoreError(denied: error)
        }
    }

    private static func credentials(
        in response: OutboundResponse,
        token: String
    )
        throws(ObjectStoreError) -> (credentials: Credentials, expiry: Date)
    {
        let error = ServiceError(response, secrets: [token])
        guard !error.isTransient else { throw ObjectStoreError(.unavailable, error.summary) }
        guard response.isSuccess else {
            let fix =
                "check the token's audience and expiry, AWS_ROLE_ARN and the role's trust policy"
            throw ObjectStoreError(.accessDenied, error.summary, fix: fix)
        }
        let root = response.document
        guard let fields = root?["AssumeRoleWithWebIdentityResult"]?["Credentials"],
            let expiry = fields["Expiration"]?.date,
            let credentials = AWSCredentials(
                accessKey: fields["AccessKeyId"]?.text.trimmed,
                secretKey: fields["SecretAccessKey"]?.text.trimmed,
                sessionToken: fields["SessionToken"]?.text.trimmed
            )
        else {
            let fix = "check AWS_ENDPOINT_URL_STS"
            let isCut = response.isTruncatedDocument(named: "AssumeRoleWithWebIdentityResponse")
            let kind: ObjectStoreError.Kind = isCut ? .unavailable : .rejected
            throw ObjectStoreError(kind, "the response contains no credentials", fix: fix)
        }
        return (.aws(credentials), expiry)
    }
}
