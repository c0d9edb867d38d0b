public import MartletController
internal import MartletEnvironment
internal import MartletModel
internal import MartletNodeRuntime

/// Returns a tenant that the caller administers, and the plain name of one of its users.
///
/// Here and below, an empty tenant is the caller's own.
public struct DescribeAccess: AdminOperation {
    public let action: String
    let tenant: String
    let user: String?

    public init(for action: String, tenant: String, user: String? = nil) {
        self.action = action
        self.tenant = tenant
        self.user = user
    }

    public func plan(
        in context: OperationContext
    ) throws -> Plan<(tenant: TenantRecord, user: String?)> {
        let record = try context.tenant(tenant)
        return Plan((tenant: record, user: try user.map { try context.user($0, of: record) }))
    }
}

/// Replaces the members of a group.
public struct SetUserGroup: AdminOperation {
    public let action = "SetUserGroup"
    let name: String
    let members: [String]
    let tenant: String

    public init(_ name: String, members: [String], tenant: String) {
        self.name = name
        self.members = members
        self.tenant = tenant
    }

    public func plan(in context: OperationContext) throws -> Plan<Void> {
        var record = try context.tenant(tenant)
        guard UserRecord.isSound(name), name != "*", !ACLPrincipal.isGroup(name) else {
            throw OperationError(
                .invalid,
                "invalid group name: use a name like a user's, without the prefix Group:"
            )
        }
        if let error = context.passwordError(inPrincipal: "Group:" + name, of: record) {
            throw error
        }
        let limit = ControllerLimits.membersOfGroupMax
        guard members.count <= limit else {
            throw OperationError(tenancy: .limitExceeded("members of a group", limit: limit))
        }
        guard !members.contains(where: { $0 == "*" || ACLPrincipal.isGroup($0) }) else {
            throw OperationError(
                .invalid,
                "a group's members are single users, not * or other groups"
            )
        }
        let group = UserGroup(
            name,
            members: try members.map { try context.user(ACLPrincipal.userName(in: $0), of: record) }
        )
        record.access.apply(.groupSet(group))
        try context.preventLockout(by: record)
        return Plan(.groupSet(group), in: record, "group \(name)", group.members.map(\.text))
    }
}

/// Revokes a session, token or certificate for a tenant's users; in `default`, for everyone.
public struct RevokeCredential: AdminOperation {
    public let action = "RevokeCredential"
    let revocation: Revocation
    let tenant: String

    public init(_ revocation: Revocation, tenant: String) {
        self.revocation = revocation
        self.tenant = tenant
    }

    public func plan(in context: OperationContext) throws -> Plan<Void> {
        let record = try context.tenant(tenant)
        if revocation.isDeletion {
            guard context.authority.identity.has(.restore) else {
                throw OperationError(
                    .invalid,
                    "the ID is not that of a session, token or certificate"
                )
            }
            guard let level = context.image.level, level >= .safeDefaults else {
                throw OperationError.needs(.safeDefaults)
            }
        }
        return Plan(.revoked(revocation), in: record, "\(revocation.credential)")
    }
}

/// Revokes the caller's own session or token, which needs no permission.
public struct LogOut: AdminOperation {
    public let action = "Logout"

    public init() {}

    public func plan(in context: OperationContext) throws -> Plan<Void> {
        let identity = context.authority.identity
        guard let id = identity.proof?.credential else { return Plan(()) }
        let revocation = Revocation(
            id,
            at: context.node.wallClock.milliseconds,
            loggingOut: identity.user
        )
        return Plan(.revoked(revocation), in: try context.ownTenant(), "\(id)")
    }
}

extension Plan where Output == Void {
    fileprivate init(
        _ change: TenantAccessChange,
        in tenant: TenantRecord,
        _ subject: String,
        _ details: [String] = []
    ) {
        self.init(
            .tenancyChanged(.accessChanged(tenant.id, change)),
            "\(subject) in tenant \(tenant.name)",
            details
        ) { _, _ in }
    }
}
