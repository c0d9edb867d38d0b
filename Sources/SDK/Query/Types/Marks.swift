internal import MartletModel

/// Rewrites a statement's tokens for the type checks and for the order of times, which needs no parser.
struct Marks {
    /// The functions that fail on text that is not a number, with which sums and casts get their operands.
    static let numberFunction = "martlet_number"
    static let integerFunction = "martlet_integer"

    /// Returns the result of one of `textCalls`, and notes its kind under the call's number.
    static let textFunction = "martlet_text"
    private static let textCalls: Set = [
        "trim", "ltrim", "rtrim", "replace", "lower", "upper", "substr", "substring", "printf",
        "format", "concat", "concat_ws",
    ]

    static let sums: Set = ["sum", "avg", "total"]

    /// Precedes the number of a path, and is the last argument of `min` and `max` in `analyzed`.
    static let separator = "\u{1}"

    private static let timeTypes: Set = [
        "date", "time", "datetime", "timestamp", "timestamptz", "interval",
    ]

    /// The functions that return one of their arguments, without a column's collation.
    private static let selectors: Set = [
        "min", "max", "coalesce", "ifnull", "iif", "nullif", "lag", "lead", "first_value",
        "last_value", "nth_value", "json_extract",
    ]

    private var tokens: [ByteSlice]

    /// The original of each path that `numberPaths` has changed.
    private(set) var paths: [SQLValue: SQLValue] = [:]

    private var isNumbered = false

    let words: SQLWords

    var isExplain: Bool { words[0] == "explain" }
    var namesCollation: Bool { words.indices.contains { words[$0] == "collate" } }

    /// Throws for a date without quotes and a cast to a time, which leave no trace in the bytecode.
    init(_ sql: String) throws(QueryError) {
        tokens = SQLTokens.split(sql).filter { $0 != ";" }
        words = SQLWords(tokens)
        for position in words.indices where words[position].utf8.count == "2026".count {
            let date = ByteSlice(tokens[words.token(position)...].prefix(5).flatMap(\.array))
            guard TimeValue(date) != nil else { continue }
            throw QueryError(
                .invalidQuery,
                "the date \(date) needs single quotes",
                hint: QueryError.timeSyntaxHint
            )
        }
        for (start, end, _) in words.groups
        where words[start - 1] == "cast" && words[end - 2] == "as" {
            if Self.timeTypes.contains(words[end - 1]) { throw .timeCast(to: words[end - 1]) }
        }
    }

    /// Makes each JSON path and text call unique, so that its kinds are those that pass the conditions before it.
    mutating func numberPaths() {
        isNumbered = true
        let extracted = words.groups.filter { words[$0.start - 1] == "json_extract" }.map {
            $0.end - 1
        }
        let operands = words.indices.filter { words[$0 - 1] == ">" && words[$0 - 2] == ">" }
        for position in extracted.filter({ words[$0 - 1] == "," })
            + operands.filter({ words[$0 - 3] == "-" }) where words[position].hasPrefix("'")
        {
            let token = tokens[words.token(position)]
            let (quoted, number) = (token[1..<token.count - 1].text, "\(Self.separator)\(position)")
            let path = quoted.replacing("''", with: "'")
            paths[.text(ByteSlice(path + number))] = .text(ByteSlice(path))
            tokens[words.token(position)] = ByteSlice("'\(quoted)\(number)'")
        }
    }

    /// The statement for `ValueFlow`, in which `NULL` is the largest value in each term of `ORDER BY`.
    ///
    /// Nothing else in the bytecode tells such a term from one of `GROUP BY` or `DISTINCT`.
    var analyzed: String {
        var texts = notingTextCalls
        for (start, end, hasComma) in words.groups where hasComma {
            guard ["min", "max"].contains(words[start - 1]) else { continue }
            texts[words.token(end)] = ", '\(Self.separator)')"
        }
        var isInOrder = [false]
        for position in 0...words.indices.count {
            let text = words[position]
            let isFrame =
                ["rows", "range", "groups"].contains(text)
                && !["by", ",", "."].contains(words[position - 1]) && isInOrder.count > 1
                && !["", ",", ")", "asc", "desc", "nulls"].contains(words[position + 1])
            if isInOrder.last == true, isFrame || ["", ",", ")", "limit"].contains(text) {
                let last = position - (words[position - 2] == "nulls" ? 3 : 1)
                for named in last + 1..<position { texts[words.token(named)] = "" }
                texts[words.token(last)] += words[last] == "desc" ? " NULLS FIRST " : " NULLS LAST "
                isInOrder[isInOrder.count - 1] = text == ","
            }
            if text == "(" { isInOrder.append(false) }
            if text == ")", isInOrder.count > 1 { isInOrder.removeLast() }
            if text == "order" { isInOrder[isInOrder.count - 1] = true }
        }
        return texts.joined()
    }

