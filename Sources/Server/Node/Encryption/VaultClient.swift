internal import FoundationEssentials
internal import MartletModel
internal import MartletNodeSettings
internal import MartletPKI
internal import MartletRemote
internal import NIOHTTP1
internal import NIOSSL

/// Calls Vault's HTTP API in one namespace, logs in when it has no valid token, and retries.
actor VaultClient {
    struct Response: Sendable {
        let status: Int
        let body: JSONValue

        /// The status, the namespace and Vault's messages on one line, without secrets.
        let summary: String

        var isDenied: Bool { status == 401 || status == 403 }

        /// The fix for a failure that does not depend on the request.
        var serverAdvice: String {
            status / 100 == 3
                ? "redirects are not followed: use the active Vault server's address"
                : "check that Vault is unsealed and healthy: vault status"
        }
    }

    /// Long enough for a standby to catch up, or to take over from the active server.
    private static let retries = RetrySchedule(maxAttempts: 8, window: .seconds(20))

    /// A standby redirects (307), or has yet to replicate a write such as a new token (412).
    ///
    /// 472 and 473 come from a recovery secondary and a performance standby behind a load balancer.
    private static let standbyStatuses = [307, 412, 472, 473]
    private static let healthPath = "sys/health"
    private static let timeout = Duration.seconds(15)
    private static let responseBytesMax = 1 << 20
    private static let messageCharactersMax = 300

    /// Empty for the root namespace.
    nonisolated let namespace: String
    private let settings: VaultSettings
    private let http: OutboundClient
    private var token: String?

    /// Reads the CA file and a given token; it does not contact Vault.
    init(_ settings: VaultSettings) throws(CLIError) {
        let environment = ProcessInfo.processInfo.environment
        var token: String?
        if case .token(let file) = settings.auth {
            token = try TokenFile.parse(
                try file.map(TextFile.readSecret) ?? environment["VAULT_TOKEN"] ?? "",
                from: file ?? "VAULT_TOKEN",
                holding: "a Vault token",
                fix: "put the token in the file named by --encryption-vault-token-file or in "
                    + "VAULT_TOKEN, or log in with --encryption-vault-auth"
            )
        }
        let authorities = try settings.caFile.map { (path) throws(CLIError) in
            try PEMFile.certificates(at: path, option: "--encryption-vault-ca-file")
        }
        http = try OutboundClient(for: settings.address, options: .init(authorities: authorities))
        let path = settings.namespace ?? environment["VAULT_NAMESPACE"] ?? ""
        namespace = path.trimmed.split(separator: "/").joined(separator: "/")
        self.settings = settings
        self.token = token
    }

    /// Asks without a token; it is no failure if a namespace or a proxy does not serve the path.
    func requireUnsealed() async throws(CLIError) {
        let response = try await send(Self.healthPath, nil, token: nil, hiding: nil)
        guard response.status >= 500 else { return }
        throw CLIError(
            failure: "Vault at \(settings.address) is sealed or unavailable",
            cause: response.summary,
            fix: response.serverAdvice
        )
    }

    /// Sends a POST, or a GET if `body` is nil, and returns the response whatever its status.
    func call(_ path: String, _ body: [String: String]?) async throws(CLIError) -> Response {
        if let token {
            let response = try await send(path, body, token: token, hiding: token)
            if case .token = settings.auth { return response }
            guard response.isDenied else { return response }
        }
        switch settings.auth {
        case .token: break
        case .kubernetes(let login):
            token = try await logIn(login, fields: ("role", "jwt"), noun: "a service account token")
        case .appRole(let login):
            token = try await logIn(login, fields: ("role_id", "secret_id"), noun: "a secret ID")
        }
        return try await send(path, body, token: token, hiding: token)
    }

    /// Reads the secret each time, because it may have been rotated.
    private func logIn(
        _ login: VaultAuth.Login,
        fields: (role: String, secret: String),
        noun: String
    ) async throws(CLIError) -> String {
        let secret = try TokenFile.read(
            login.secretFile,
            holding: noun,
            fix: "check --encryption-vault-secret-file"
        )
        let path = "auth/\(login.mount)/login"
        let body = [fields.role: login.role, fields.secret: secret]
        let response = try await send(path, body, token: nil, hiding: secret)
        if let token = response.body["auth"]?["client_token"]?.string, !token.isEmpty {
            return token
        }
        throw CLIError(
            failure: "Vault at \(settings.address) did not accept the login at \(path)",
            cause: response.summary,
            fix: response.status / 100 == 4
                ? "check --encryption-vault-role, --encryption-vault-auth-mount, "
                    + "--encryption-vault-namespace and \(login.secretFile)"
                : response.serverAdvice
        )
    }

    /// Whether the server is sealed, overloaded or a standby, or its body was cut short.
    private static func isTransient(_ response: OutboundResponse) -> Bool {
        guard response.status == 200 else {
            return response.asksForRetry || standbyStatuses.contains(response.status)
        }
        let body = response.body.array
        return (body.first ?? UInt8(ascii: "{")) == UInt8(ascii: "{")
            && (try? BoundedDecoder().parse(body)) == nil
    }

    private func send(
        _ path: String,
        _ body: [String: String]?,
        token: String?,
        hiding secret: String?
    ) async throws(CLIError) -> Response {
        var headers: HTTPHeaders = ["X-Vault-Request": "true", "Content-Type": "application/json"]
        if let token { headers.add(name: "X-Vault-Token", value: token) }
        if !namespace.isEmpty { headers.add(name: "X-Vault-Namespace", value: namespace) }
        let response: OutboundResponse
        do {
            let bytes = try body.map { [UInt8](try JSONEncoder().encode($0)) } ?? []
            response = try await http.send(
                body == nil ? .GET : .POST,
                to: "\(settings.address)/v1/\(path)",
                headers: headers,
                body: ByteSlice(bytes),
                maxBodyBytes: Self.responseBytesMax,
                timeout: Self.timeout,
                retries: Self.retries,
                // The health check reports a standby with these statuses, and that is no failure.
                isTransient: { path == Self.healthPath ? $0.status >= 500 : Self.isTransient($0) }
            )
        } catch {
            throw CLIError(
                failure: "cannot reach Vault at \(settings.address)",
                cause: "\(error)",
                fix: "check --encryption-vault-address, --encryption-vault-ca-file and the "
                    + "network, then try again"
            )
        }
        let json = (try? BoundedDecoder().parse(response.body.array)) ?? .null
        var errors = (json["errors"]?.elements ?? []).compactMap(\.string).joined(separator: "; ")
        // A proxy may echo the request.
        if let secret { errors = errors.replacing(secret, with: "[secret]") }
        let line = errors.split(whereSeparator: \.isWhitespace).joined(separator: " ")
        var summary = "HTTP \(response.status)"
        if !namespace.isEmpty { summary += " in the namespace \(namespace)" }
        if !line.isEmpty { summary += ": \(line.prefix(Self.messageCharactersMax))" }
        return Response(status: response.status, body: json, summary: summary)
    }
}
