internal import MartletModel

/// The tokens of a statement other than spaces and comments, by their position.
struct SQLWords {
    typealias Group = (start: Int, end: Int, hasComma: Bool)

    /// Keywords that can stand where a column's name can.
    private static let keywords: Set = ["select", "distinct", "all", "not", "case", "values"]

    private let tokens: [ByteSlice]
    private let words: [(index: Int, text: String)]

    init(_ tokens: [ByteSlice]) {
        self.tokens = tokens
        words = tokens.map { $0.text.lowercased() }.enumerated().filter {
            $1.utf8.first ?? 0 > 0x20 && !$1.hasPrefix("--") && !$1.hasPrefix("/*")
        }.map { ($0, $1) }
    }

    var indices: Range<Int> { words.indices }

    /// The word in lower case; empty outside the statement.
    subscript(position: Int) -> String { indices.contains(position) ? words[position].text : "" }

    /// The word's index among all tokens.
    func token(_ position: Int) -> Int { words[position].index }

    /// The words as they are written, with what is between them.
    func text(_ positions: Range<Int>) -> String {
        guard !positions.isEmpty else { return "" }
        return tokens[token(positions.lowerBound)...token(positions.upperBound - 1)].map(\.text)
            .joined()
    }

    /// Whether the word is a text or a number.
    func isLiteral(_ position: Int) -> Bool {
        self[position].utf8.first.map { $0.isDecimalDigit || $0 == UInt8(ascii: "'") } == true
    }

    /// Whether the word can be the name of a table or column.
    func isName(_ position: Int) -> Bool {
        guard let first = self[position].utf8.first, !isLiteral(position) else { return false }
        return "\"`[".utf8.contains(first)
            || SQLTokens.isInWord(first) && first != UInt8(ascii: "$")
                && !Self.keywords.contains(self[position])
    }

    /// The word without the quotes of a name.
    func name(_ position: Int) -> String {
        let word = self[position]
        return word.first.map("\"`[".contains) == true ? String(word.dropFirst().dropLast()) : word
    }

    /// The pairs of parentheses.
    var parentheses: [Group] {
        var open: [(start: Int, hasComma: Bool)] = []
        return indices.compactMap { end in
            if self[end] == "(" { open.append((end, false)) }
            if self[end] == ",", !open.isEmpty { open[open.count - 1].hasComma = true }
            guard self[end] == ")", let (start, hasComma) = open.popLast() else { return nil }
            return (start, end, hasComma)
        }
    }

    /// The pairs of parentheses, except those that list columns.
    var groups: [Group] { parentheses.filter { !listsColumns(endingAt: $0.end) } }

    /// Whether a closing parenthesis is that of `WITH name(columns) AS (`.
    func listsColumns(endingAt end: Int) -> Bool {
        self[end + 1] == "as" && ["(", "not", "materialized"].contains(self[end + 2])
    }
}
