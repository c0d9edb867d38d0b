internal import MartletController
internal import MartletModel
internal import MartletOperations
internal import MartletResources

/// Finds the planned changes that the cluster would reject because of the caller's admin role.
///
/// Tenants have no dry run, so the changes are replayed in order on a copy of the default tenant.
struct AdminRoleCheck {
    private let caller: Caller
    private var tenant: TenantRecord

    /// `image` must be as recent as the state that the changes were planned from.
    init(for caller: Caller, in image: MetadataImage) {
        self.caller = caller
        tenant = image.tenancy.defaultTenant
    }

    mutating func check(_ planned: PlannedChange) throws(APIError) {
        guard caller.metadata.tenancy.requiresAuthentication else { return }
        let change = planned.change
        guard caller.permissions.isClusterAdmin else {
            guard change.kind == .tenant || change.kind == .quotas && change.name.isEmpty else {
                return
            }
            let message =
                "only a cluster admin may change a tenant's admins, regions and overall quotas"
            throw APIError(APIError(.forbidden, message, reason: .clusterAdminRequired), in: change)
        }
        guard change.tenant == tenant.name, replay(planned.operation) else { return }
        let after = Tenancy(
            requiresAuthentication: true,
            tenants: [tenant],
            lastID: tenant.id,
            version: 0
        )
        guard !after.isClusterAdmin(caller.identity, from: caller.host) else { return }
        let message =
            "you would no longer be a cluster admin after this change; let another admin make it"
        throw APIError(APIError(.conflict, message), in: change)
    }

    /// Returns whether the operation affects who is an admin.
    private mutating func replay(_ operation: PlannedChange.Operation) -> Bool {
        switch operation {
        case .updateTenant(let update):
            guard let admins = update.admins else { return false }
            tenant.admins = admins
        case .addACL(let rule):
            guard let binding = Self.binding(of: rule) else { return false }
            tenant.acls.append(binding)
        case .removeACL(let rule):
            guard let removed = Self.binding(of: rule) else { return false }
            // The cluster resource is stored under its own name or as `*`.
            tenant.acls.removeAll { stored in
                var binding = stored
                binding.name = removed.name
                return binding == removed
            }
        default: return false
        }
        return true
    }

    /// Nil unless the rule allows or denies altering the cluster.
    private static func binding(of rule: ACLRule) -> ACLBinding? {
        guard rule.resourceType == .cluster, rule.operation == .alter || rule.operation == .all
        else { return nil }
        return ACLBinding(rule)
    }
}

extension ACLBinding {
    init?(_ rule: ACLRule) {
        guard
            let type = ACLResourceType.allCases.first(where: {
                $0.name == rule.resourceType.rawValue
            }),
            let operation = ACLOperation.allCases.first(where: {
                $0.name == rule.operation.rawValue
            })
        else { return nil }
        self.init(
            type,
            type == .cluster ? ACLResource.cluster.name : ByteSlice(rule.resourceName ?? ""),
            pattern: rule.prefix == true ? .prefixed : .literal,
            principal: ACLPrincipal.principal(named: rule.user),
            host: rule.host ?? Self.everyHost,
            operation: operation,
            isAllowed: rule.deny != true
        )
    }
}
