internal import MartletEtcdWire
public import MartletModel

// The Tenants service. A nil tenant stands for the caller's own. Every call throws
// `ClientError.refused` unless the caller administers the cluster or, where noted, the tenant.
extension KeyspaceAPI {
    /// Reads whether the cluster requires authentication, and who administers it.
    public func securityStatus() async throws(ClientError) -> DescribeSecurityResponse {
        try await call(DescribeSecurityRequest())
    }

    /// Requires authentication on every listener, or stops requiring it.
    ///
    /// - Parameters:
    ///   - isRequired: False is rejected while tenants exist.
    ///   - admins: Users to add to the cluster's admins.
    ///   - login: The login of an admin. A caller that is still anonymous must give one.
    ///   - isDryRun: Whether to check the request without changing anything.
    /// - Returns: The state after the change.
    /// - Throws: `ClientError.refused` if the caller would no longer administer the cluster.
    public func setAuthenticationRequired(
        _ isRequired: Bool,
        admins: [String] = [],
        login: ClientAccess.User? = nil,
        isDryRun: Bool = false
    ) async throws(ClientError) -> DescribeSecurityResponse {
        let request = SetSecurityRequest(
            requiresAuthentication: isRequired,
            admins: admins,
            isDryRun: isDryRun,
            user: login?.name ?? "",
            password: login?.password ?? ""
        )
        return try await call(request)
    }

    /// Creates a tenant with an empty keyspace `default`.
    ///
    /// - Parameters:
    ///   - name: A DNS label.
    ///   - admins: The users that may do everything within the tenant. They need not exist.
    ///   - regions: The regions that may hold its replicas; an empty list allows all.
    ///   - quotas: The limits of the tenant as a whole.
    /// - Returns: The new tenant.
    /// - Throws: `ClientError.refused` if the name is taken or authentication is not required.
    public func createTenant(
        _ name: String,
        admins: [String] = [],
        regions: [String] = [],
        quotas: [QuotaLimit] = []
    ) async throws(ClientError) -> TenantSummary {
        try await tenant(
            CreateTenantRequest(name: name, admins: admins, regions: regions, quotas: quotas)
        )
    }

    /// Lists the tenants by name; a tenant's admin gets only its own.
    public func tenants() async throws(ClientError) -> [TenantSummary] {
        let response = try await call(ListTenantsRequest())
        return response.tenants
    }

    /// Reads a tenant with its per-user quotas, which its admins may do too.
    public func describeTenant(_ name: String?) async throws(ClientError) -> TenantSummary {
        try await tenant(DescribeTenantRequest(name: name ?? ""))
    }

    /// Replaces a tenant's admins or regions; nil keeps a list.
    public func updateTenant(
        _ name: String,
        admins: [String]? = nil,
        regions: [String]? = nil
    ) async throws(ClientError) -> TenantSummary {
        let request = UpdateTenantRequest(name, admins: admins, regions: regions)
        return try await tenant(request)
    }

    /// Suspends or resumes a tenant; a suspended tenant keeps its data, but its clients are rejected.
    public func setSuspended(
        _ isSuspended: Bool,
        tenant name: String
    ) async throws(ClientError) -> TenantSummary {
        try await tenant(SuspendTenantRequest(name: name, isSuspended: isSuspended))
    }

    /// Deletes a tenant with its keyspaces, topics and users, and returns its last state.
    public func deleteTenant(_ name: String) async throws(ClientError) -> TenantSummary {
        try await tenant(DeleteTenantRequest(name: name))
    }

    /// Adds ACLs to a tenant, which its admins may do too, and returns those that are new.
    public func addACLs(
        _ acls: [TenantACL],
        tenant: String? = nil
    ) async throws(ClientError) -> ACLsResponse {
        try await call(AddACLsRequest(tenant: tenant ?? "", acls: acls))
    }

    /// Lists a tenant's ACLs, which its admins may do too.
    public func acls(tenant: String? = nil) async throws(ClientError) -> ACLsResponse {
        try await call(ListACLsRequest(tenant: tenant ?? ""))
    }

    /// Removes exactly these ACLs, which a tenant's admins may do too, and returns those that existed.
    public func removeACLs(
        _ acls: [TenantACL],
        tenant: String? = nil
    ) async throws(ClientError) -> ACLsResponse {
        try await call(RemoveACLsRequest(tenant: tenant ?? "", acls: acls))
    }

    /// Sets and removes quotas, and keeps the others.
    ///
    /// - Parameters:
    ///   - limits: The quotas to set.
    ///   - removed: The names of the quotas to remove.
    ///   - tenant: The tenant's name.
    ///   - user: A user, or `*` for each user without a limit of its own; the tenant's admins may
    ///     set these. Nil is the tenant as a whole.
    /// - Returns: The tenant after the change.
    /// - Throws: `ClientError.refused` if a quota is unknown or does not apply to users.
    public func setQuotas(
        _ limits: [QuotaLimit],
        removing removed: [String] = [],
        tenant: String? = nil,
        user: String? = nil
    ) async throws(ClientError) -> TenantSummary {
        try await self.tenant(
            SetQuotasRequest(
                tenant: tenant ?? "",
                user: user ?? "",
                limits: limits,
                removed: removed
            )
        )
    }

    private func tenant<Request: EtcdRequest>(
        _ request: Request
    ) async throws(ClientError) -> TenantSummary where Request.Response == TenantResponse {
        let response = try await call(request)
        guard let tenant = response.tenant else { throw .invalidResponse("the tenant is missing") }
        return tenant
    }
}
