internal import MartletBytes

/// Finds the comparisons of times in a statement that the `time` column's collation does not reach.
struct TimeComparisons {
    private enum Term: Equatable {
        /// The column `time`, or a call that keeps its format, with the index of the column's token.
        case time(Int), callOfTime(Int)

        /// `date(time)`.
        case day(Int)
        case timestamp

        /// A literal or a call whose value is a date or a time.
        case text(isOtherFormat: Bool)

        /// Any other operand, or `AS`; the word can be the name of a function.
        case name(String)
        case comparison, open, other
    }

    private static let keywords: Set = [
        "select", "distinct", "where", "having", "on", "by", "and", "or", "case", "when", "then",
        "else",
    ]

    /// The tokens that need an explicit collation, which SQLite passes on to the enclosing call.
    private(set) var collated: Set<Int> = []
    private var comparesTimestampWithText = false
    private var hasTimestampAlias = false

    /// Throws for a comparison that no collation can correct.
    init(_ tokens: [ByteSlice], readsTimestamp: Bool) throws(QueryError) {
        try Self.rejectUnquotedDates(in: tokens)
        var terms: [Term] = []
        for (index, token) in tokens.enumerated() {
            if token == ")", let open = terms.lastIndex(of: .open) {
                let inner = Array(terms[(open + 1)...])
                try inspect(inner)
                terms.removeSubrange(open...)
                var function: String?
                if case .name(let name) = terms.last {
                    function = name
                    terms.removeLast()
                } else if case .time = terms.last {
                    function = "time"
                    terms.removeLast()
                }
                terms.append(Self.result(of: function, inner))
            } else if token == "." {
                if case .name = terms.last { terms.removeLast() }
            } else if let term = Self.term(token, at: index),
                term != .comparison || terms.last != term
            {
                terms.append(term)
            }
        }
        try inspect(terms)
        // SQLite orders every number before any text.
        if readsTimestamp, comparesTimestampWithText, !hasTimestampAlias {
            throw TimeCollation.textForNumber
        }
    }

    /// SQL reads `2026-01-05` as a subtraction, whose result looks like a year.
    private static func rejectUnquotedDates(in tokens: [ByteSlice]) throws(QueryError) {
        for start in tokens.indices where tokens[start].count == "2026".count {
            let date = ByteSlice(tokens[start...].prefix(5).flatMap(\.array))
            guard TimeCollation.matchingLength(date) == TimeCollation.dateLength else { continue }
            throw QueryError(
                .invalidQuery,
                "the date \(date[0..<TimeCollation.dateLength]) needs single quotes"
            )
        }
    }

    private static func term(_ token: ByteSlice, at index: Int) -> Term? {
        if let text = token.literal {
            return TimeCollation.matchingLength(text) > "2026".count
                ? .text(isOtherFormat: TimeCollation.isOtherFormat(text)) : .name("")
        }
        let word = token.text.lowercased()
        if token[0] <= 0x20 || word.hasPrefix("--") || word.hasPrefix("/*") { return nil }
        switch word {
        case "not": return nil
        case "(": return .open
        case "time", "\"time\"": return .time(index)
        case "timestamp", "\"timestamp\"": return .timestamp
        case "current_date", "current_timestamp": return .text(isOtherFormat: false)
        case "<", ">", "=", "!", "between", "in", "is": return .comparison
        default:
            return keywords.contains(word) || ",+-*/%|&~".utf8.contains(token[0])
                ? .other : .name(word)
        }
    }

    /// The term for a call, or for parentheses without a function.
    private static func result(of function: String?, _ inner: [Term]) -> Term {
        let isSingle = inner.count == 1
        switch (function, inner.first) {
        case (nil, let first?) where isSingle: return first
        case (nil, .text(let isOther)) where !inner.contains(.comparison):
            return .text(isOtherFormat: isOther)
        case ("min", .timestamp), ("max", .timestamp): return .timestamp
        case ("date", .time(let index)), ("date", .callOfTime(let index)): return .day(index)
        case (let name?, .time(let index)), (let name?, .callOfTime(let index)):
            return ["min", "max", "datetime", "coalesce", "ifnull"].contains(name)
                ? .callOfTime(index) : .name("")
        case ("date", _), ("datetime", _): return .text(isOtherFormat: false)
        default: return .name("")
        }
    }

    private mutating func inspect(_ terms: [Term]) throws(QueryError) {
        for index in terms.indices.dropFirst() {
            let before = terms[index - 1]
            if terms[index] == .timestamp, before != .other, before != .comparison {
                hasTimestampAlias = true
            }
            guard terms[index] == .comparison, index + 1 < terms.count else { continue }
            for pair in [(before, terms[index + 1]), (terms[index + 1], before)] {
                switch pair {
                case (.timestamp, .text): comparesTimestampWithText = true
                case (.day, .text(isOtherFormat: true)): throw TimeCollation.otherFormat
                case (.day(let token), _), (.callOfTime(let token), _): collated.insert(token)
                default: break
                }
            }
        }
    }
}