    /// The statement that runs: sums and casts check their operands, and what can be a time has `COLLATE`.
    ///
    /// Only a column has a collation of its own. SQLite passes it on to the enclosing expressions and to a
    /// subquery's columns. `hints` are those of `JoinConditions.calls`.
    func executed(marksParameters: Bool, hints: [Int: String] = [:]) -> String {
        var texts = notingTextCalls
        func mark(_ position: Int, _ collation: String = TimeCollation.name) {
            texts[words.token(position)] += " COLLATE \(collation) "
        }
        // Their marks would take precedence over a collation that the statement names.
        let marksData = !namesCollation
        var subject = ""
        for position in words.indices {
            let token = tokens[words.token(position)]
            let (text, next) = (words[position], words[position + 1])
            if token[0] == UInt8(ascii: "'"), token.count >= 2 {
                let literal = token[1..<token.count - 1]
                let isAlias = ["as", ")"].contains(words[position - 1])
                if TimeCollation.time(literal) != nil, subject != "key", !isAlias { mark(position) }
            } else if "?:@$".utf8.contains(token[0]) {
                if marksParameters, subject != "key" { mark(position) }
            } else if text == ">", next == ">", words[position - 1] == "-" {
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
        let rowEnds = words.groups.filter {
            $0.hasComma && ["<", "=", ">"].contains(words[$0.start - 1])
        }
        .map(\.end)
        for (start, end, hasComma) in words.groups {
            switch (words[start - 1], words[start + 1]) {
            case ("date", _), ("datetime", _), ("strftime", _): mark(end)
            case ("time", _): mark(end, TimeCollation.clockName)
            case _ where !marksData, ("in", "("), ("in", "select"), ("in", "values"),
                ("in", "with"):
                break
            case ("in", _):
                // A list is compared in the collation of the left side only.
                let left = start - (words[start - 2] == "not" ? 3 : 2)
                if words[left] != "key", !rowEnds.contains(left) { mark(left) }
            case (let name, _) where Self.selectors.contains(name):
                mark(["over", "filter"].contains(words[end + 1]) ? end - 1 : end)
            case ("=", "select"), ("<", "select"), (">", "select"), ("between", "select"),
                ("select", "select"):
                if !hasComma, words[start + 2] != "*" { mark(end) }
            default: break
            }
        }
        for (function, before, after) in numericOperands {
            texts[words.token(before)] += " \(function)("
            texts[words.token(after)] = ") " + texts[words.token(after)]
        }
        for (position, calls) in hints { texts[words.token(position)] += calls }
        return texts.joined()
    }

    private var notingTextCalls: [String] {
        var texts = tokens.map(\.text)
        for (start, end, _) in words.groups where Self.textCalls.contains(words[start - 1]) {
            texts[words.token(start - 1)] = "\(Self.textFunction)(\(words[start - 1])"
            texts[words.token(end)] = "), \(isNumbered ? start : 0))"
        }
        return texts
    }

    /// The words around the operand of each sum and each cast to a number, and the function that checks it.
    private var numericOperands: [(function: String, before: Int, after: Int)] {
        words.groups.compactMap { start, end, _ in
            if Self.sums.contains(words[start - 1]) {
                let hasQuantifier = ["distinct", "all"].contains(words[start + 1])
                return (Self.numberFunction, start + (hasQuantifier ? 1 : 0), end)
            }
            guard words[start - 1] == "cast",
                let last = (start..<end).last(where: { words[$0] == "as" })
            else { return nil }
            // SQLite's rules for the affinity of a type name.
            let type = (last + 1..<end).map { words[$0] }.joined(separator: " ")
            if type.contains("int") { return (Self.integerFunction, start, last) }
            let isNumeric = !["char", "clob", "text", "blob"].contains { type.contains($0) }
            return isNumeric ? (Self.numberFunction, start, last) : nil
        }
    }
}
