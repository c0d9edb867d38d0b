public import MartletController
public import MartletModel

extension DescribeSecurityRequest: AdminOperation {
    public var action: String { "DescribeSecurity" }

    public func plan(in context: OperationContext) throws -> Plan<DescribeSecurityResponse> {
        try context.requireClusterAdmin()
        return Plan(context.security(of: context.image.tenancy))
    }
}

/// Makes authentication required or optional, unless that would lock the caller out.
///
/// The result is nil if the front must first verify the request's password, and then repeat the operation.
public struct SetSecurity: AdminOperation {
    private let request: SetSecurityRequest
    private let proven: Identity

    /// `proven` is who the caller is once authentication is required, or anonymous.
    public init(_ request: SetSecurityRequest, proven: Identity) {
        self.request = request
        self.proven = proven
    }

    public var action: String { "SetSecurity" }

    public func plan(in context: OperationContext) throws -> Plan<DescribeSecurityResponse?> {
        try context.requireClusterAdmin()
        let (image, authority, isRequired) = (
            context.image, context.authority, request.requiresAuthentication
        )
        var changed = image.tenancy.defaultTenant
        let admins = try context.admins(request.admins, of: changed)
        changed.admins = Set((changed.admins + admins).map(ExactName.init)).sorted().map(\.text)
        guard isRequired || image.tenancy.tenants.count == 1 else {
            throw OperationError(tenancy: .tenantsExist)
        }
        if !isRequired, image.tenancy.requiresAuthentication,
            let rule = changed.acls.first(where: {
                $0.needsAuthentication && !context.holdsWithoutLogin($0)
            })
        {
            throw OperationError(
                .failedPrecondition,
                "a deny rule would stop applying (\(TenantACL(rule).text)); remove it first with "
                    + "'martlet acl remove'"
            )
        }
        let tenancy = Tenancy(defaultTenant: changed, requiresAuthentication: isRequired)
        if isRequired, !authority.hasRootRole, !tenancy.isClusterAdmin(proven, from: authority.host)
        {
            let user = request.user
            guard !user.isEmpty, tenancy.isClusterAdmin(Identity(user: user), from: authority.host)
            else {
                throw Self.lockout(
                    "you are not connected as one of the admins; add --user \(changed.admins.first ?? "ADMIN"), "
                        + "or use a client certificate with that common name"
                )
            }
            guard image.users[user] != nil else {
                throw Self.lockout("user \(user) does not exist; martlet user create \(user)")
            }
            return Plan(nil)
        }
        if request.isDryRun { return Plan(context.security(of: tenancy)) }
        return Plan(
            .tenancyChanged(.authenticationSet(isRequired: isRequired, admins: admins)),
            "cluster",
            ["authentication \(isRequired ? "required" : "optional")"]
                + admins.map { "admin \($0)" }
        ) { after, _ in context.security(of: after.tenancy) }
    }

    private static func lockout(_ reason: String) -> OperationError {
        OperationError(.failedPrecondition, "you would be locked out, because \(reason)")
    }
}

extension OperationContext {
    fileprivate func security(of tenancy: Tenancy) -> DescribeSecurityResponse {
        let tenant = tenancy.defaultTenant
        return DescribeSecurityResponse(
            requiresAuthentication: tenancy.requiresAuthentication,
            admins: tenant.admins,
            usersWithoutAcls: tenant.usersWithoutAccess(among: image.users(of: tenant).map(\.name)),
            hasRootRole: isRootRoleEnabled
        )
    }
}
