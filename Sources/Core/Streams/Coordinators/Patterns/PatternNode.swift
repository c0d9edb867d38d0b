/// A regular expression's syntax tree.
indirect enum PatternNode: Equatable {
    case one(CharacterSet)
    case claim(PatternClaim)
    case sequence([PatternNode])
    case choice([PatternNode])

    /// A repetition, unbounded if `atMost` is nil.
    case repetition(PatternNode, atLeast: Int, atMost: Int?)
}

/// A zero-width assertion.
enum PatternClaim: Sendable {
    case start
    case end
    case wordBoundary
    case noWordBoundary

    func holds(between former: PatternNeighbour, and next: PatternNeighbour) -> Bool {
        switch self {
        case .start: former == .edge
        case .end: next == .edge
        case .wordBoundary: (former == .ofWord) != (next == .ofWord)
        case .noWordBoundary: (former == .ofWord) == (next == .ofWord)
        }
    }
}

/// The class of the character next to a position, used to evaluate assertions.
enum PatternNeighbour: UInt8, Sendable {
    case edge
    case ofWord
    case other

    init(_ byte: UInt8) { self = CharacterSet.ofWords.contains(byte) ? .ofWord : .other }
}

/// The reason why a pattern is invalid.
struct PatternFault: Error, Equatable {
    let reason: String

    init(_ reason: String) { self.reason = reason }
}
