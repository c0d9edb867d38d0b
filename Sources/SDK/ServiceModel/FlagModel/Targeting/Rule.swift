/// A compiled JsonLogic rule, which may share the rules of `$evaluators` with others.
indirect enum Rule: Sendable {
    case literal(FlagValue)
    case list([Rule])

    /// `in` with a literal list of strings, which is how segments of users are written.
    case member(Rule, Set<[UInt8]>)
    case operation(Operator, [Rule])

    var literal: FlagValue? { if case .literal(let value) = self { value } else { nil } }
}

/// The operators of JsonLogic, and the four that flagd adds.
enum Operator: String, Sendable {
    case variable = "var"
    case missing
    case missingSome = "missing_some"
    case conditional = "if"
    case ternary = "?:"
    case and, or
    case not = "!"
    case truthy = "!!"
    case equal = "=="
    case notEqual = "!="
    case identical = "==="
    case notIdentical = "!=="
    case less = "<"
    case lessOrEqual = "<="
    case greater = ">"
    case greaterOrEqual = ">="
    case add = "+"
    case subtract = "-"
    case multiply = "*"
    case divide = "/"
    case remainder = "%"
    case min, max, map, filter, reduce, all, merge, cat, substr, log
    case anyMatch = "some"
    case noMatch = "none"
    case contained = "in"
    case fractional
    case semanticVersion = "sem_ver"
    case startsWith = "starts_with"
    case endsWith = "ends_with"

    /// How many arguments the operator takes.
    var arity: ClosedRange<Int> {
        switch self {
        case .variable: 0...2
        case .missing, .merge, .cat: 0...Int.max
        case .conditional, .and, .or, .add, .multiply, .min, .max, .fractional: 1...Int.max
        case .not, .truthy, .log: 1...1
        case .subtract: 1...2
        case .missingSome, .equal, .notEqual, .identical, .notIdentical, .greater, .greaterOrEqual,
            .divide, .remainder, .map, .filter, .all, .anyMatch, .noMatch, .contained, .startsWith,
            .endsWith:
            2...2
        case .less, .lessOrEqual, .reduce, .substr: 2...3
        case .ternary, .semanticVersion: 3...3
        }
    }
}
