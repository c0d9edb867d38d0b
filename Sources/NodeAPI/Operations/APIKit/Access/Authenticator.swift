internal import MartletClientCore
public import MartletController
internal import MartletEnvironment
internal import MartletModel
public import MartletNodeRuntime

/// Decides whether the API is available, and identifies its callers.
public struct Authenticator: Sendable {
    /// The port served only health and metrics before, so nothing makes its data public by default.
    public static let disabledMessage =
        "the admin API needs a login, but the cluster does not require authentication: run "
        + "'martlet cluster secure --admin NAME', or start the node with --admin-api anonymous"

    public let node: LocalNode
    public let allowsAnonymous: Bool
    public let audit: AuditQueue
    public let tokens: (any TokenVerifier)?

    /// The protocol under which callers are audited.
    public var api = AuditEvent.API.http
    public let logins: LoginService

    public init(
        node: LocalNode,
        allowsAnonymous: Bool,
        audit: AuditQueue,
        tokens: (any TokenVerifier)?,
        logins: LoginService = LoginService()
    ) {
        self.logins = logins
        self.node = node
        self.allowsAnonymous = allowsAnonymous
        self.audit = audit
        self.tokens = tokens
    }

    /// Returns the request's caller; a denial is audited under the name `action`.
    public func admit(_ request: APIRequest, to action: String) async throws(APIError) -> Caller {
        try await admit(on: request.connection, to: action) { () async throws(APIError) in
            try await Credential.of(request)
        }
    }

    /// The same for any protocol.
    public func admit(
        on connection: HTTPConnection,
        to action: String,
        credential: () async throws(APIError) -> Credential?
    ) async throws(APIError) -> Caller {
        var anonymous = try await anonymousCaller(on: connection)
        if allowsAnonymous, !anonymous.metadata.tenancy.requiresAuthentication,
            let presented = try? await credential(), mayNameTenant(presented, anonymous.metadata)
        {
            guard let current = try? await node.currentMetadata() else {
                throw APIError(
                    .unavailable,
                    "the node cannot check this login without a quorum",
                    outcome: .notExecuted
                )
            }
            anonymous.metadata = current
        }
        guard anonymous.metadata.tenancy.requiresAuthentication else {
            guard let message = refusal(on: connection) else { return anonymous }
            throw APIError(.forbidden, message, reason: .notSecured)
        }
        guard let credential = try await credential() else {
            anonymous.audit(action, "admin API", .denied)
            throw APIError(
                .unauthenticated,
                "log in with a password or a token; a certificate counts only on a listener with client-ca-file"
            )
        }
        return try await identify(anonymous, by: credential, on: connection)
    }

    /// Why a cluster that requires no login does not serve the connection; nil if it does.
    public func refusal(on connection: HTTPConnection) -> String? {
        guard allowsAnonymous else { return Self.disabledMessage }
        guard let tracked = connection.tracked, tracked.policy.isProtected else { return nil }
        return ConnectionPolicy.refusal(on: tracked.service)
    }

    /// A caller without an identity, whose metadata tells whether it needs one.
    public func anonymousCaller(on connection: HTTPConnection) async throws(APIError) -> Caller {
        var image = try await node.requireServingMetadata()
        // The cluster may have just been secured through another node.
        if !image.tenancy.requiresAuthentication, refusal(on: connection) != nil {
            image = await refresh() ?? image
        }
        return caller(.anonymous, host: connection.host, image)
    }

