extension FlagDefinition {
    private static let namesShownMax = 5

    /// Describes how this definition differs from an earlier one, as in `added a, b; disabled c`.
    package func changes(since old: FlagDefinition?) -> String {
        var names: [String: [String]] = [:]
        for (section, prefix) in [("flags", ""), ("$evaluators", "evaluator ")] {
            let before = old?.document[section]?.object ?? [:]
            let after = document[section]?.object ?? [:]
            for name in Set(before.keys).union(after.keys).sorted()
            where before[name] != after[name] {
                names[Self.verb(from: before[name], to: after[name]), default: []].append(
                    prefix + name
                )
            }
        }
        if let old, old.metadata != metadata { names["changed", default: []].append("metadata") }
        let parts = names.sortedByName.map { verb, names in
            let more = names.count - Self.namesShownMax
            return "\(verb) " + names.prefix(Self.namesShownMax).joined(separator: ", ")
                + (more > 0 ? " and \(more) more" : "")
        }
        return parts.isEmpty ? "no flag changed" : parts.joined(separator: "; ")
    }

    private static func verb(from old: FlagValue?, to new: FlagValue?) -> String {
        guard let old else { return "added" }
        guard let new else { return "removed" }
        guard var fields = old.object, let state = new["state"]?.string else { return "changed" }
        fields["state"] = .string(state)
        return new == .object(fields) ? state.lowercased() : "changed"
    }
}
