extension Operator {
    /// Applies an operator that needs only its arguments, whose number the compiler has checked.
    func compute(_ values: [FlagValue]) -> FlagValue {
        switch self {
        case .not: return .bool(!values[0].isTruthy)
        case .truthy: return .bool(values[0].isTruthy)
        case .equal: return .bool(values[0].isLooselyEqual(to: values[1]))
        case .notEqual: return .bool(!values[0].isLooselyEqual(to: values[1]))
        case .identical: return .bool(values[0].isIdentical(to: values[1]))
        case .notIdentical: return .bool(!values[0].isIdentical(to: values[1]))
        case .less: return Self.chain(values) { $0 < 0 }
        case .lessOrEqual: return Self.chain(values) { $0 <= 0 }
        case .greater: return Self.chain(values) { $0 > 0 }
        case .greaterOrEqual: return Self.chain(values) { $0 >= 0 }
        case .add: return Self.fold(values, +)
        case .multiply: return Self.fold(values, *)
        case .subtract: return Self.fold(values.count == 1 ? [0, values[0]] : values, -)
        case .divide: return Self.fold(values, /)
        case .min: return Self.fold(values) { $1.isNaN || $1 < $0 ? $1 : $0 }
        case .max: return Self.fold(values) { $1.isNaN || $1 > $0 ? $1 : $0 }
        case .remainder:
            // A 64-bit ID would lose its last digits as a `Double`.
            if let left = values[0].integer, let right = values[1].integer, right > 0 {
                return .integer(left % right)
            }
            return Self.fold(values) { $0.truncatingRemainder(dividingBy: $1) }
        case .merge: return .array(values.flatMap { $0.array ?? [$0] })
        case .cat: return .string(values.map(\.asString).joined())
        case .substr: return Self.substring(values)
        case .log: return values[0]
        case .startsWith, .endsWith:
            guard let text = values[0].string?.utf8, let part = values[1].string?.utf8 else {
                return .null
            }
            return .bool(
                self == .startsWith
                    ? text.starts(with: part) : text.reversed().starts(with: part.reversed())
            )
        case .semanticVersion:
            guard let left = SemanticVersion(values[0]), let right = SemanticVersion(values[2]),
                let comparison = SemanticVersion.Comparison(values[1])
            else { return .null }
            return .bool(comparison.holds(left, right))
        case .variable, .missing, .missingSome, .conditional, .ternary, .and, .or, .map, .filter,
            .reduce,
            .all, .anyMatch, .noMatch, .contained, .fractional:
            preconditionFailure("the interpreter evaluates '\(rawValue)' itself")
        }
    }

    private static func chain(_ values: [FlagValue], _ holds: (Int) -> Bool) -> FlagValue {
        .bool(zip(values, values.dropFirst()).allSatisfy { $0.order(to: $1).map(holds) ?? false })
    }

    private static func fold(
        _ values: [FlagValue],
        _ combine: (Double, Double) -> Double
    ) -> FlagValue {
        FlagValue(
            number: values.dropFirst().reduce(values[0].asNumber) { combine($0, $1.asNumber) }
        )
    }

    /// A negative start counts from the end, and a negative length leaves out that many at the end.
    private static func substring(_ values: [FlagValue]) -> FlagValue {
        let scalars = Array(values[0].asString.unicodeScalars)
        func clamped(_ value: FlagValue) -> Int {
            let (number, limit) = (value.asNumber, Double(scalars.count))
            return number.isNaN ? 0 : Int(Swift.max(-limit, Swift.min(limit, number)))
        }
        let start = clamped(values[1])
        var rest = start < 0 ? scalars.suffix(-start) : scalars.dropFirst(start)
        if values.count == 3, !values[2].isNull {
            let length = clamped(values[2])
            rest = length < 0 ? rest.dropLast(-length) : rest.prefix(length)
        }
        return .string(String(String.UnicodeScalarView(rest)))
    }
}
