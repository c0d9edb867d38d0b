/// Bounds the time and memory of an evaluation, whatever the rule and the context.
struct StepBudget {
    struct Exhausted: Error {}

    private(set) var remaining: Int

    init(_ steps: Int) { remaining = steps }

    mutating func charge(_ steps: Int) throws(Exhausted) {
        guard steps <= remaining else {
            remaining = 0
            throw Exhausted()
        }
        remaining -= steps
    }

    /// Charges for reading a whole value, and rejects one that loops have nested too deeply.
    mutating func charge(for value: FlagValue, depth: Int = 0) throws(Exhausted) {
        guard depth <= FlagLimits.depthMax else { throw Exhausted() }
        try charge(1 + (value.string?.utf8.count ?? 0) / FlagLimits.bytesPerStep)
        switch value {
        case .array(let items): for item in items { try charge(for: item, depth: depth + 1) }
        case .object(let fields):
            for (name, field) in fields {
                try charge(name.utf8.count / FlagLimits.bytesPerStep)
                try charge(for: field, depth: depth + 1)
            }
        case .null, .bool, .integer, .double, .string: break
        }
    }
}
