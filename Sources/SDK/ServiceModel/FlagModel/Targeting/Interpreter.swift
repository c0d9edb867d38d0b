/// Evaluates the targeting rule of one flag.
struct Interpreter {
    typealias Exhausted = StepBudget.Exhausted

    let context: FlagContext
    let flagKey: String

    /// Seconds since 1970, for `$flagd.timestamp`.
    let timestamp: Int64
    let hashing: Fractional.Hashing
    var budget: StepBudget

    /// Evaluates a rule; inside a loop, `item` takes the context's place.
    mutating func run(_ rule: Rule, item: FlagValue? = nil) throws(Exhausted) -> FlagValue {
        try budget.charge(1)
        switch rule {
        case .literal(let value): return value
        case .list(let rules): return .array(try run(each: rules, item: item))
        case .member(let needle, let members):
            let value = try run(needle, item: item)
            guard let text = value.string else { return false }
            try budget.charge(for: value)
            return .bool(members.contains(Array(text.utf8)))
        case .operation(let operation, let rules): return try run(operation, rules, item: item)
        }
    }

    private mutating func run(each rules: [Rule], item: FlagValue?) throws(Exhausted) -> [FlagValue]
    {
        var values: [FlagValue] = []
        values.reserveCapacity(rules.count)
        for rule in rules { values.append(try run(rule, item: item)) }
        return values
    }

    private mutating func run(
        _ operation: Operator,
        _ rules: [Rule],
        item: FlagValue?
    ) throws(Exhausted) -> FlagValue {
        switch operation {
        case .conditional, .ternary:
            for index in stride(from: 0, to: rules.count - 1, by: 2)
            where try run(rules[index], item: item).isTruthy {
                return try run(rules[index + 1], item: item)
            }
            return rules.count % 2 == 1 ? try run(rules[rules.count - 1], item: item) : .null
        case .and, .or:
            var value = FlagValue.null
            for rule in rules {
                value = try run(rule, item: item)
                if value.isTruthy == (operation == .or) { break }
            }
            return value
        case .map, .filter, .reduce, .all, .anyMatch, .noMatch:
            return try loop(operation, rules, item: item)
        default:
            let values = try run(each: rules, item: item)
            // No operator does more than a few passes over its arguments, except as `apply` charges.
            for value in values { try budget.charge(for: value) }
            return try apply(operation, to: values, item: item)
        }
    }

    private mutating func loop(
        _ operation: Operator,
        _ rules: [Rule],
        item: FlagValue?
    ) throws(Exhausted) -> FlagValue {
        let elements = try run(rules[0], item: item).array ?? []
        if operation == .reduce {
            var accumulator = rules.count > 2 ? try run(rules[2], item: item) : FlagValue.null
            for element in elements {
                accumulator = try run(
                    rules[1],
                    item: ["current": element, "accumulator": accumulator]
                )
                try budget.charge(for: accumulator)
            }
            return accumulator
        }
        var results: [FlagValue] = []
        for element in elements {
            let result = try run(rules[1], item: element)
            switch operation {
            case .map:
                try budget.charge(for: result)
                results.append(result)
            case .filter: if result.isTruthy { results.append(element) }
            case .all: if !result.isTruthy { return false }
            default: if result.isTruthy { return .bool(operation == .anyMatch) }
            }
        }
        switch operation {
        case .map, .filter: return .array(results)
        case .all: return .bool(!elements.isEmpty)
        default: return .bool(operation == .noMatch)
        }
    }

    private mutating func apply(
        _ operation: Operator,
        to values: [FlagValue],
        item: FlagValue?
    ) throws(Exhausted) -> FlagValue {
        switch operation {
        case .variable:
            let found = try lookUp(values.first ?? .null, item: item)
            return found.isNull && values.count == 2 ? values[1] : found
        case .missing: return .array(try missing(values.first?.array ?? values, item: item))
        case .missingSome:
            let keys = values[1].array ?? []
            let absent = try missing(keys, item: item)
            return .array(Double(keys.count - absent.count) >= values[0].asNumber ? [] : absent)
        case .fractional:
            let targetingKey = context.targetingKey ?? ""
            try budget.charge(
                (flagKey.utf8.count + targetingKey.utf8.count) / FlagLimits.bytesPerStep
            )
            return Fractional.select(
                values,
                flagKey: flagKey,
                targetingKey: targetingKey,
                hashing: hashing
            )
        case .contained:
            if let items = values[1].array {
                return .bool(items.contains(where: values[0].isIdentical))
            }
            guard let text = values[1].string else { return false }
            return .bool(try contains(Array(values[0].asString.utf8), in: Array(text.utf8)))
        default: return operation.compute(values)
        }
    }

    private mutating func contains(_ needle: [UInt8], in text: [UInt8]) throws(Exhausted) -> Bool {
        guard let first = needle.first else { return true }
        guard needle.count <= text.count else { return false }
        for start in 0...text.count - needle.count where text[start] == first {
            let matched = zip(text[start...], needle).prefix(while: { $0 == $1 }).count
            if matched == needle.count { return true }
            try budget.charge(matched / 4)
        }
        return false
    }

    private mutating func missing(
        _ keys: [FlagValue],
        item: FlagValue?
    ) throws(Exhausted) -> [FlagValue] {
        var absent: [FlagValue] = []
        for key in keys {
            let value = try lookUp(key, item: item)
            if value.isNull || value.string?.isEmpty == true { absent.append(key) }
        }
        return absent
    }

    /// Follows a path such as `device.os` or `roles.0`; null if it leads nowhere.
    private mutating func lookUp(_ key: FlagValue, item: FlagValue?) throws(Exhausted) -> FlagValue
    {
        let path = key.isNull ? "" : key.asString
        if path.isEmpty {
            if let item { return item }
            try budget.charge(context.attributes.count)
            var all = context.attributes
            for name in ["targetingKey", "$flagd"] { all[name] = attribute(name) }
            return .object(all)
        }
        var value = item
        for part in path.utf8.split(separator: 0x2e, omittingEmptySubsequences: false) {
            if part.count > FlagLimits.keyBytesMax {
                // `cat` can build a run of combining marks, which takes quadratic time to hash.
                let count = part.count(where: { $0 >= 0x80 }) / 16
                try budget.charge(count * count)
            }
            let name = String(decoding: part, as: UTF8.self)
            switch value {
            case nil: value = attribute(name)
            case .object(let fields)?: value = fields[name] ?? .null
            case .array(let items)? where name == "length": value = .integer(Int64(items.count))
            case .array(let items)?:
                guard let index = Int(name), items.indices.contains(index) else { return .null }
                value = items[index]
            case .string(let text)? where name == "length":
                try budget.charge(text.utf8.count / FlagLimits.bytesPerStep)
                value = .integer(Int64(text.unicodeScalars.count))
            default: return .null
            }
        }
        return value ?? .null
    }

    private func attribute(_ name: String) -> FlagValue {
        switch name {
        case "targetingKey": context.targetingKey.map(FlagValue.string) ?? .null
        case "$flagd": ["flagKey": .string(flagKey), "timestamp": .integer(timestamp)]
        default: context.attributes[name] ?? .null
        }
    }
}
