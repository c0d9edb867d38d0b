/// The comparisons of a statement in which each side is computed from one column.
///
/// SQLite tells a virtual table only of comparisons with its plain columns, and of functions of them. So
/// each condition gets hints, such as `AND martlet_join_0(c.value, o.value)`, which are always true.
struct JoinConditions {
    static let hintPrefix = "martlet_join_"

    /// SQLite has this many codes for a table's functions.
    private static let hintsMax = 106

    /// Says that an expression of a row's column is compared with one of another column, each written as `?1`.
    struct Hint {
        let row: String
        let relation: Relation
        let probe: String
    }

    private(set) var hints: [Hint] = []

    /// The calls of the hints, by the position of the word that they follow.
    private(set) var calls: [Int: String] = [:]

    /// Whether a subquery's computed column is joined, which SQLite indexes unless it flattens the subquery.
    private(set) var joinsComputedColumn = false

    /// Whether it has `(a, b) IN`, which a table cannot tell from equalities.
    private(set) var hasRowInList = false

    private let words: SQLWords

    /// What is known about the condition within one pair of parentheses.
    private struct Clause {
        var isInBetween = false
        var isOuterJoin = false

        /// In an `ON` clause, the name of the joined table.
        var table: String?
    }

    private static let followers: Set = [
        "", ")", ",", "and", "or", "where", "join", "left", "right", "full", "inner", "cross",
        "natural", "group", "having", "window", "order", "limit", "union", "except", "intersect",
    ]

    /// Each character of an operator is a word.
    private static let operators: [(words: [String], relation: Relation)] = [
        (["=", "="], .equal), (["="], .equal), (["<", "="], .atMost), (["<"], .atMost),
        ([">", "="], .atLeast), ([">"], .atLeast),
    ]

    init(_ words: SQLWords) {
        self.words = words
        let computed = computedColumns
        var (clause, enclosing) = (Clause(), [Clause]())
        for position in words.indices {
            switch words[position] {
            case "(":
                enclosing.append(clause)
                clause.isInBetween = false
            case ")": clause = enclosing.popLast() ?? clause
            case "select", "where": clause = Clause()
            case "join":
                let kinds = ["left", "right", "full", "outer"]
                clause = Clause(isOuterJoin: kinds.contains(words[position - 1]))
            case "on": clause.table = words.name(position - 1)
            case "natural": joinsComputedColumn = joinsComputedColumn || !computed.isEmpty
            case "between": clause.isInBetween = true
            case "and" where clause.isInBetween:
                clause.isInBetween = false
                continue
            default: break
            }
            if ["(", "where", "on", "and", "or"].contains(words[position]) {
                addCondition(at: position + 1, in: clause, computed)
            }
        }
        for (start, end, hasComma) in words.groups {
            if words[start - 1] == "using",
                !computed.isDisjoint(with: (start..<end).map(words.name))
            {
                joinsComputedColumn = true
            }
            if hasComma, words[end + 1] == "in" { hasRowInList = true }
        }
    }

    private mutating func addCondition(at start: Int, in clause: Clause, _ computed: Set<String>) {
        guard let left = ColumnExpression(words, at: start),
            let comparisons = comparisons(at: left.end), let end = comparisons.last?.right.end,
            Self.followers.contains(words[end])
        else { return }
        for (relation, right) in comparisons where left.column != right.column {
            if relation == .equal, clause.table != nil || left.table != right.table,
                [left, right].contains(where: { $0.isColumn && computed.contains($0.name) })
            {
                joinsComputedColumn = true
            }
            addHint(left, relation, right, in: clause, after: end - 1)
            addHint(right, relation.reversed, left, in: clause, after: end - 1)
        }
    }

    /// Reads an operator and its right side, or both bounds of `BETWEEN`.
    private func comparisons(at start: Int) -> [(relation: Relation, right: ColumnExpression)]? {
        if words[start] == "between" {
            guard let lower = ColumnExpression(words, at: start + 1), words[lower.end] == "and",
                let upper = ColumnExpression(words, at: lower.end + 1)
            else { return nil }
            return [(.atLeast, lower), (.atMost, upper)]
        }
        let next = [words[start], words[start + 1]]
        guard let found = Self.operators.first(where: { next.starts(with: $0.words) }) else {
            return nil
        }
        return ColumnExpression(words, at: start + found.words.count).map { [(found.relation, $0)] }
    }

    private mutating func addHint(
        _ row: ColumnExpression,
        _ relation: Relation,
        _ probe: ColumnExpression,
        in clause: Clause,
        after position: Int
    ) {
        // SQLite would let the hint of an outer join drop rows of the other tables too.
        guard hints.count < Self.hintsMax, !clause.isOuterJoin || clause.table == row.table else {
            return
        }
        // The plain columns that hold numbers are those whose bounds narrow a scan.
        guard relation == .equal || !row.isColumn else { return }
        calls[position, default: ""] +=
            " AND \(Self.hintPrefix)\(hints.count)(\(row.column), \(probe.column)) "
        hints.append(Hint(row: row.sql, relation: relation, probe: probe.sql))
    }

    /// The aliases of results other than plain columns, and the names in `WITH name(columns)`.
    private var computedColumns: Set<String> {
        var names: Set<String> = []
        for position in words.indices where words.isName(position) {
            if [",", "from"].contains(words[position + 1]) {
                let last = position - (words[position - 1] == "as" ? 2 : 1)
                let first = words[last - 1] == "." ? last - 2 : last
                let isColumn =
                    words.isName(last) && [",", "select", "distinct"].contains(words[first - 1])
                let endsValue = words.isName(last) || words.isLiteral(last) || words[last] == ")"
                if endsValue, !isColumn { names.insert(words.name(position)) }
            }
        }
        for (start, end, _) in words.parentheses where words.listsColumns(endingAt: end) {
            names.formUnion((start..<end).filter(words.isName).map(words.name))
        }
        return names
    }
}
