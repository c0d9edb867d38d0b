/// Checks JsonLogic and compiles it, resolving each `$ref` to one shared copy of its evaluator.
struct RuleCompiler {
    struct Compiled {
        var rule: Rule

        /// The levels of the rule, with its references expanded.
        var height = 1

        /// The variant names that the rule can return literally, each with a path where it does.
        var outcomes: [String: Path] = [:]

        /// One more name than a flag can have variants is enough to show that one is wrong.
        mutating func addOutcomes(of other: Compiled) {
            for (name, path) in other.outcomes
            where outcomes[name] == nil && outcomes.count <= FlagLimits.variantsMax {
                outcomes[name] = path
            }
        }
    }

    private let sources: [String: FlagValue]
    private var evaluators: [String: Compiled] = [:]
    private var inProgress: Set<String> = []

    /// Compiles all evaluators, so that unused ones are checked too.
    init(evaluators: [String: FlagValue]) throws(FlagFormatError) {
        sources = evaluators
        for (name, _) in evaluators.sortedByName {
            _ = try reference(.string(name), at: Path.root["$evaluators"], depth: 0)
        }
    }

    mutating func compile(
        _ source: FlagValue,
        at path: Path,
        depth: Int = 0
    ) throws(FlagFormatError) -> Compiled {
        guard depth < FlagLimits.depthMax else { throw Self.tooDeep(at: path) }
        if let items = source.array {
            let parts = try compile(each: items, at: path, depth: depth)
            let values = parts.compactMap(\.rule.literal)
            return Compiled(
                rule: values.count == parts.count
                    ? .literal(.array(values)) : .list(parts.map(\.rule)),
                height: Self.height(above: parts)
            )
        }
        guard let fields = source.object, let (name, operand) = fields.first else {
            return Compiled(
                rule: .literal(source),
                outcomes: Self.outcome(source, at: path)
            )
        }
        guard fields.count == 1 else {
            throw path.fault(
                "a rule has one operator, not \(fields.count): combine them with 'and' or 'or'"
            )
        }
        if name == "$ref" { return try reference(operand, at: path[name], depth: depth) }
        guard let operation = Operator(rawValue: name) else {
            throw path.fault("unknown operator \(name.quoted)")
        }
        return try compile(operation, operand, at: path[name], depth: depth)
    }

    private mutating func compile(
        each items: [FlagValue],
        at path: Path,
        depth: Int
    ) throws(FlagFormatError) -> [Compiled] {
        var parts: [Compiled] = []
        for (index, item) in items.enumerated() {
            parts.append(try compile(item, at: path[index], depth: depth + 1))
        }
        return parts
    }

    private mutating func compile(
        _ operation: Operator,
        _ operand: FlagValue,
        at path: Path,
        depth: Int
    ) throws(FlagFormatError) -> Compiled {
        let parts: [Compiled]
        if let items = operand.array {
            parts = try compile(each: items, at: path, depth: depth)
        } else {
            parts = [try compile(operand, at: path, depth: depth + 1)]
        }
        try Self.checkArity(of: operation, parts.count, at: path)
        let arguments = parts.map(\.rule)
        var compiled = Compiled(
            rule: .operation(operation, arguments),
            height: Self.height(above: parts)
        )
        switch operation {
        case .conditional, .ternary:
            for (index, part) in parts.enumerated() where index % 2 == 1 || index == parts.count - 1
            {
                compiled.addOutcomes(of: part)
            }
        case .fractional:
            for outcomes in try Self.checkBuckets(arguments, at: path) {
                compiled.addOutcomes(of: outcomes)
            }
        case .semanticVersion: try Self.checkVersions(arguments, at: path)
        case .startsWith, .endsWith:
            for (index, argument) in arguments.enumerated() {
                guard let value = argument.literal, value.string == nil else { continue }
                throw path[index].fault("expected a string, not \(value.typeName)")
            }
        case .contained:
            // Only a list that is written here, so that many references to one do not each get a copy.
            guard let items = operand.array?[1].array else { break }
            let texts = items.compactMap(\.string)
            guard texts.count == items.count else { break }
            compiled.rule = .member(arguments[0], Set(texts.map { Array($0.utf8) }))
        default: break
        }
        return compiled
    }

