import MartletAdminClient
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
            ?? UserResource.generatePassword()
        try await setRules(
            acls: desired.acls ?? [],
            quotas: desired.userQuotas?[name] ?? [:],
            of: name,
            session
        ) { try user.requireApproval(of: $0) }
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
        try await session.admin.delete(target(name, in: session.tenant))
        try await setRules(acls: [], quotas: [:], of: name, session) { _ in }
    }

    private static func requireOtherThanOperator(
        _ name: String,
        _ session: TenantSession
    ) async throws {
        let own = try await session.admin.session()
        guard own.tenant == session.tenant, own.user == name else { return }
        throw Outcome(.invalidSpec, "the operator logs in as '\(name)': choose another name")
    }

    /// Changes nothing if `approve` throws for the deny rules and quotas that would be removed.
    private static func setRules(
        acls: [ACLRule],
        quotas: QuotaLimits,
        of name: String,
        _ session: TenantSession,
        approve: (LossPlan) throws -> Void
    ) async throws {
        let (admin, tenant) = (session.admin, session.tenant)
        let listed = try await admin.acls(in: tenant, search: name + ": ")
        let old = listed.filter { $0.user.utf8.elementsEqual(name.utf8) }
        let new = Set(acls.map(\.normalized))
        let (added, removed) = (new.subtracting(old), old.filter { !new.contains($0) })
        let limits = quotas.changes(since: try await admin.tenant(tenant)?.userQuotas?[name])
        var plan = LossPlan(
            "change user \(name)",
            risks: removed.flatMap { LossPlan(dropping: $0).risks }
        )
        plan.add(removingQuotas: limits)
        try approve(plan)
        if !added.isEmpty || !removed.isEmpty {
            try await admin.updateACLs(adding: Array(added), removing: removed, in: tenant)
        }
        if !limits.isEmpty { try await admin.setQuotas(limits, tenant: tenant, user: name) }
    }
}
