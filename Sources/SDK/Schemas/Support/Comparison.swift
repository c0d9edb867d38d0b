/// The compatibility rules of one schema language, applied to two schemas.
protocol CompatibilityRules {
    var root: Comparison.Pair { get }

    /// The path of the root in messages.
    var rootPath: String { get }

    /// Compares one pair of types, and refers to nested pairs only through `comparison`.
    ///
    /// The rules must be monotonic: an incompatible nested pair never makes this pair compatible.
    func compare(_ pair: Comparison.Pair, in comparison: inout Comparison)
}

/// Decides whether two possibly recursive schemas are compatible, and explains why not.
///
/// It computes a greatest fixed point with a worklist: every pair of types is assumed to be compatible
/// until its rules fail, and then the pairs that relied on it are compared again. Nothing recurses, so
/// the stack stays flat however long a chain of named types is.
struct Comparison {
    /// A type of the reader's schema and one of the writer's, as indexes that the rules define.
    struct Pair: Hashable {
        var reader: Int
        var writer: Int

        /// Whether the two schemas have swapped roles, as they do inside JSON Schema's `not`.
        var isReversed = false
    }

    private struct State {
        let pair: Pair
        var isCompatible = true
        var isQueued = true
        var dependents: [Int] = []
    }

    /// A cause of a pair's incompatibility, with a path relative to that pair.
    private enum Cause {
        case violation(type: String, message: String, path: String)
        case nested(Int, path: String)
    }

    /// "the new schema" or "the old schema", for messages.
    let reader: String
    let writer: String

    private var states: [State] = []
    private var indexes: [Pair: Int] = [:]
    private var unvisited: [Int] = []
    private var stale: [Int] = []
    private var current = 0
    private var hasFailed = false
    private var steps = 0

    /// The causes found for the current pair; nil while only verdicts are computed.
    private var causes: [Cause]?

    static func run(_ rules: some CompatibilityRules, readerIsNew: Bool) -> [Incompatibility] {
        var comparison = Comparison(readerIsNew: readerIsNew)
        comparison.solve(rules)
        guard comparison.states[0].isCompatible || comparison.isExhausted else {
            return comparison.explain(rules)
        }
        return comparison.isExhausted ? [limitExceeded] : []
    }

    private static let limitExceeded = Incompatibility(
        type: "COMPARISON_LIMIT_EXCEEDED",
        message: "The schemas are too complex to compare: simplify them, or set the level to NONE"
    )

    private init(readerIsNew: Bool) {
        reader = readerIsNew ? "the new schema" : "the old schema"
        writer = readerIsNew ? "the old schema" : "the new schema"
    }

    private var isExhausted: Bool { steps > SchemaLimits.comparisonSteps }

    /// Accounts for work, and returns false if the rules should stop because the limit is exceeded.
    mutating func charge(_ count: Int) -> Bool {
        steps += count
        return !isExhausted
    }

    /// Returns the current verdict on a nested pair.
    mutating func isCompatible(_ pair: Pair) -> Bool {
        guard charge(1) else { return false }
        let index = index(of: pair)
        if states[index].isCompatible, states[index].dependents.last != current {
            states[index].dependents.append(current)
        }
        return states[index].isCompatible
    }

    /// Makes the current pair incompatible if a nested pair is, for the same reasons.
    @discardableResult
    mutating func require(_ pair: Pair, at path: @autoclosure () -> String) -> Bool {
        if isCompatible(pair) { return true }
        hasFailed = true
        if causes != nil, let index = indexes[pair] { causes?.append(.nested(index, path: path())) }
        return false
    }

    /// Makes the current pair incompatible.
    mutating func fail(
        _ type: String,
        at path: @autoclosure () -> String = "",
        _ message: @autoclosure () -> String
    ) {
        hasFailed = true
        guard let count = causes?.count, count < SchemaLimits.reasons else { return }
        causes?.append(.violation(type: type, message: message(), path: path()))
    }

    private mutating func index(of pair: Pair) -> Int {
        if let index = indexes[pair] { return index }
        indexes[pair] = states.count
        unvisited.append(states.count)
        states.append(State(pair: pair))
        return states.count - 1
    }

    private mutating func solve(_ rules: some CompatibilityRules) {
        _ = index(of: rules.root)
        // Visiting new pairs first, and stale ones in rounds, lets a pair see many failures at once.
        var round: [Int] = []
        while charge(1) {
            if round.isEmpty { swap(&round, &stale) }
            guard let next = unvisited.popLast() ?? round.popLast() else { return }
            (current, hasFailed) = (next, false)
            states[next].isQueued = false
            rules.compare(states[next].pair, in: &self)
            guard hasFailed else { continue }
            states[next].isCompatible = false
            for dependent in states[next].dependents
            where states[dependent].isCompatible && !states[dependent].isQueued {
                states[dependent].isQueued = true
                stale.append(dependent)
            }
        }
    }

    private mutating func explain(_ rules: some CompatibilityRules) -> [Incompatibility] {
        steps = 0
        var reasons: [Incompatibility] = []
        var visited: Set<Int> = []
        var stack = [(cause: Cause.nested(0, path: ""), parentPath: rules.rootPath)]
        while reasons.count < SchemaLimits.reasons, let (cause, parentPath) = stack.popLast() {
            switch cause {
            case .violation(let type, let message, let path):
                let path = parentPath + path
                let shown = path == rules.rootPath ? path + "/" : path
                reasons.append(.init(type: type, message: "At path \(shown.quoted), \(message)"))
            case .nested(let index, let path):
                guard visited.insert(index).inserted else { continue }
                (current, causes) = (index, [])
                rules.compare(states[index].pair, in: &self)
                if isExhausted { return reasons + [Self.limitExceeded] }
                let path = (parentPath + path).abbreviated
                stack += (causes ?? []).reversed().map { ($0, path) }
            }
        }
        return reasons
    }
}
