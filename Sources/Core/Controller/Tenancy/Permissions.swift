public import MartletModel

/// What one caller may do in its tenant; it is valid until `Tenancy.version` changes.
///
/// It holds the rules that name the caller, in their tenant's order, and a check finds them by binary search.
public struct Permissions: Sendable {
    private enum Standing: Equatable {
        /// The tenant is suspended or deleted, the credential revoked, or a required login missing.
        case barred

        /// Everything is allowed that no rule denies.
        case admin

        /// A cluster admin in another tenant, which may manage topics but not their records.
        case delegate

        /// A service that acts for the caller, which may use the system keyspaces and nothing else.
        case service

        /// Only rules grant access.
        case restricted

        /// Resources that none of these rules covers are open, like Kafka's
        /// `allow.everyone.if.no.acl.found`.
        case open(unless: [ACLBinding])
    }

    private static let delegated: [ACLOperation] = [
        .create, .delete, .alter, .describe, .describeConfigs, .alterConfigs,
    ]

    public let identity: Identity
    private let standing: Standing
    private let allowRules: [ACLBinding]
    private let denyRules: [ACLBinding]

    /// `host` is the client's IP address.
    public init(of identity: Identity, from host: String, in tenancy: Tenancy) {
        self.identity = identity
        let tenant = tenancy[identity.tenant]
        let names = identity.user.flatMap { tenant?.names(ofUser: $0) } ?? []
        let stored = names.first.flatMap { tenant?.access.groups(of: $0) } ?? []
        let groupNames = Set(stored + (identity.proof?.groups ?? []))
        let named = (tenant?.acls ?? []).filter {
            $0.parsedPrincipal.group.map(groupNames.contains) ?? $0.applies(to: names)
        }
        let address = named.contains { $0.range != nil } ? HostAddress(host) : nil
        let rules = named.filter { $0.applies(from: address) }
        allowRules = rules.filter(\.isAllowed)
        // Admins must be able to remove every rule, and neither jobs nor delegates are the tenant's users.
        let isAdmin = identity.user.map { tenant?.isAdmin($0) == true } ?? false
        let isExempt = identity.has(.fullAccess) || identity.isDelegate
        denyRules = rules.filter { !$0.isAllowed && !isExempt && !(isAdmin && $0.type == .cluster) }
        if identity.has(.fullAccess), tenant != nil {
            standing = .admin
        } else if tenant?.isSuspended != false || tenancy.revokes(identity)
            || tenancy.requiresAuthentication && identity.isAnonymous
        {
            standing = .barred
        } else if identity.isService {
            standing = .service
        } else if identity.isDelegate {
            let own = Permissions(of: identity.delegator, from: host, in: tenancy)
            standing = own.isClusterAdmin ? .delegate : .barred
        } else if isAdmin {
            standing = .admin
        } else {
            standing =
                tenancy.requiresAuthentication ? .restricted : .open(unless: tenant?.acls ?? [])
        }
    }

    /// Whether the caller may do everything in its tenant, so that checks can be skipped.
    public var isUnrestricted: Bool {
        switch standing {
        case .admin: denyRules.isEmpty
        case .open(let rules): rules.isEmpty
        case .barred, .delegate, .service, .restricted: false
        }
    }

    /// Whether no grant of `earlier` has been removed, and no restriction added.
    public func includes(_ earlier: Permissions) -> Bool {
        isUnrestricted
            || standing == earlier.standing && Set(allowRules).isSuperset(of: earlier.allowRules)
                && Set(denyRules).isSubset(of: earlier.denyRules)
    }

    /// Whether the caller may manage its tenant's users and ACLs.
    public var isTenantAdmin: Bool { allows(.alter, .cluster) }

    /// Whether the caller may manage nodes and tenants.
    public var isClusterAdmin: Bool { identity.tenant == .default && isTenantAdmin }

