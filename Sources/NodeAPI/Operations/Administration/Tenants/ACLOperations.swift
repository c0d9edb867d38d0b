public import MartletController
internal import MartletKafkaWire
public import MartletModel
internal import MartletNodeRuntime

extension ListACLsRequest: AdminOperation {
    public var action: String { "ListACLs" }

    public func plan(in context: OperationContext) throws -> Plan<ACLsResponse> {
        let owner = try context.ownerOfRules(tenant)
        return Plan(ACLsResponse(owner.acls, of: owner))
    }
}

extension AddACLsRequest: AdminOperation {
    public var action: String { "AddACLs" }

    public func plan(in context: OperationContext) throws -> Plan<ACLsResponse> {
        let owner = try context.tenant(tenant)
        try checkCount(acls.count)
        let bindings = try acls.map { given in
            var acl = given
            if !ACLPrincipal.isGroup(acl.user) {
                acl.user = ACLBinding.principal(of: try context.local(acl.userName, in: owner))
            }
            // Group and transactional IDs may contain a slash of their own.
            if [ACLResourceType.topic.name, ACLResourceType.keyspace.name].contains(
                acl.resourceType
            ) {
                acl.resourceName = try context.local(acl.resourceName, in: owner)
            }
            return try ACLBinding(parsing: acl)
        }
        let new = owner.missing(among: bindings)
        if let error = new.lazy.compactMap({ context.rejection(of: $0, in: owner) }).first {
            throw error
        }
        return try context.add(new, to: owner, returning: ACLsResponse(new, of: owner))
    }
}

extension RemoveACLsRequest: AdminOperation {
    public var action: String { "RemoveACLs" }

    public func plan(in context: OperationContext) throws -> Plan<ACLsResponse> {
        let owner = try context.ownerOfRules(tenant)
        // ACLs are compared as they are listed, so that whatever is listed can be removed.
        let wanted = Set(acls.map(\.key))
        for acl in acls {
            let user = acl.resourceType == ACLResourceType.user.name ? acl.resourceName : nil
            let error = context.passwordError(principal: acl.user, user: user, of: owner)
            if let error, !owner.acls.contains(where: { TenantACL($0).key == acl.key }) {
                throw error
            }
        }
        let found = owner.acls.filter { wanted.contains(TenantACL($0).key) }
        return try context.remove(found, from: owner) {
            ACLsResponse($0.flatMap(\.self), of: owner)
        }
    }
}

/// Adds the valid ones of these ACLs to the caller's tenant, and returns an error or nil for each.
public struct CreateACLs: AdminOperation {
    private let acls: [ACLBinding]

    public init(_ acls: [ACLBinding]) { self.acls = acls }

    public var action: String { "CreateACLs" }

    public func plan(in context: OperationContext) throws -> Plan<[OperationError?]> {
        let tenant = try context.tenant("")
        try checkCount(acls.count)
        let errors = acls.map { context.rejection(of: $0, in: tenant) }
        // Stored ACLs are included, because a pipelined request may be deleting them.
        let valid = zip(acls, errors).filter { $1 == nil }.map(\.0)
        return try context.add(valid, to: tenant, returning: errors)
    }
}

/// Deletes the ACLs of the caller's tenant that match any filter, and returns those of each.
public struct DeleteACLs: AdminOperation {
    private let filters: [ACLFilter]

    public init(_ filters: [ACLFilter]) { self.filters = filters }

    public var action: String { "DeleteACLs" }

    public func plan(in context: OperationContext) throws -> Plan<[[ACLBinding]]> {
        let tenant = try context.tenant("")
        try checkCount(filters.count)
        let tooBroad = OperationError(
            .exhausted,
            "the filters cover too many ACLs; send at most \(AdminLimits.replicatedFiltersMax) in a request"
        )
        guard filters.sum({ tenant.candidates(for: $0).count }) <= AdminLimits.aclComparisonsMax
        else { throw tooBroad }
        var matches: [[ACLBinding]] = []
        var room = AdminLimits.replicatedFiltersMax * ControllerLimits.aclsOfTenantMax
        for filter in filters {
            let matched = tenant.candidates(for: filter).filter(filter.matches)
            // The filters are stored in the journal, even if they match nothing.
            let user = filter.type == .user ? filter.name?.text : nil
            if matched.isEmpty,
                let error = context.passwordError(
                    principal: filter.principal,
                    user: user,
                    of: tenant
                )
            {
                throw error
            }
            room -= matched.count
            guard room >= 0 else { throw tooBroad }
            matches.append(matched)
        }
        let found = matches.joined().once
        if filters.count <= AdminLimits.replicatedFiltersMax {
            var plan = try context.remove(found, by: filters, from: tenant) { $0 }
            plan.finalDetails = { $0.joined().once.map { TenantACL($0).text } }
            return plan
        }
        guard found.count <= ControllerLimits.aclsPerChangeMax else { throw tooBroad }
        return try context.remove(found, from: tenant) { [matches] deleted in
            let gone = Set(deleted.joined())
            return matches.map { $0.filter { gone.contains($0) } }
        }
    }
}

