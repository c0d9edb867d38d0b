public import MartletModel

/// The RE2 expression by which ListTransactions filters transactional IDs (KIP-1152).
public struct TransactionalIDPattern: Sendable {
    private var pattern: TopicPattern

    /// Throws `invalidRegularExpression` if the expression is malformed or too large.
    public init(_ expression: ByteSlice) throws(CoordinatorError) {
        guard let pattern = try? TopicPattern(expression) else { throw .invalidRegularExpression }
        self.pattern = pattern
    }

    /// Whether the whole ID matches.
    ///
    /// Throws `invalidRegularExpression` once all calls together exceed `CoordinatorLimits.patternWorkMax`.
    public mutating func matches(_ id: ByteSlice) throws(CoordinatorError) -> Bool {
        // The automaton knows only ASCII. DEL stands in for any other character, so that wildcards and
        // negated classes match it.
        let ascii = id.array.filter { !UTF8.isContinuation($0) }.map { min($0, 0x7f) }
        let isMatch = pattern.matches(ByteSlice(ascii), workMax: CoordinatorLimits.patternWorkMax)
        guard pattern.work <= CoordinatorLimits.patternWorkMax else {
            throw .invalidRegularExpression
        }
        return isMatch
    }
}
