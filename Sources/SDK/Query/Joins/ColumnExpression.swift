/// An expression of literals and one column, whose result depends on nothing but that column's value.
struct ColumnExpression {
    /// Those that ignore their arguments' affinity and collation.
    private static let functions: Set = [
        "abs", "cast", "coalesce", "date", "datetime", "format", "hex", "ifnull", "instr",
        "json_extract", "length", "lower", "ltrim", "printf", "replace", "round", "rtrim",
        "strftime", "substr", "substring", "time", "trim", "unixepoch", "upper",
    ]

    /// Each character of an operator is a word.
    private static let operators = ["->>", "->", "||", "+", "-", "*", "/", "%"].map {
        $0.map(String.init)
    }

    /// What stands for the column in `sql`.
    static let column = " ?1 "

    /// The position of the word after it.
    let end: Int

    /// The column as it is written, and its parts without quotes; `table` is empty if it is not named.
    let column: String
    let table: String
    let name: String

    /// The expression, with `?1` for the column.
    let sql: String

    var isColumn: Bool { sql == Self.column }

    /// Reads the longest expression from a word on; nil if it has anything else, or not exactly one column.
    init?(_ words: SQLWords, at start: Int) {
        var position = start
        // For each open parenthesis, whether it has a function's arguments.
        var areCalls: [Bool] = []
        var references: [Range<Int>] = []
        while true {
            while ["(", "-"].contains(words[position])
                || Self.functions.contains(words[position]) && words[position + 1] == "("
            {
                if words[position] == "(" {
                    areCalls.append(
                        position > start && Self.functions.contains(words[position - 1])
                    )
                }
                position += 1
            }
            let first = position
            guard words.isName(first) || words.isLiteral(first) else { return nil }
            let hasSecondPart = words.isName(first + 2) || words.isLiteral(first + 2)
            position += words[first + 1] == "." && hasSecondPart ? 3 : 1
            if words.isName(first) { references.append(first..<position) }
            while let length = Self.suffixLength(words, at: position, isNested: !areCalls.isEmpty) {
                if words[position] == ")" { areCalls.removeLast() }
                position += length
            }
            let next = (position..<position + 3).map { words[$0] }
            let separators = Self.operators + (areCalls.last == true ? [[","]] : [])
            guard let separator = separators.first(where: { next.starts(with: $0) }) else { break }
            position += separator.count
        }
        guard areCalls.isEmpty, let reference = references.first,
            references.allSatisfy({ words.text($0) == words.text(reference) })
        else { return nil }
        (end, column) = (position, words.text(reference))
        table = reference.count > 1 ? words.name(reference.lowerBound) : ""
        name = words.name(reference.upperBound - 1)
        let starts = [start] + references.map(\.upperBound)
        let ends = references.map(\.lowerBound) + [position]
        sql = zip(starts, ends).map { words.text($0..<$1) }.joined(separator: Self.column)
    }

    /// The words of a closing parenthesis, a cast's type or a collation.
    private static func suffixLength(_ words: SQLWords, at position: Int, isNested: Bool) -> Int? {
        switch words[position] {
        case ")" where isNested: 1
        case "as" where isNested, "collate": 2
        default: nil
        }
    }
}
