internal import MartletBytes

/// Checks a statement's comparisons with records' times, for which SQLite would silently mix formats.
///
/// It infers each operand's `TimeKind`. A mismatch is an error, and an operand of unknown type is wrapped
/// in a function that checks its values.
final class TimeComparisons {
    private struct Operand {
        let kind: TimeKind

        /// Empty for a subquery's column that has no single expression; `column` then locates it.
        let nodes: SQLNode.List

        /// The parts of a row value, such as `(time, offset)`.
        var fields: [Operand] = []
        var column: (subquery: Subquery, index: Int)?
        var isMixed = false
    }

    private struct Subquery: Hashable {
        let tokens: ClosedRange<Int>
        let columnCount: Int

        var columnNames: [String] { (0..<columnCount).map { "c\($0)" } }
    }

    private static let separators: Set = [
        ",", "and", "or", "by", "order", "where", "asc", "desc", "as",
    ]
    private static let comparators: Set = [
        "<", "<=", ">", ">=", "=", "==", "!=", "<>", "is", "in", "between",
    ]
    private static let matchers: Set = ["like", "glob", "regexp", "match", "escape"]
    private static let arithmetic: Set = ["+", "-", "*", "/", "%", "&", "|", "~", "<<", ">>"]
    private static let textOperators: Set = ["||", "->", "->>"]
    private static let relations = comparators.union(matchers)

    /// The text to insert before and after tokens, by their indexes.
    private(set) var prefixes: [Int: String] = [:]
    private(set) var suffixes: [Int: String] = [:]
    private var rewritten: Set<ClosedRange<Int>> = []

    /// What to select from a subquery in place of its columns, which may come from `*` or a `UNION`.
    private var projections: [Subquery: [String]] = [:]
    private var failure: QueryError?

    /// SQLite does not expand an unused table expression, in which `*` could multiply without end.
    private var columnVisitsLeft = 500_000

    /// Throws for a comparison that no rewriting can correct.
    init(_ tokens: [ByteSlice], nestsSubqueries: Bool) throws(QueryError) {
        try Self.rejectUnquotedDates(in: tokens)
        _ = SelectScope(self).columns(ofQuery: try SQLNode.tree(of: tokens))
        if let failure { throw failure }
        guard nestsSubqueries else { return }
        for (subquery, expressions) in projections { select(expressions, from: subquery) }
    }

    /// Returns false, and fails the query, once too many columns have been examined.
    func spend(_ columnCount: Int) -> Bool {
        columnVisitsLeft -= columnCount
        guard columnVisitsLeft < 0 else { return true }
        failure = QueryError(.limitExceeded, "the query has too many columns and subqueries")
        return false
    }

    /// Whether what follows the word is part of the same expression, and so no alias.
    static func expectsOperand(_ word: String) -> Bool {
        [relations, arithmetic, textOperators, ["and", "or", ".", "collate", "over"]].contains {
            $0.contains(word)
        }
    }