    private mutating func reference(
        _ operand: FlagValue,
        at path: Path,
        depth: Int
    ) throws(FlagFormatError) -> Compiled {
        guard let name = operand.string else { throw path.fault("expected an evaluator's name") }
        if let known = evaluators[name] {
            guard depth + known.height <= FlagLimits.depthMax else { throw Self.tooDeep(at: path) }
            return known
        }
        guard let source = sources[name] else {
            throw path.fault("$evaluators has no \(name.quoted)")
        }
        guard inProgress.insert(name).inserted else {
            throw path.fault("the evaluator \(name.quoted) refers to itself")
        }
        var compiled = try compile(source, at: Path.root["$evaluators"][name], depth: depth + 1)
        compiled.height += 1
        inProgress.remove(name)
        evaluators[name] = compiled
        return compiled
    }

    /// A name that is too long for a variant is cut, so that each reference to it stays cheap.
    private static func outcome(_ value: FlagValue, at path: Path) -> [String: Path] {
        guard let name = value.variantName else { return [:] }
        return [String(decoding: name.utf8.prefix(FlagLimits.keyBytesMax + 1), as: UTF8.self): path]
    }

    private static func height(above parts: [Compiled]) -> Int {
        1 + (parts.map(\.height).max() ?? 0)
    }

    private static func tooDeep(at path: Path) -> FlagFormatError {
        path.fault("rules are nested more than \(FlagLimits.depthMax) deep")
    }

    private static func checkArity(
        of operation: Operator,
        _ count: Int,
        at path: Path
    ) throws(FlagFormatError) {
        let (least, most) = (operation.arity.lowerBound, operation.arity.upperBound)
        guard count < least || count > most else { return }
        let expected =
            most == .max ? "\(least) or more" : least == most ? "\(least)" : "\(least) to \(most)"
        throw path.fault("expected \(expected) argument\(most == 1 ? "" : "s"), not \(count)")
    }

    private static func checkVersions(_ arguments: [Rule], at path: Path) throws(FlagFormatError) {
        if let value = arguments[1].literal, SemanticVersion.Comparison(value) == nil {
            throw path[1].fault("expected one of =, !=, <, <=, >, >=, ^ and ~")
        }
        for index in [0, 2] {
            guard let value = arguments[index].literal else { continue }
            if case .double = value {
                throw path[index].fault("put the version in quotes: as a number, 1.10 would be 1.1")
            }
            guard SemanticVersion(value) == nil else { continue }
            throw path[index].fault("expected a semantic version such as 1.4.0")
        }
    }

    /// Checks what is literal in the buckets of `fractional`, and returns their variants.
    private static func checkBuckets(
        _ arguments: [Rule],
        at path: Path
    ) throws(FlagFormatError) -> [Compiled] {
        let shape = "expected a bucket such as [\"on\", 25]"
        var variants: [Compiled] = []
        var total: Int64 = 0
        for (index, argument) in arguments.enumerated() {
            let parts: [Rule]
            switch argument {
            case .list(let rules): parts = rules
            case .literal(.array(let values)): parts = values.prefix(3).map(Rule.literal)
            case .literal where index > 0 || arguments.count == 1: throw path[index].fault(shape)
            case .literal, .member, .operation: continue
            }
            guard (1...2).contains(parts.count) else { throw path[index].fault(shape) }
            if let value = parts[0].literal {
                variants.append(
                    Compiled(rule: parts[0], outcomes: outcome(value, at: path[index][0]))
                )
            }
            guard let weight = parts.count == 2 ? parts[1].literal : .integer(1) else { continue }
            guard let number = weight.wholeNumber, number >= 0 else {
                throw path[index][1].fault("a weight is a whole number that is not negative")
            }
            guard number <= Fractional.totalWeightMax - total else {
                throw path.fault("the weights add up to more than \(Fractional.totalWeightMax)")
            }
            total += number
        }
        return variants
    }
}
