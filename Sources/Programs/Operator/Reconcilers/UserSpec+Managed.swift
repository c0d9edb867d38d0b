import MartletAdminClient
import MartletKubernetes
import MartletOperatorCore
import MartletResources

extension UserSpec: ManagedSpec {
    /// The ACLs come first, because they are the only part that the cluster may still reject as invalid.
    static func apply(
        _ desired: TenantResource,
        for user: User,
        _ session: TenantSession
    ) async throws {
        let (name, client) = (user.localName, session.client)
        try await requireOtherThanOperator(name, session)
        let credentials = try UserCredentials(user)
        let existing = try await client.get(Secret.self, credentials.secretKey)
        var source: Secret?
        if let key = credentials.sourceKey { source = try await client.get(Secret.self, key) }
        let password =
            try credentials.password(existing: existing, source: source)
            ?? UserCredentials.generatePassword()
        try await setACLs(desired.acls ?? [], of: name, session)
        try await setQuotas(desired.userQuotas?[name] ?? [:], of: name, session)
        var login = TenantResource(name: session.tenant)
        login.users = [UserResource(name: name, password: password)]
        try await session.admin.converge(login)
        // The Secret comes last, so a Pod that waits for it can log in at once.
        var secret = credentials.secret(
            password: password,
            tenant: session.tenant,
            authority: session.authority,
            cluster: session.names
        )
        // Both writes fail if someone else has created or changed the Secret since it was checked. Only
        // the apply sets the owner, so that a later apply can remove it.
        if existing == nil { try await client.create(secret) }
        secret.resourceVersion = existing?.metadata.resourceVersion
        try await client.apply(credentials.isSecretOwned ? secret.owned(by: user) : secret)
    }

    static func target(_ name: String, in tenant: String) -> Deletable {
        .user(name, tenant: tenant)
    }

    /// ACLs would otherwise outlive the user, and apply to the next one of its name.
    static func delete(_ name: String, _ session: TenantSession) async throws {
        guard try await session.admin.tenant(session.tenant) != nil else { return }
        try await requireOtherThanOperator(name, session)
        try await session.admin.deleteUser(name, in: session.tenant)
        try await setACLs([], of: name, session)
        try await setQuotas([:], of: name, session)
    }

    private static func requireOtherThanOperator(
        _ name: String,
        _ session: TenantSession
    ) async throws {
        let own = try await session.admin.session()
        guard own.tenant == session.tenant, own.user == name else { return }
        throw Outcome(.invalidSpec, "the operator logs in as '\(name)': choose another name")
    }

    private static func setACLs(
        _ acls: [ACLRule],
        of name: String,
        _ session: TenantSession
    ) async throws {
        let listed = try await session.admin.acls(in: session.tenant, search: name + ": ")
        let (old, new) = (
            Set(listed.filter { $0.user.utf8.elementsEqual(name.utf8) }),
            Set(acls.map(\.normalized))
        )
        guard old != new else { return }
        try await session.admin.updateACLs(
            adding: Array(new.subtracting(old)),
            removing: Array(old.subtracting(new)),
            in: session.tenant
        )
    }

    private static func setQuotas(
        _ new: QuotaLimits,
        of name: String,
        _ session: TenantSession
    ) async throws {
        let old = try await session.admin.tenant(session.tenant)?.userQuotas?[name] ?? [:]
        guard old != new else { return }
        let removed: [String: UInt64?] = old.mapValues { _ in nil }
        try await session.admin.setQuotas(
            removed.merging(new.mapValues(Optional.some)) { $1 },
            tenant: session.tenant,
            user: name
        )
    }
}
