internal import MartletCryptography
internal import MartletModel

/// A user or tenant, by the name that certificates and OIDC tokens carry.
///
/// Others issue those credentials, so a deletion leaves a revocation of all that were issued until then.
public enum LoginOwner: Sendable, Equatable {
    case user(String)
    case tenant(String)

    var credential: CredentialID {
        let (kind, name): (CredentialID.Kind, String) =
            switch self {
            case .user(let name): (.user, name)
            case .tenant(let name): (.tenant, name)
            }
        let digest = HashAlgorithm.sha256.digest(of: ByteSlice(name))
        return CredentialID(kind, expiresAt: .max, digest: digest)
    }
}

extension MetadataImage {
    /// Whether a certificate or OIDC token, issued at a time in Unix milliseconds, predates the deletion
    /// of a user or tenant of its name.
    public func predatesDeletion(_ identity: Identity, issuedAt: Int64) -> Bool {
        guard let user = identity.user, let tenant = tenancy[identity.tenant] else { return false }
        let times = [
            tenant.access.deletionTime(of: .user(user)),
            tenancy.defaultTenant.access.deletionTime(of: .tenant(tenant.name)),
        ]
        return times.contains { issuedAt <= $0 ?? .min }
    }

    /// Whether a deletion has ended a login by certificate or OIDC token.
    ///
    /// Issuers renew credentials by themselves, so a new one counts only once the user exists again.
    public func isEndedByDeletion(_ login: Identity) -> Bool {
        guard let issuedAt = login.proof?.issuedAt else { return false }
        let identity = login.isDelegate ? login.delegator : login
        guard let user = identity.user, let tenant = tenancy[identity.tenant] else { return false }
        return predatesDeletion(identity, issuedAt: issuedAt)
            || tenant.access.deletionTime(of: .user(user)) != nil && !hasUser(user, in: tenant)
    }

    /// Whether the user has a password, is an admin or a group's member, or is named by an allow rule.
    func hasUser(_ user: String, in tenant: TenantRecord) -> Bool {
        let name = ExactName(user)
        return users[tenant.qualify(user)] != nil || tenant.isAdmin(user)
            || !tenant.access.groups(of: name).isEmpty
            || tenant.acls.contains { $0.grants(to: name) }
    }
}

extension ACLBinding {
    fileprivate func grants(to user: ExactName) -> Bool {
        isAllowed && parsedPrincipal.user == user && user != ExactName("*")
    }
}

extension Controller {
    /// Has the rules that keep a resource closed, in a cluster where one without rules is open.
    public static let deletedPrincipal = "User:(deleted)"

    mutating func delete(_ owner: LoginOwner, at time: Int64) -> MetadataDelta {
        switch owner {
        case .user(let name): return deleteUser(name, at: time)
        case .tenant(let name):
            let delta = changeTenancy(.tenantDeleted(name), hints: PlacementHints())
            if case .tenantDeleted = delta { recordDeletion(of: owner, at: time, in: .default) }
            return delta
        }
    }

    mutating func recordDeletion(of owner: LoginOwner, at time: Int64, in id: TenantID) {
        guard let tenant = image.tenancy[id] else { return }
        _ = image.tenancy.apply(.revoked(Revocation(owner.credential, at: time)), to: tenant)
        image.tenancy.version += 1
    }

    /// Deny rules and quotas stay, so that a deletion never widens anyone's access.
    private mutating func deleteUser(_ stored: String, at time: Int64) -> MetadataDelta {
        guard let identity = image.identity(ofLogin: stored), let user = identity.user,
            var tenant = image.tenancy[identity.tenant], image.hasUser(user, in: tenant)
        else { return .refused(.userNotFound(stored)) }
        let (name, isSecured) = (ExactName(user), image.tenancy.requiresAuthentication)
        tenant.admins.removeAll { ExactName($0) == name }
        guard !isSecured || !tenant.isDefault || !tenant.admins.isEmpty else {
            return .refused(.tenancy(.noAdmin))
        }
        for group in tenant.access.groups where group.members.contains(name) {
            let others = group.members.filter { $0 != name }.map(\.text)
            tenant.access.apply(.groupSet(UserGroup(group.name.text, members: others)))
        }
        let grants = tenant.acls.filter { $0.grants(to: name) }
        tenant.acls.removeAll { $0.grants(to: name) }
        for rule in isSecured ? [] : grants where rule.type != .keyspace {
            let isClosed = tenant.acls.contains {
                $0.type == rule.type && $0.pattern == rule.pattern && $0.name == rule.name
            }
            guard !isClosed else { continue }
            _ = tenant.put(
                ACLBinding(
                    rule.type,
                    rule.name,
                    pattern: rule.pattern,
                    principal: Self.deletedPrincipal,
                    operation: .all,
                    isAllowed: false
                )
            )
        }
        image.tenancy.put(tenant)
        if image.users[stored] != nil { image.users.drop(stored) }
        recordDeletion(of: .user(user), at: time, in: tenant.id)
        return .userDropped(stored)
    }
}
