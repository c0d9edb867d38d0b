internal import FoundationEssentials
internal import MartletBytes
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
public import MartletHTTPFront
internal import MartletKeyspaceModel
internal import MartletModel
public import MartletNodeClient
public import MartletSessions
internal import NIOCore

/// Decides whether the API is available, and identifies its callers.
public struct Authenticator: Sendable {
    /// The port served only health and metrics before, so nothing makes its data public by default.
    public static let disabledMessage =
        "the admin API needs a login, but the cluster does not require authentication: run "
        + "'martlet cluster secure', or start the node with --admin-api anonymous"

    public let node: LocalNode
    public let allowsAnonymous: Bool
    public let audit: AuditQueue
    public let tokens: (any TokenVerifier)?

    /// The protocol under which callers are audited; copies share the login throttle.
    public var api = AuditEvent.API.http
    private let throttle = LoginThrottle()
    private let passwords = PasswordCache()

    public init(
        node: LocalNode,
        allowsAnonymous: Bool,
        audit: AuditQueue,
        tokens: (any TokenVerifier)?
    ) {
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

    /// The same for any protocol; `credential` is called only if the cluster requires authentication.
    public func admit(
        on connection: HTTPConnection,
        to action: String,
        credential: () async throws(APIError) -> Credential?
    ) async throws(APIError) -> Caller {
        let anonymous = try await anonymousCaller(on: connection)
        guard anonymous.metadata.tenancy.requiresAuthentication else {
            guard allowsAnonymous else { throw APIError(.forbidden, Self.disabledMessage) }
            return anonymous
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

    /// A caller without an identity, whose metadata tells whether it needs one.
    public func anonymousCaller(on connection: HTTPConnection) async throws(APIError) -> Caller {
        var image = await node.metadata()
        // A node that has just started may not know yet that the cluster was secured.
        if image?.tenancy.requiresAuthentication != true, !allowsAnonymous {
            image = await refresh()
        }
        guard let image else {
            throw APIError(.unavailable, "the node has not joined its cluster yet")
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
        try checkThrottle(credential, host: connection.host)
        var identity = try await verify(credential, in: image)
        // The user or tenant may have just been created through another node.
        if identity == nil, let newer = await refresh(),
            newer.users != image.users || newer.tenancy.version != image.tenancy.version
        {
            image = newer
            identity = try await verify(credential, in: image)
        }
        // Other attempts may have failed in the meantime.
        try checkThrottle(credential, host: connection.host)
        guard let identity else { throw reject(credential, anonymous) }
        let caller = caller(identity, host: connection.host, image)
        guard image.tenancy[identity.tenant]?.isSuspended == false else {
            caller.audit("Login", "tenant \(caller.tenantName)", .denied)
            throw APIError(.forbidden, "the tenant is suspended")
        }
        return caller
    }

    private func caller(_ identity: Identity, host: String, _ image: MetadataImage) -> Caller {
        Caller(
            identity: identity,
            host: host,
            metadata: image,
            node: node,
            auditQueue: audit,
            api: api
        )
    }

    /// Returns nil if the credential is wrong.
    private func verify(
        _ credential: Credential,
        in image: MetadataImage
    ) async throws(APIError) -> Identity? {
        switch credential {
        case .password(let user, let password):
            let isAccepted = passwords.accepts(password, of: user, in: image.users)
            return isAccepted ? image.identity(ofLogin: user) : nil
        case .session(let text):
            guard let token = ClusterToken(.webSession, text: ByteSlice(text), of: image.users),
                token.issuedAt >= Date().milliseconds - APILimits.sessionMilliseconds
            else { return nil }
            return image.identity(ofLogin: token.name)
        case .certificate(let name):
            return UserRecord.isSound(name) ? image.identity(ofLogin: name) : nil
        case .token(let text):
            guard let tokens else { return nil }
            let result = await withCheckedContinuation { continuation in
                tokens.verify(text) { continuation.resume(returning: $0) }
            }
            guard result != .failure(.unavailable) else {
                throw APIError(.unavailable, "the token's issuer cannot be reached")
            }
            return (try? result.get()).flatMap { image.identity(tenant: $0.tenant, user: $0.user) }
        }
    }

    private func checkThrottle(_ credential: Credential, host: String) throws(APIError) {
        guard case .password(let user, _) = credential else { return }
        throttle.advance(to: Instant(NIODeadline.now().uptimeNanoseconds))
        guard throttle.isThrottled(user, from: ByteSlice(host)) else { return }
        throw APIError(.throttled, "too many failed logins: try again in a second")
    }

    /// An unknown name is not recorded, because it may be a password in the wrong field.
    private func reject(_ credential: Credential, _ caller: Caller) -> APIError {
        let (resource, message): (String, String)
        switch credential {
        case .password(let user, _):
            if UserRecord.isSound(user) {
                throttle.recordFailure(user, from: ByteSlice(caller.host))
            }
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
        let client = node.client(as: .anonymous, from: SessionPeer(host: "", isLoopback: true))
        let _: MemberListResponse? = try? await client.withEtcd(timeoutSeconds: 1) {
            try await $0.call(.memberList, MemberListRequest(linearizable: true))
        }
        return await node.metadata()
    }
}