private func checkCount(_ count: Int) throws {
    guard count > ControllerLimits.aclsPerChangeMax else { return }
    let message = "a request can change at most \(ControllerLimits.aclsPerChangeMax) ACLs; split it"
    throw OperationError(.invalid, message, as: AdminError(.policyViolation, message))
}

extension OperationContext {
    /// The tenant whose ACLs are listed or removed, which no deny rule may prevent in an open cluster.
    fileprivate func ownerOfRules(_ name: String) throws -> TenantRecord {
        let own = image.tenancy.defaultTenant
        return authority.isDeniedAdmin && ["", own.name].contains(name) ? own : try tenant(name)
    }

    /// Whether the rule names the callers of a cluster that requires no login, and every node checks it.
    func holdsWithoutLogin(_ acl: ACLBinding) -> Bool {
        image.level ?? .newest >= .safeDefaults
            && [ACLBinding.everyUser, ACLBinding.principal(of: nil)].contains(acl.principal)
    }

    /// Checks the principal of a rule or filter, and the user that is its resource.
    fileprivate func passwordError(
        principal: String?,
        user: String?,
        of tenant: TenantRecord
    ) -> OperationError? {
        if let error = principal.flatMap({ passwordError(inPrincipal: $0, of: tenant) }) {
            return error
        }
        return user.flatMap { passwordError(inUser: $0, of: tenant) }
    }

    fileprivate func rejection(of acl: ACLBinding, in tenant: TenantRecord) -> OperationError? {
        let user = acl.type == .user ? acl.name.text : nil
        if let error = passwordError(principal: acl.principal, user: user, of: tenant) {
            return error
        }
        var problem = acl.problem(in: tenant, of: image, acceptsTokens: node.tokens != nil)
        // A restore that skipped a deny rule would widen the grants that follow it.
        if problem == nil, !authority.identity.has(.restore) {
            let isSecured = image.tenancy.requiresAuthentication || holdsWithoutLogin(acl)
            problem = acl.enforcementProblem(in: tenant, isSecured: isSecured)
        }
        return problem.map { OperationError(tenancy: .invalidACL($0)) }
    }

    fileprivate func add<Output>(
        _ acls: [ACLBinding],
        to tenant: TenantRecord,
        returning output: Output
    ) throws -> Plan<Output> {
        guard !acls.isEmpty else { return Plan(output) }
        var changed = tenant
        changed.acls += acls
        try preventLockout(by: changed)
        return Plan(
            .tenancyChanged(.aclsCreated(tenant.id, acls)),
            "tenant \(tenant.name)",
            acls.map { TenantACL($0).text }
        ) { _, _ in output }
    }

    /// Without `filters` the record names each ACL, which replicas find by binary search.
    fileprivate func remove<Output>(
        _ acls: [ACLBinding],
        by filters: [ACLFilter]? = nil,
        from tenant: TenantRecord,
        output: @escaping ([[ACLBinding]]) -> Output
    ) throws -> Plan<Output> {
        let filters = filters ?? acls.map { ACLFilter(exactly: $0) }
        try checkCount(filters.count)
        guard !filters.isEmpty else { return Plan(output([])) }
        var changed = tenant
        changed.acls.removeAll(where: Set(acls).contains)
        try preventLockout(by: changed)
        return Plan(
            .tenancyChanged(.aclsDeleted(tenant.id, filters)),
            "tenant \(tenant.name)",
            acls.map { TenantACL($0).text }
        ) { _, delta in
            guard case .aclsDeleted(let deleted) = delta else { return output([]) }
            return output(deleted)
        }
    }
}

extension TenantRecord {
    /// Those of the ACLs that the tenant does not have, without duplicates.
    func missing(among wanted: [ACLBinding]) -> [ACLBinding] {
        wanted.once.filter { !candidates(for: ACLFilter(exactly: $0)).contains($0) }
    }
}

extension ACLsResponse {
    fileprivate init(_ acls: [ACLBinding], of tenant: TenantRecord) {
        self.init(tenant: tenant.name, acls: acls.map { TenantACL($0) })
    }
}
