internal import MartletModel

// The control group's tables have one slot for all lookalikes of a name, and applying a record must keep
// doing what it did in earlier releases (docs/design/access-control.md). Records are therefore checked
// before they are proposed.
extension MetadataImage {
    /// Rejects a record that would change or replace the entry of a name with other bytes.
    public func lookalikeRefusal(of record: ClusterRecord) -> MetadataRefusal? {
        if case .withFields(_, let record) = record { return lookalikeRefusal(of: record) }
        if case .userDropped(let name) = record, users[name] == nil, users[slotOf: name] != nil {
            return .userNotFound(name)
        }
        if case .userChanged(let change) = record, let stored = users[slotOf: change.name] {
            return TenancyError(lookalikeOf: change.name, among: [stored.name]).map { .tenancy($0) }
        }
        guard case .tenancyChanged(let change) = record else { return nil }
        return lookalikeError(of: change).map { .tenancy($0) }
    }

    private func lookalikeError(of change: TenancyChange) -> TenancyError? {
        func error(among names: [String]) -> TenancyError? {
            names.reversed().lazy.compactMap { TenancyError(lookalikeOf: $0, among: names) }.first
        }
        switch change {
        case .authenticationSet(_, let admins):
            return error(among: tenancy.defaultTenant.admins + admins)
        case .tenantCreated(_, let admins, _, _): return error(among: admins)
        case .tenantUpdated(_, let admins, _): return error(among: admins ?? [])
        case .rangesUnsupported, .tenantSuspended, .tenantDeleted, .accessChanged, .clientQuotasSet:
            return nil
        case .quotasSet(let id, let user, _, _):
            guard let user, let tenant = tenancy[id] else { return nil }
            return TenancyError(lookalikeOf: user, among: tenant.userQuotas.map(\.user))
        case .aclsCreated(let id, let acls):
            guard var tenant = tenancy[id] else { return nil }
            for acl in acls where acl.parsedPrincipal.written.mayHaveLookalikes {
                guard let replaced = tenant.put(acl), replaced != acl else { continue }
                return .lookalike(acl.principal, of: replaced.principal)
            }
            return nil
        case .aclsDeleted(let id, let filters):
            for filter in filters {
                guard let name = filter.principal, ExactName(name).mayHaveLookalikes else {
                    continue
                }
                let deleted = (tenancy[id]?.candidates(for: filter) ?? []).filter(
                    filter.matchesSlot
                ).map(\.principal)
                if let error = TenancyError(lookalikeOf: name, among: deleted) { return error }
            }
            return nil
        }
    }
}

extension TenancyError {
    /// Nil unless one of `others` is a lookalike of the name.
    public init?(lookalikeOf name: String, among others: [String]) {
        guard let other = others.first(where: ExactName(name).isLookalike) else { return nil }
        self = .lookalike(name, of: other)
    }
}