    public func identify(
        _ anonymous: Caller,
        by credential: Credential,
        on connection: HTTPConnection
    ) async throws(APIError) -> Caller {
        guard connection.isPrivate else {
            throw APIError(
                .forbidden,
                "credentials need TLS: add a --listener with protocol=http,tls=on"
            )
        }
        if case .password(let user, _) = credential, user.hasLongCombiningRun {
            throw reject(.password(user: "", .empty), anonymous)
        }
        var image = anonymous.metadata
        var claim = try await verify(credential, from: connection.host, in: image)
        // The user or tenant may have just been created through another node.
        if claim.flatMap(image.claimant) == nil, let newer = await refresh(),
            newer.users != image.users || newer.tenancy.version != image.tenancy.version
        {
            image = newer
            claim = try await verify(credential, from: connection.host, in: image)
        }
        guard let identity = claim.flatMap(image.claimant) else {
            throw reject(credential, anonymous)
        }
        // The check may have waited for its turn, or for the token's issuer.
        image = await node.metadata() ?? image
        let caller = caller(identity, host: connection.host, image)
        let error = image.rejection(of: identity, at: Runtime.wallMilliseconds)
        guard error != .suspended else {
            caller.audit("Login", "tenant \(caller.tenantName)", .denied)
            throw APIError(LoginError.suspended)
        }
        guard error == nil else { throw reject(credential, anonymous) }
        connection.tracked?.note(identity)
        return caller
    }

    /// Whether a lagging node that ignored the credential could serve a tenant's user in `default`.
    private func mayNameTenant(_ credential: Credential, _ image: MetadataImage) -> Bool {
        switch credential {
        case .password(let user, _): image.mayLackTenant(ofLogin: user)
        case .token: tokens != nil
        case .session: true
        // It was confirmed when its connection opened.
        case .certificate: false
        }
    }

    private func caller(_ identity: Identity, host: String, _ image: MetadataImage) -> Caller {
        Caller(
            identity: identity,
            host: host,
            metadata: image,
            node: node,
            auditQueue: audit,
            logins: logins,
            api: api
        )
    }

    /// Returns nil if the credential is wrong.
    public func verify(
        _ credential: Credential,
        from host: String,
        in image: MetadataImage
    ) async throws(APIError) -> LoginClaim? {
        switch credential {
        case .password(let user, let password):
            // Unlike a continuation, a stream also ends on cancellation, when the workers may have stopped.
            let (results, sink) = AsyncStream.makeStream(of: Result<LoginClaim, LoginError>.self)
            logins.check(password: password, of: user, from: host, in: image) { sink.yield($0) }
            switch await results.first(where: { _ in true }) {
            case .success(let claim): return claim
            case .failure(.throttled), nil:
                throw APIError(.throttled, LoginError.throttled.description)
            case .failure: return nil
            }
        case .session(let text):
            return ClusterToken(.webSession, text: ByteSlice(text), of: image.users).map(
                LoginClaim.clusterToken
            )
        case .certificate(let name): return .certificate(name)
        case .token(let text):
            guard let tokens else { return nil }
            let result = await withCheckedContinuation { continuation in
                tokens.verify(text) { continuation.resume(returning: $0) }
            }
            guard result != .failure(.unavailable) else {
                throw APIError(
                    .unavailable,
                    "the token's issuer cannot be reached",
                    outcome: .notExecuted
                )
            }
            return (try? result.get()).map(LoginClaim.token)
        }
    }

    /// An unknown name is not recorded, because it may be a password in the wrong field.
    private func reject(_ credential: Credential, _ caller: Caller) -> APIError {
        let (resource, message): (String, String)
        switch credential {
        case .password(let user, _):
            resource = caller.metadata.users[user] == nil ? "unknown user" : "user \(user)"
            message = "the user name or password is wrong"
        case .session: (resource, message) = ("session", "the session has ended: log in again")
        case .token: (resource, message) = ("token", "the token is invalid or has expired")
        case .certificate(let name):
            (resource, message) = ("certificate \(name)", "the certificate's tenant does not exist")
        }
        caller.audit("Login", resource, .denied)
        return APIError(.unauthenticated, message)
    }

    /// Returns metadata that has all completed changes, or what there is if that takes a second.
    private func refresh() async -> MetadataImage? {
        _ = try? await Runtime.withTimeout(.seconds(1)) { try await node.currentMetadata() }
        return await node.metadata()
    }
}

extension LocalNode {
    func requireServingMetadata() async throws(APIError) -> MetadataImage {
        if let image = await servingMetadata() { return image }
        throw APIError(RequestRejection.notReady)
    }
}
