internal import MartletBytes
internal import MartletModel

extension TenantRecord {
    /// The rules that the filter may match; for a filter that names one rule, at most one.
    public func candidates(for filter: ACLFilter) -> ArraySlice<ACLBinding> {
        guard let type = filter.type, let name = filter.name, let principal = filter.principal,
            let host = filter.host, let operation = filter.operation,
            let isAllowed = filter.isAllowed,
            let pattern = ACLBinding.Pattern(rawValue: filter.pattern.rawValue)
        else { return acls[...] }
        let rule = ACLBinding(
            type,
            name,
            pattern: pattern,
            principal: principal,
            host: host,
            operation: operation,
            isAllowed: isAllowed
        )
        return acls[acls.place(of: rule.slot, by: \.slot)...].prefix(1)
    }
}
