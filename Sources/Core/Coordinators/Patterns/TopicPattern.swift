internal import MartletBytes

/// A regular expression for whole names of topics, as members of the consumer protocol subscribe to
/// them (KIP-848).
///
/// An automaton that is made as far as names need it: to match one takes a step a character, whatever
/// the expression, as anybody may send one. What the making takes is counted, for whoever sets a limit.
///
/// Source: Russ Cox, "Regular Expression Matching: the Virtual Machine Approach" (2009).
struct TopicPattern: Sendable {
    private enum Step: Sendable {
        case one(CharacterSet)
        case claim(PatternClaim)
        case fork(Int, Int)
        case accept
    }

    /// Where the expression may be, behind some character.
    private struct State: Sendable, Hashable {
        /// Steps that are next; sorted.
        var steps: [Int]
        var former: PatternNeighbour
    }

    private var steps: [Step] = []
    private var emitted = 0
    private var states: [State] = []
    private var numbers: [State: Int] = [:]

    /// Whether a name may end in a state.
    private var endings: [Bool] = []

    /// For each state and character the next state; −1 where nobody has asked.
    private var successors: [Int16] = []

    /// How many steps were looked at to make states.
    private(set) var work = 0

    /// Of each step the last search that met it: cheaper than to begin with none each time.
    private var searches: [Int] = []
    private var search = 0

    init(_ pattern: ByteSlice) throws(PatternFault) {
        guard pattern.count <= Limits.patternBytesMax else {
            throw PatternFault("pattern too long")
        }
        try emit(try PatternParser.parse(pattern))
        steps.append(.accept)
        searches = [Int](repeating: 0, count: steps.count)
        begin()
    }

    /// Whether the whole name is as the expression says; false once `work` exceeds `workMax`.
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
        // What an expression like (a|b)*a(a|b){9} would fill the memory with is made anew.
        if states.count > Limits.patternStatesMax { begin() }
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
        // Unless the states were begun anew, and this one has gone.
        if states.count >= count { successors[state * 128 + Int(byte)] = Int16(successor) }
        return successor
    }

    /// The steps that take a character and can be reached without one, sorted, and whether the end can.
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

// From an expression to steps.
extension TopicPattern {
    private mutating func emit(_ node: PatternNode) throws(PatternFault) {
        // Counted apart from the steps: nothing, repeated, makes none.
        emitted += 1
        guard emitted < Limits.patternStepsMax else { throw PatternFault("pattern too complex") }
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

    /// Before each choice but the last a fork to it or to the next, behind it a way over the rest.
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
