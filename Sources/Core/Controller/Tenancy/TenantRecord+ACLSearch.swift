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

extension [ACLBinding] {
    /// Whether a rule covers the resource and satisfies `condition`; the rules must be in their tenant's order.
    func containsRule(
        covering resource: ACLResource,
        where condition: (ACLBinding) -> Bool = { _ in true }
    ) -> Bool {
        containsRule(naming: resource, where: condition)
            || containsRule(naming: ACLResource(resource.type, ACLBinding.wildcard)) {
                $0.pattern == .literal && condition($0)
            }
    }

    /// Finds the rules for the resource's name and for its prefixes, the longest first, by binary search.
    private func containsRule(
        naming resource: ACLResource,
        where condition: (ACLBinding) -> Bool
    ) -> Bool {
        var (prefix, end) = (resource.name, count)
        while true {
            end = ruleCount(upTo: ACLResource(resource.type, prefix), among: end)
            guard end > 0, self[end - 1].type == resource.type else { return false }
            let name = self[end - 1].name
            // Of the rules with one name, the prefixed ones are last, and cover whatever the others do.
            while end > 0, self[end - 1].name == name, self[end - 1].covers(resource) {
                end -= 1
                if condition(self[end]) { return true }
            }
            // A prefix that sorts before `name` is a shorter prefix of it too.
            var length = 0
            while length < Swift.min(prefix.count, name.count - 1), prefix[length] == name[length] {
                length += 1
            }
            guard length > 0 else { return false }
            prefix = prefix[0..<length]
        }
    }

    /// How many of the first `end` rules have a type and name that do not sort after the resource's.
    private func ruleCount(upTo resource: ACLResource, among end: Int) -> Int {
        var (low, high) = (0, end)
        while low < high {
            let middle = (low + high) / 2
            let type = self[middle].type
            let isAfter =
                type == resource.type
                ? self[middle].name > resource.name : type.rawValue > resource.type.rawValue
            if isAfter { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
