public import MartletController

/// What a client has proved, before the current metadata has turned it into an identity.
public enum LoginClaim: Sendable {
    /// The password of a user, as the user was when the check began.
    case password(UserRecord)
    case token(VerifiedToken)
    case clusterToken(ClusterToken)

    /// The common name of a verified certificate; a revoked one never reaches a front.
    case certificate(String)
}

/// Why a login failed or has ended; each front maps it to its protocol's error.
public enum LoginError: Error, Sendable, Equatable, CustomStringConvertible {
    case wrongPassword
    case unknownIdentity
    case expired
    case revoked
    case suspended

    /// The client has failed too often, or has too many logins waiting.
    case throttled

    public var description: String {
        switch self {
        case .wrongPassword: "the user name or password is wrong"
        case .unknownIdentity: "the token names an unknown tenant or an invalid user"
        case .expired: "the token has expired"
        case .revoked: "the login has been revoked"
        case .suspended: "the tenant is suspended"
        case .throttled: "too many failed logins: try again in a second"
        }
    }
}

extension MetadataImage {
    /// Completes a login on any protocol; `now` is in milliseconds since the Unix epoch.
    public func identity(for claim: LoginClaim, at now: Int64) throws(LoginError) -> Identity {
        guard let identity = claimant(of: claim) else {
            if case .password = claim { throw .wrongPassword }
            throw .unknownIdentity
        }
        if let error = rejection(of: identity, at: now) { throw error }
        return identity
    }

    /// Whether a login name that would be served in `default` could belong to a tenant of newer metadata.
    public func mayLackTenant(ofLogin name: String) -> Bool {
        guard !tenancy.requiresAuthentication || !tenancy.hasHadTenants, UserRecord.isSound(name),
            let (prefix, _) = TenantName.split(name)
        else { return false }
        return TenantName.isValid(prefix) && users[name] == nil
    }

    /// The identity that a claim names, whether or not ``rejection(of:at:)`` admits it.
    public func claimant(of claim: LoginClaim) -> Identity? {
        var named: Identity?
        switch claim {
        case .password(let user):
            guard users[user.name] == user else { return nil }
            named = identity(ofLogin: user.name)
            named?.proof = LoginProof(storedUser: user.name, fingerprint: user.fingerprint)
        case .token(let token):
            named = identity(tenant: token.tenant, user: token.user)
            named?.proof = LoginProof(
                issuedAt: token.issuedAt,
                credential: token.id,
                expiresAt: token.expiresAt,
                groups: token.groups.map(ExactName.init)
            )
        case .clusterToken(let token):
            let id = token.id(of: users)
            named = identity(ofLogin: token.name)
            // An etcd token lasts for as long as it is in use.
            named?.proof = LoginProof(
                storedUser: token.name,
                fingerprint: users[token.name]?.fingerprint,
                credential: id,
                expiresAt: token.kind == .etcd ? .max : id.expiresAt
            )
        case .certificate(let name):
            named = UserRecord.isSound(name) ? identity(ofLogin: name) : nil
            named?.proof = .certificate
        }
        return named
    }

    /// Why a caller that logged in earlier may no longer act; nil if it may.
    ///
    /// Without `now`, expiry is not checked, and the result holds until the users or the tenancy change.
    public func rejection(of identity: Identity, at now: Int64 = 0) -> LoginError? {
        guard let tenant = tenancy[identity.tenant], !tenancy.revokes(identity),
            !isEndedByDeletion(identity)
        else {
            return .revoked
        }
        if let proof = identity.proof {
            guard now < proof.expiresAt else { return .expired }
            if let name = proof.storedUser {
                guard let user = users[name],
                    proof.fingerprint == nil || proof.fingerprint == user.fingerprint
                else { return .revoked }
            }
        }
        return tenant.isSuspended && !identity.has(.fullAccess) ? .suspended : nil
    }
}
