internal import MartletBytes

/// Adds `COLLATE` to the tokens that can yield a time, because only a column has a collation of its own.
///
/// SQLite passes it on to the enclosing expressions and to a subquery's columns, so this needs no parser.
struct TimeMarks {
    private static let timeTypes: Set = [
        "date", "time", "datetime", "timestamp", "timestamptz", "interval",
    ]

    /// The functions that return one of their arguments, without a column's collation.
    private static let selectors: Set = [
        "min", "max", "coalesce", "ifnull", "iif", "nullif", "lag", "lead", "first_value",
        "last_value", "nth_value", "json_extract",
    ]

    /// The words with which a statement can treat a field's values differently by their type.
    private static let branchWords: Set = [
        "case", "iif", "if", "or", "union", "filter", "typeof", "like", "glob",
    ]

    private let tokens: [ByteSlice]

    /// The tokens other than spaces and comments, in lower case.
    private let words: [(index: Int, text: String)]

    var unmarked: String { tokens.map(\.text).joined() }
    var isExplain: Bool { word(0) == "explain" }
    var hasBranches: Bool { words.contains { Self.branchWords.contains($0.text) } }

    /// Throws for a date without quotes and a cast to a time, which leave no trace in the bytecode.
    init(_ sql: String) throws(QueryError) {
        tokens = SQLTokens.split(sql).filter { $0 != ";" }
        words = tokens.map { $0.text.lowercased() }.enumerated().filter {
            $1.utf8.first ?? 0 > 0x20 && !$1.hasPrefix("--") && !$1.hasPrefix("/*")
        }.map { ($0, $1) }
        for (index, word) in words where word.utf8.count == "2026".count {
            let date = ByteSlice(tokens[index...].prefix(5).flatMap(\.array))
            guard TimeValue(date) != nil else { continue }
            throw QueryError(
                .invalidQuery,
                "the date \(date) needs single quotes",
                hint: QueryError.timeSyntaxHint
            )
        }
        for (start, end, _) in groups where word(start - 1) == "cast" && word(end - 2) == "as" {
            if Self.timeTypes.contains(word(end - 1)) { throw .timeCast(to: word(end - 1)) }
        }
    }

    /// Returns the statement with the collations, and with the literals that `convert` changes.
    ///
    /// `marksData` includes the expressions that may be anything, such as fields, and not only times.
    func sql(marksData: Bool, marksParameters: Bool, convert: (SQLValue) -> SQLValue) -> String {
        var texts = tokens.map(\.text)
        func mark(_ position: Int, _ collation: String = TimeCollation.name) {
            texts[words[position].index] += " COLLATE \(collation) "
        }
        // Their marks would take precedence over a collation that the statement names.
        let marksData = marksData && !words.contains { $0.text == "collate" }
        var subject = ""
        for (position, (index, text)) in words.enumerated() {
            let (token, next) = (tokens[index], word(position + 1))
            if token[0] == UInt8(ascii: "'"), token.count >= 2 {
                let literal = token[1..<token.count - 1]
                let isAlias = ["as", ")"].contains(word(position - 1))
                if TimeCollation.time(literal) != nil, subject != "key", !isAlias { mark(position) }
                if convert(.text(literal)) != .text(literal) { texts[index] = " \(literal) " }
            } else if "?:@$".utf8.contains(token[0]) {
                if marksParameters, subject != "key" { mark(position) }
            } else if text == ">", next == ">", word(position - 1) == "-" {
                if marksData { mark(position - 2) }
            } else if SQLTokens.isInWord(token[0]) || token.count > 1 {
                let isCaseResult =
                    marksData && text == "time" && ["when", "else", "end"].contains(next)
                if isCaseResult || text == "current_date" || text == "current_timestamp" {
                    mark(position)
                }
                if !["and", "between", "in", "not", "is"].contains(text) { subject = text }
            }
        }
        for (start, end, hasComma) in groups {
            switch (word(start - 1), word(start + 1)) {
            case ("date", _), ("datetime", _), ("strftime", _): mark(end)
            case ("time", _): mark(end, TimeCollation.clockName)
            case _ where !marksData, ("in", "("), ("in", "select"), ("in", "values"),
                ("in", "with"):
                break
            case ("in", _):
                // A list is compared in the collation of the left side only.
                let left = start - (word(start - 2) == "not" ? 3 : 2)
                if word(left) != "key" { mark(left) }
            case (let name, _) where Self.selectors.contains(name):
                mark(["over", "filter"].contains(word(end + 1)) ? end - 1 : end)
            case ("=", "select"), ("<", "select"), (">", "select"), ("between", "select"),
                ("select", "select"):
                if !hasComma, word(start + 2) != "*" { mark(end) }
            default: break
            }
        }
        return texts.joined()
    }

    private func word(_ position: Int) -> String {
        words.indices.contains(position) ? words[position].text : ""
    }

    /// The pairs of parentheses, except those of `WITH name(columns) AS (`.
    private var groups: [(start: Int, end: Int, hasComma: Bool)] {
        var open: [(start: Int, hasComma: Bool)] = []
        return words.indices.compactMap { end in
            if word(end) == "(" { open.append((end, false)) }
            if word(end) == ",", !open.isEmpty { open[open.count - 1].hasComma = true }
            guard word(end) == ")", let (start, hasComma) = open.popLast() else { return nil }
            let isTable =
                word(end + 1) == "as" && ["(", "not", "materialized"].contains(word(end + 2))
            return isTable ? nil : (start, end, hasComma)
        }
    }
}