    public func allows(_ operation: ACLOperation, _ resource: ACLResource) -> Bool {
        switch standing {
        case .barred: return false
        case .admin: return !denies(operation, resource)
        case .delegate: return resource.type == .topic && Self.delegated.contains(operation)
        case .service:
            return resource.isSystemKeyspace && [.describe, .read, .write].contains(operation)
        case .open(let rules): if !rules.containsRule(covering: resource) { return true }
        // A rule for every keyspace must not bypass the services' own ACLs and validation.
        case .restricted: if resource.isSystemKeyspace, !isTenantAdmin { return false }
        }
        return !denies(operation, resource)
            && allowRules.containsRule(covering: resource) { $0.operation.implies(operation) }
    }

    /// Whether the operation is allowed on at least one resource of the type (KIP-679).
    public func allows(_ operation: ACLOperation, onAny type: ACLResourceType) -> Bool {
        switch standing {
        case .barred, .service: return false
        case .delegate: return type == .topic && Self.delegated.contains(operation)
        case .admin, .open: return !denies(operation, ACLResource(type, ACLBinding.wildcard))
        case .restricted: break
        }
        return allowRules.contains { rule in
            guard rule.type == type, rule.operation.implies(operation) else { return false }
            // A literal deny rule cannot exclude all the names that a prefix allows.
            let name = rule.pattern == .literal ? rule.name : ByteSlice(rule.name.array + [0])
            return !denies(operation, ACLResource(type, name))
        }
    }

    /// Prefixes under which every name of the type allows all of the operations; there may be more.
    public func prefixes(
        allowing operations: [ACLOperation],
        of type: ACLResourceType
    ) -> [ByteSlice] {
        switch standing {
        case .barred, .delegate, .service: return []
        case .admin: return denyRules.contains { $0.type == type } ? [] : [.empty]
        case .open(let rules): if !rules.contains(where: { $0.type == type }) { return [.empty] }
        case .restricted: break
        }
        let (grants, denials) = (
            allowRules.filter { $0.type == type }, denyRules.filter { $0.type == type }
        )
        return grants.compactMap(\.coveredPrefix).filter { prefix in
            operations.allSatisfy { operation in
                grants.contains { rule in
                    rule.operation.implies(operation)
                        && rule.coveredPrefix.map { prefix.array.starts(with: $0.array) } == true
                }
                    && !denials.contains {
                        ($0.operation == operation || $0.operation == .all)
                            && ($0.covers(ACLResource(type, prefix))
                                || $0.name.array.starts(with: prefix.array))
                    }
            }
        }
    }

    /// The prefixes of a keyspace's keys on which rules for `KEYSPACE:PREFIX` allow the operation.
    public func keyPrefixes(allowing operation: ACLOperation, in keyspace: String) -> [ByteSlice] {
        guard !denies(operation, .keyspace(keyspace)) else { return [] }
        let start = ACLResource.keys(of: keyspace).name
        return prefixes(allowing: [operation], of: .keyspace)
            .filter { $0.array.starts(with: start.array) }.map { $0[start.count..<$0.count] }
    }

    /// Whether a deny rule forbids the access, whatever else would allow it.
    ///
    /// A system keyspace has all resources of its service, so a rule for any of them denies its keys.
    public func denies(_ operation: ACLOperation, _ resource: ACLResource) -> Bool {
        guard !denyRules.isEmpty, standing != .service else { return false }
        if let stored = resource.storedType {
            return operation != .describe && denyRules.contains { $0.type == stored }
        }
        return denyRules.containsRule(covering: resource) {
            $0.operation == operation || $0.operation == .all
        }
    }
}

extension ACLResource {
    /// The type of the resources in a system keyspace; nil for anything else.
    fileprivate var storedType: ACLResourceType? {
        guard isSystemKeyspace else { return nil }
        return switch SystemKeyspaceName(rawValue: name.text) {
        case .schemas: .subject
        case .flags: .flagSet
        case .services: .service
        case .cache, nil: .cacheKey
        }
    }
}

extension ACLBinding {
    /// The prefix of the names that the rule covers; nil if it covers only one.
    fileprivate var coveredPrefix: ByteSlice? {
        pattern == .prefixed ? name : name == Self.wildcard ? .empty : nil
    }
}
