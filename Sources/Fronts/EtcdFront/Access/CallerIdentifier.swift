internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Identifies callers by token or certificate where authentication is required, on the session's shard.
///
/// `AccessControl` decides whether a caller that was identified earlier is still valid.
final class CallerIdentifier {
    private struct KnownToken {
        let identity: Identity
        let credential: Caller.Credential
        var expiry: Instant
        let lease: BudgetLease
    }

    private let context: ShardContext
    private let lifetime: TokenLifetime

    /// The verified tokens that were used on this shard within the token lifetime.
    private var tokens: [ByteSlice: KnownToken] = [:]
    private var sweepAt = Instant.zero
    private var pendingBearerCount = 0

    /// The identities of certificate names as of `generation`; anonymous if the tenant is unknown.
    private var certificates: [ExactName: Identity] = [:]
    private var generation: UInt64 = 0

    init(_ context: ShardContext) {
        self.context = context
        lifetime = context.settings.tokenLifetime
    }

    /// Returns the caller, or nil if `identify` must verify its token; it throws for anonymous callers.
    ///
    /// As in etcd, a token takes precedence over a certificate.
    func lookUp(_ metadata: some CallMetadata, host: String) throws(GRPCStatus) -> Caller? {
        if let identity = metadata.assertedIdentity {
            return Caller(
                identity: identity,
                credential: .bearer(expiresAt: identity.proof?.expiresAt ?? .max),
                host: host
            )
        }
        guard let token = metadata.token, !token.isEmpty else {
            guard let name = metadata.certificateName else { throw ErrorMapping.notLoggedIn }
            return Caller(identity: identity(of: name), credential: .certificate, host: host)
        }
        let kind = TokenKind(token)
        if case .keyspace(let tenant, _) = kind {
            let identity = Identity(tenant: tenant, user: nil)
            return Caller(identity: identity, credential: .keyspaceToken, host: host)
        }
        if let index = tokens.index(forKey: token), isFresh(tokens.values[index]) {
            let known = tokens.values[index]
            tokens.values[index].expiry = lifetime.renewed(known.expiry, at: context.now)
            return Caller(identity: known.identity, credential: known.credential, host: host)
        }
        return kind == .bearer ? nil : try verify(clusterToken: token, host: host)
    }

    /// Calls `completion` once on this shard, possibly before returning.
    func identify(
        _ metadata: StoredCallMetadata,
        host: String,
        completion: @escaping (Result<Caller, GRPCStatus>) -> Void
    ) {
        do throws(GRPCStatus) {
            if let caller = try lookUp(metadata, host: host) { return completion(.success(caller)) }
        } catch {
            return completion(.failure(error))
        }
        guard let token = metadata.token else { preconditionFailure("only tokens are verified") }
        guard pendingBearerCount < Limits.pendingBearerTokensMax else {
            return completion(.failure(ErrorMapping.throttled))
        }
        pendingBearerCount += 1
        context.verify(bearerToken: token.text) { [unowned self] result in
            pendingBearerCount -= 1
            completion(accept(result, of: token, host: host))
        }
    }

    /// Identifies a caller that sends its password with each request, as a scraper does.
    func logIn(
        _ name: String,
        _ password: ByteSlice,
        host: String,
        completion: @escaping (Result<Caller, GRPCStatus>) -> Void
    ) {
        let resume = context.callback { [unowned self] (result: Result<LoginClaim, LoginError>) in
            if case .failure(.throttled) = result {
                return completion(.failure(ErrorMapping.throttled))
            }
            guard let image = context.shard.metadata, let user = image.users[name],
                let identity = try? image.identity(for: result.get(), at: 0)
            else { return completion(.failure(ErrorMapping.notLoggedIn)) }
            let credential = Caller.Credential.password(fingerprint: user.fingerprint)
            completion(.success(Caller(identity: identity, credential: credential, host: host)))
        }
        let logins: LoginService = context.environment.logins
        logins.throttle.advance(to: context.now)
        let image: MetadataImage = context.shard.metadata ?? MetadataImage()
        logins.check(password: password, of: name, from: host, in: image, completion: resume)
    }

    /// Forgets idle and revoked tokens every few minutes.
    func tick() {
        guard context.now >= sweepAt else { return }
        sweepAt = context.now + Limits.tokenNanoseconds
        tokens = tokens.filter {
            isFresh($0.value) && !context.access.tenancy.revokes($0.value.identity)
        }
    }

    private func isFresh(_ token: KnownToken) -> Bool {
        context.now <= token.expiry
    }

    private func identity(of certificateName: String) -> Identity {
        if generation != context.access.generation || certificates.count >= Limits.cachedCallersMax
        {
            (certificates, generation) = ([:], context.access.generation)
        }
        if let identity = certificates[ExactName(certificateName)] { return identity }
        let identity =
            context.shard.metadata?.claimant(of: .certificate(certificateName)) ?? .anonymous
        certificates[ExactName(certificateName)] = identity
        return identity
    }

    private func verify(clusterToken text: ByteSlice, host: String) throws(GRPCStatus) -> Caller {
        let now = context.wallClock.milliseconds
        guard let image = context.shard.metadata,
            let token = ClusterToken(.etcd, text: text, of: image.users),
            token.issuedAt >= now - lifetime.milliseconds, let user = image.users[token.name],
            let identity = image.claimant(of: .clusterToken(token))
        else { throw ErrorMapping.invalidToken }
        let credential = Caller.Credential.password(fingerprint: user.fingerprint)
        let caller = Caller(identity: identity, credential: credential, host: host)
        return remember(caller, by: text, ageMilliseconds: now - token.issuedAt)
    }

    private func accept(
        _ result: Result<VerifiedToken, TokenError>,
        of token: ByteSlice,
        host: String
    ) -> Result<Caller, GRPCStatus> {
        if case .failure(.unavailable) = result { return .failure(ErrorMapping.issuerUnavailable) }
        guard case .success(let claims) = result,
            let identity = context.shard.metadata?.claimant(of: .token(claims))
        else { return .failure(ErrorMapping.invalidToken) }
        let credential = Caller.Credential.bearer(expiresAt: claims.expiresAt)
        let caller = Caller(identity: identity, credential: credential, host: host)
        return .success(remember(caller, by: token))
    }

    /// A token for which there is no room is verified again at its next use.
    private func remember(
        _ caller: Caller,
        by token: ByteSlice,
        ageMilliseconds: Int64 = 0
    ) -> Caller {
        let holder = context.access.tenancy.holder(for: caller.identity)
        if let lease = tokens[token]?.lease ?? context.budgets.tokens.lease(for: holder) {
            tokens[token.compacted] = KnownToken(
                identity: caller.identity,
                credential: caller.credential,
                expiry: lifetime.expiry(at: context.now, ageMilliseconds: ageMilliseconds),
                lease: lease
            )
        }
        return caller
    }
}
