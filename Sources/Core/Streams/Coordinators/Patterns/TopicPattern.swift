internal import MartletModel

/// A regular expression that matches whole topic names (KIP-848).
///
/// Patterns are untrusted, so matching uses a lazily built DFA and takes linear time. Callers limit
/// the construction cost through `work`.
///
/// Source: Russ Cox, "Regular Expression Matching: the Virtual Machine Approach" (2009).
struct TopicPattern: Sendable {
    private enum Step: Sendable {
        case one(CharacterSet)
        case claim(PatternClaim)
        case fork(Int, Int)
        case accept
    }

    /// A DFA state: the active NFA steps and the class of the previous character.
    private struct State: Sendable, Hashable {
        /// The sorted indexes of the active steps.
        var steps: [Int]
        var former: PatternNeighbour
    }

    private var steps: [Step] = []
    private var emitted = 0
    private var states: [State] = []
    private var numbers: [State: Int] = [:]

    /// Whether each state is accepting.
    private var endings: [Bool] = []

    /// The transition table, with 128 entries per state; −1 means not yet computed.
    private var successors: [Int16] = []

    /// The number of NFA steps visited so far.
    private(set) var work = 0

    /// The last search that visited each step, which avoids clearing a visited set.
    private var searches: [Int] = []
    private var search = 0

    init(_ pattern: ByteSlice) throws(PatternFault) {
        guard pattern.count <= CoordinatorLimits.patternBytesMax else {
            throw PatternFault("pattern too long")
        }
        try emit(try PatternParser.parse(pattern))
        steps.append(.accept)
        searches = [Int](repeating: 0, count: steps.count)
        begin()
    }

    /// Whether the whole name matches; false once `work` exceeds `workMax`.
    mutating func matches(_ name: ByteSlice, workMax: Int = .max) -> Bool {
        var state = 0
        for place in 0..<name.count {
            guard name[place] < 128, work <= workMax else { return false }
            state = successor(of: state, name[place])
            guard !states[state].steps.isEmpty else { return false }
        }
        return endings[state]
    }

    private mutating func begin() {
        states = []
        numbers = [:]
        endings = []
        successors = []
        _ = number(of: State(steps: [0], former: .edge))
    }

    private mutating func number(of state: State) -> Int {
        if let number = numbers[state] { return number }
        // Reset the cache: patterns such as (a|b)*a(a|b){9} have exponentially many states.
        if states.count > CoordinatorLimits.patternStatesMax { begin() }
        if let number = numbers[state] { return number }
        numbers[state] = states.count
        states.append(state)
        endings.append(reach(from: state, before: .edge).accepts)
        successors += repeatElement(-1, count: 128)
        return states.count - 1
    }

    private mutating func successor(of state: Int, _ byte: UInt8) -> Int {
        let known = Int(successors[state * 128 + Int(byte)])
        guard known < 0 else { return known }
        let next = PatternNeighbour(byte)
        let ones = reach(from: states[state], before: next).ones
        let steps = ones.filter { place in
            if case .one(let set) = self.steps[place] { set.contains(byte) } else { false }
        }
        let count = states.count
        let successor = number(of: State(steps: steps.map { $0 + 1 }, former: next))
        // A cache reset invalidates `state`.
        if states.count >= count { successors[state * 128 + Int(byte)] = Int16(successor) }
        return successor
    }

    /// Returns the epsilon closure's character steps, sorted, and whether it accepts.
    private mutating func reach(
        from state: State,
        before next: PatternNeighbour
    ) -> (ones: [Int], accepts: Bool) {
        search += 1
        var open = state.steps
        var ones: [Int] = []
        var accepts = false
        while let place = open.popLast() {
            work += 1
            guard searches[place] != search else { continue }
            searches[place] = search
            switch steps[place] {
            case .one: ones.append(place)
            case .accept: accepts = true
            case .fork(let one, let other): open += [one, other]
            case .claim(let claim):
                if claim.holds(between: state.former, and: next) { open.append(place + 1) }
            }
        }
        return (ones.sorted(), accepts)
    }
}

// Compiles a syntax tree into NFA steps.
extension TopicPattern {
    private mutating func emit(_ node: PatternNode) throws(PatternFault) {
        // Count nodes, because repeating an empty node emits no steps.
        emitted += 1
        guard emitted < CoordinatorLimits.patternStepsMax else {
            throw PatternFault("pattern too complex")
        }
        switch node {
        case .one(let set): steps.append(.one(set))
        case .claim(let claim): steps.append(.claim(claim))
        case .sequence(let nodes): for node in nodes { try emit(node) }
        case .choice(let nodes): try emit(choice: nodes)
        case .repetition(let node, let atLeast, let atMost):
            for _ in 0..<atLeast { try emit(node) }
            guard let atMost else { return try emitLoop(node) }
            try emit(node, upTo: atMost - atLeast)
        }
    }

    /// Emits a fork before, and a jump to the end after, every alternative but the last.
    private mutating func emit(choice nodes: [PatternNode]) throws(PatternFault) {
        var ends: [Int] = []
        for node in nodes.dropLast() {
            let fork = steps.count
            steps.append(.accept)
            try emit(node)
            ends.append(steps.count)
            steps.append(.accept)
            steps[fork] = .fork(fork + 1, steps.count)
        }
        if let last = nodes.last { try emit(last) }
        for end in ends { steps[end] = .fork(steps.count, steps.count) }
    }

    private mutating func emitLoop(_ node: PatternNode) throws(PatternFault) {
        let fork = steps.count
        steps.append(.accept)
        try emit(node)
        steps.append(.fork(fork, fork))
        steps[fork] = .fork(fork + 1, steps.count)
    }

    private mutating func emit(_ node: PatternNode, upTo count: Int) throws(PatternFault) {
        var forks: [Int] = []
        for _ in 0..<count {
            forks.append(steps.count)
            steps.append(.accept)
            try emit(node)
        }
        for fork in forks { steps[fork] = .fork(fork + 1, steps.count) }
    }
}
