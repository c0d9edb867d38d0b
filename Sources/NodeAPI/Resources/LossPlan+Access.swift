internal import MartletController
internal import MartletHost
public import MartletModel

// The plans of operations that discard tenants, logins or permissions.
extension LossPlan {
    /// The ID tells the tenant from a later one of the same name.
    public init(deleting tenant: TenantSummary, _ recovery: Recoverability) {
        self.init(
            "delete tenant \(tenant.name)",
            effects: [
                "tenant \(tenant.name) (ID \(tenant.id)) is deleted with \(tenant.contents)",
                "its offsets, schemas, flags, services, ACLs and trash are deleted too",
                recovery.sentence,
            ]
        )
    }

    /// Nil `admins` keeps the current ones.
    public init(updating tenant: TenantSummary, admins: [String]? = nil, suspends: Bool = false) {
        self.init("\(suspends ? "suspend" : "update") tenant \(tenant.name)")
        if let admins = admins?.map(ACLPrincipal.shortened) {
            effects = Self.losses(ofAdmins: tenant.admins, becoming: admins)
        }
        if suspends {
            effects.append(
                "all its clients are rejected until it is resumed; "
                    + "retention continues, and keys attached to leases expire"
            )
        }
    }

    /// `tenant` is nil if the plan is not shown before the deletion.
    public init(deletingUser name: String, callerTenant tenant: TenantSummary?) {
        self.init(
            "delete user \(name)",
            effects: [
                "the user's password, certificates and tokens stop working, and its connections are closed",
                "its allow rules, group memberships and admin role are removed",
            ]
        )
        guard let tenant, case let user = ExactName(tenant.localName(of: name)),
            tenant.admins.map({ ExactName($0) }).contains(user)
        else { return }
        let others = Self.users(tenant.admins, missingFrom: [name]) ?? "none"
        effects.append("it is an admin of tenant \(tenant.name); the other admins are: \(others)")
    }

    public init(settingGroup name: String, from old: [String], to new: [String]) {
        let dropped = Self.users(old, missingFrom: new)
        self.init(
            "replace the members of group \(name)",
            effects: dropped.map { ["the group's ACLs stop applying to \($0)"] } ?? []
        )
    }

    public init(removing acls: [ACLRule], tenant: String) {
        self.init(
            "remove \(Count.of(acls.count, "ACL")) from tenant \(tenant)",
            effects: acls.map { "this removes the ACL: \($0)" }
        )
    }

    static func losses(ofAdmins old: [String], becoming new: [String]) -> [String] {
        users(old, missingFrom: new).map { ["these users stop being admins: \($0)"] } ?? []
    }

    /// Users may be given with their tenant's prefix.
    private static func users(_ old: [String], missingFrom new: [String]) -> String? {
        let kept = Set(new.flatMap { [ExactName($0), ExactName(TenantName.localName(of: $0))] })
        let missing = old.filter { !kept.contains(ExactName($0)) }
        return missing.isEmpty ? nil : excerpt(of: missing)
    }
}

extension TenantSummary {
    /// A user's name without this tenant's prefix.
    public func localName(of user: String) -> String {
        user.hasPrefix(name + "/") ? TenantName.localName(of: user) : user
    }

    /// Such as "1 keyspace, 2 topics and 3 users".
    public var contents: String {
        "\(Count.of(Int(keyspaceCount), "keyspace")), \(Count.of(Int(topicCount), "topic")) and "
            + Count.of(Int(userCount), "user")
    }
}