    /// Checks an expression or a clause, and returns its kind.
    func kind(of nodes: SQLNode.List, in scope: SelectScope) -> TimeKind {
        let terms = nodes.parts(Self.separators)
        var subjectOfBetween: Operand?
        for (_, term) in terms {
            let sides = term.parts(Self.relations)
            let left =
                enclosed(sides[0].nodes, scope)
                ?? Operand(
                    kind: kind(ofOperand: sides[0].nodes, scope) ?? .other,
                    nodes: sides[0].nodes
                )
            if terms.count == 1, sides.count == 1 { return left.kind }
            let subject = subjectOfBetween.take()
            if let subject { compare(subject, left) }
            for (relation, side) in sides.dropFirst() {
                let others = relation == "in" ? members(of: side, scope) : [operand(side, scope)]
                // In a chain, an operand may be compared with the result of another comparison.
                guard sides.count == 2, subject == nil, Self.comparators.contains(relation) else {
                    continue
                }
                for other in others { compare(left, other) }
                for other in others where relation == "in" { collate(left, like: other) }
                if relation == "between" { subjectOfBetween = left }
            }
        }
        return .other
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

    private func operand(_ nodes: SQLNode.List, _ scope: SelectScope) -> Operand {
        enclosed(nodes, scope) ?? Operand(kind: kind(of: nodes, in: scope), nodes: nodes)
    }

    /// Nil unless the nodes are one pair of parentheses.
    private func enclosed(_ nodes: SQLNode.List, _ scope: SelectScope) -> Operand? {
        guard nodes.count == 1, let group = nodes.first, group.word == "(" else { return nil }
        let inner = content(of: group, scope)
        // A scalar subquery does not pass its column's collation on.
        let kind = group.isSubquery && inner.kind.isTime ? .time : inner.kind
        return Operand(kind: kind, nodes: nodes, fields: inner.fields)
    }

    /// The single value, or the row, that parentheses hold.
    private func content(of group: SQLNode, _ scope: SelectScope) -> Operand {
        let fields: [Operand] =
            group.isSubquery
            ? columns(ofSubquery: group, scope) : group.children.items.map { operand($0, scope) }
        return fields.count == 1 ? fields[0] : Operand(kind: .other, nodes: [], fields: fields)
    }

    private func columns(ofSubquery group: SQLNode, _ scope: SelectScope) -> [Operand] {
        let columns = scope.columns(ofQuery: group.children)
        let subquery = Subquery(tokens: group.tokens, columnCount: columns.count)
        // Selecting a column again would lose the precedence of its COLLATE.
        let hasCollation = group.contains("collate")
        return columns.enumerated().map { index, column in
            Operand(
                kind: column.kind,
                nodes: column.expression,
                column: column.expression.isEmpty && !hasCollation ? (subquery, index) : nil,
                isMixed: column.isMixed
            )
        }
    }

    private func members(of nodes: SQLNode.List, _ scope: SelectScope) -> [Operand] {
        guard nodes.count == 1, let list = nodes.first, list.word == "(" else {
            return [Operand(kind: kind(of: nodes, in: scope), nodes: [])]
        }
        guard list.isSubquery else { return list.children.items.map { operand($0, scope) } }
        let rows = list.children.dropFirst().items
        guard list.children.first?.word == "values", rows.allSatisfy({ $0.count == 1 }) else {
            return [content(of: list, scope)]
        }
        return rows.joined().map { content(of: $0, scope) }
    }

    /// Nil for syntax that is not understood, or has a collation of its own, and must stay as it is.
    private func kind(ofOperand nodes: SQLNode.List, _ scope: SelectScope) -> TimeKind? {
        let isCalculation = nodes.contains { Self.arithmetic.contains($0.word) }
        let parts = nodes.parts(isCalculation ? Self.arithmetic : Self.textOperators)
        guard parts.count > 1 else { return kind(ofPrimary: nodes, scope) }
        let operands = parts.map(\.nodes).filter { !$0.isEmpty }
        let kinds = operands.compactMap { kind(ofOperand: $0, scope) }
        guard kinds.count == operands.count else { return nil }
        guard isCalculation else { return .dynamic }
        // Neither `+time` nor `value ->> -1` calculates anything.
        if kinds.count == 1, parts[1].lead == "+" { return TimeKind(anyOf: kinds) }
        if operands.contains(where: { Self.textOperators.contains($0.last?.word ?? "") }) {
            return .dynamic
        }
        return TimeKind(calculatedFrom: kinds)
    }

    private func kind(ofPrimary nodes: SQLNode.List, _ scope: SelectScope) -> TimeKind? {
        guard let first = nodes.first, let last = nodes.last else { return nil }
        let (bytes, second) = (ByteSlice(first.word), nodes.dropFirst().first)
        if ".0123456789".utf8.contains(bytes[0]),
            nodes.count == 1 || nodes.count <= 3 && nodes.contains(where: { $0.word == "." })
        {
            return .number
        }
        guard let second else {
            if let text = bytes.literal { return TimeKind(literal: text) }
            switch first.word {
            case "(": return enclosed(nodes, scope)?.kind
            case "case": return kind(ofCase: first.children, scope)
            case "current_date", "current_timestamp": return .date(isOtherFormat: false)
            default:
                return "?:@$".utf8.contains(bytes[0])
                    ? .dynamic : scope.kind(of: first.name, in: nil)
            }
        }
        if nodes.count == 3, second.word == "." { return scope.kind(of: last.name, in: first.name) }
        let modifiers = nodes.dropFirst(2).parts(["filter", "over"])
        let isCall =
            second.word == "(" && !second.isSubquery
            && modifiers.allSatisfy { $0.nodes.count == ($0.lead.isEmpty ? 0 : 1) }
        for node in nodes.dropFirst(isCall ? 2 : 0) where !node.children.isEmpty {
            _ = kind(ofPrimary: [node], scope)
        }
        return isCall ? kind(ofCall: first.name, second.children, scope) : nil
    }

    private func kind(ofCall name: String, _ nodes: SQLNode.List, _ scope: SelectScope) -> TimeKind
    {
        if name == "cast" {
            let source = kind(of: nodes.prefix { $0.word != "as" }, in: scope)
            switch nodes.last?.word {
            case "int", "integer", "bigint", "real", "float", "double", "numeric":
                return TimeKind(calculatedFrom: [source])
            default: return source.isText && nodes.last?.word == "text" ? source : .other
            }
        }
        let arguments = nodes.items.map { operand($0, scope) }
        if name == "min" || name == "max" {
            for other in arguments.dropFirst() { compare(arguments[0], other) }
        }
        return TimeKind(
            of: name,
            arguments.map(\.kind),
            words: arguments.compactMap { $0.nodes.first?.word }
        )
    }

    private func kind(ofCase nodes: SQLNode.List, _ scope: SelectScope) -> TimeKind {
        let parts = nodes.parts(["when", "then", "else"])
        let subject = operand(parts[0].nodes, scope)
        var results: [TimeKind] = []
        for (lead, part) in parts.dropFirst() {
            let value = operand(part, scope)
            if lead != "when" {
                results.append(value.kind)
            } else if !subject.nodes.isEmpty {
                compare(subject, value)
            }
        }
        return TimeKind(anyOf: results)
    }

    private func compare(_ left: Operand, _ right: Operand) {
        // The counts differ if `*` stands for columns that the scope does not know.
        guard left.fields.count == right.fields.count else { return }
        for (own, other) in zip(left.fields, right.fields) { compare(own, other) }
        for (own, other) in [(left, right), (right, left)] {
            if own.kind == .timestamp {
                // SQLite orders every number before any text.
                if other.kind.isText { failure = TimeCollation.textForNumber }
                check(other, with: TimeCollation.numberCheck)
            } else if own.kind.isTime {
                if other.kind == .number || other.kind == .date(isOtherFormat: true) {
                    failure = TimeCollation.otherFormat
                }
                check(other, with: TimeCollation.textCheck)
                if own.kind == .time, !other.nodes.contains(where: { $0.word == "collate" }) {
                    enclose(own, "", " COLLATE \(TimeCollation.name) ")
                }
            }
        }
    }

    /// A list after `IN` is compared in the collation of the left side only.
    private func collate(_ left: Operand, like member: Operand) {
        for (own, other) in zip(left.fields, member.fields) { collate(own, like: other) }
        guard member.kind.isTime, case .date = left.kind else { return }
        enclose(left, "", " COLLATE \(TimeCollation.name) ")
    }

    /// Passes the values through the function, if their type shows only when the query runs.
    private func check(_ operand: Operand, with function: String) {
        guard operand.kind == .dynamic || operand.isMixed else { return }
        guard let (subquery, index) = operand.column else {
            return enclose(operand, " \(function)(", ")")
        }
        projections[subquery, default: subquery.columnNames][index] = "\(function)(c\(index))"
    }

    private func enclose(_ operand: Operand, _ prefix: String, _ suffix: String) {
        guard let start = operand.nodes.first?.tokens.lowerBound,
            let end = operand.nodes.last?.tokens.upperBound, rewritten.insert(start...end).inserted
        else { return }
        prefixes[start] = prefix + prefixes[start, default: ""]
        suffixes[end, default: ""] += suffix
    }

    /// Goes inside whatever else encloses the subquery.
    private func select(_ expressions: [String], from subquery: Subquery) {
        let (start, end) = (subquery.tokens.lowerBound, subquery.tokens.upperBound)
        let (table, names) = ("martlet_rows_\(start)", subquery.columnNames.joined(separator: ", "))
        prefixes[start, default: ""] += "(WITH \(table)(\(names)) AS "
        suffixes[end] =
            " SELECT \(expressions.joined(separator: ", ")) FROM \(table))"
            + suffixes[end, default: ""]
    }
}
