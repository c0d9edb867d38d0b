internal import MartletBytes

/// Connects a statement's operators to `TimeCollation` and `OperandChecks`, for which SQLite has no API.
///
/// It resolves no names and infers no types, and every operand keeps its affinity (ADR 110).
final class OperatorHooks {
    /// Columns that identify rows, and so are compared exactly.
    private static let exactColumns: Set = ["key", "raw_key", "topic", "partition", "offset"]
    private static let numericFunctions: Set = [
        "sum", "total", "avg", "abs", "round", "floor", "ceil", "ceiling", "trunc", "mod",
    ]
    private static let countingFunctions: Set = ["count", "length", "unixepoch", "julianday"]
    private static let collation = " COLLATE \(TimeCollation.name) "

    private var tokens: [ByteSlice]
    private let checks: OperandChecks
    private let nestsSubqueries: Bool
    private let namesCollation: Bool

    /// By the index of a token: what goes before and after it, and the expression that starts there.
    private var prefixes: [Int: String] = [:]
    private var suffixes: [Int: String] = [:]
    private var expressions: [Int: SQLOperand] = [:]

    /// The tokens that get the collation, which SQLite passes on to the expressions around them.
    private var collated: Set<Int> = []

    /// Replaces the sides of `checks` by those of this statement.
    init(_ sql: String, _ checks: OperandChecks, nestsSubqueries: Bool) throws(QueryError) {
        tokens = SQLTokens.split(sql)
        let nodes = try SQLNode.tree(of: tokens)
        (self.checks, self.nestsSubqueries) = (checks, nestsSubqueries)
        namesCollation = nodes.mentions("collate")
        checks.sides = []
        // SQL reads `2026-01-05` as a subtraction.
        for start in tokens.indices where tokens[start].count == 4 {
            let date = ByteSlice(tokens[start...].prefix(5).flatMap(\.array))
            guard TimeValue(date) != nil else { continue }
            throw QueryError(.invalidQuery, "the date \(date.text) needs single quotes")
        }
        try OperatorScanner.scan(nodes, self)
    }

    var sql: String {
        tokens.enumerated().flatMap { index, token -> [String] in
            [
                prefixes[index] ?? "", token.text, collated.contains(index) ? Self.collation : "",
                suffixes[index] ?? "",
            ]
        }.joined()
    }

    func finish(_ expression: SQLOperand) {
        expressions[expression.nodes.tokens.lowerBound] = expression
        if namesCollation, expression.nodes.mentions("collate", inSubqueries: false) {
            removeCollations(from: expression.nodes)
        }
    }

    /// The expressions between the commas of a group that has been scanned.
    func items(of group: SQLNode) -> [SQLOperand] { group.children.items.map(operand) }

    func collate(_ operand: SQLOperand) { collated.insert(operand.nodes.tokens.upperBound) }

    func requireNumbers(_ operands: [SQLOperand], check: String = OperandChecks.number) {
        for operand in operands
        where ![.number, .numericCast, .literal(.integer(0))].contains(operand.form) {
            enclose(operand.nodes, " \(check)(", ")")
        }
    }

    /// A window's `RANGE n PRECEDING` subtracts from its sort key.
    func checkRange(in nodes: SQLNode.List) {
        guard let order = nodes.firstIndex(where: { $0.word == "order" }),
            let frame = nodes[order...].last(where: {
                ["range", "rows", "groups"].contains($0.word)
            }), frame.word == "range",
            zip(nodes, nodes.dropFirst()).contains(where: {
                $0.word != "unbounded" && ["preceding", "following"].contains($1.word)
            }),
            let key = expressions[nodes[order...].dropFirst(2).tokens.lowerBound]
        else { return }
        requireNumbers([key])
    }

    /// Lets a pattern that starts with a date match both a space and a `T` after it.
    func match(_ subject: SQLOperand, _ pattern: SQLOperand, wildcard: Unicode.Scalar) {
        let (index, length) = (pattern.nodes.tokens.lowerBound, TimeCollation.dateLength)
        guard !Self.exactColumns.contains(subject.column ?? ""), let text = tokens[index].literal,
            text.count > length, TimeCollation.matchingLength(text) >= length,
            " T".utf8.contains(text[length])
        else { return }
        var bytes = tokens[index].array
        bytes[length + 1] = UInt8(ascii: wildcard)
        tokens[index] = ByteSlice(bytes)
    }

    func call(
        _ name: String,
        _ group: SQLNode,
        in nodes: SQLNode.List
    ) throws(QueryError) -> SQLOperand.Form {
        if name == "cast" { return try cast(group.children) }
        let arguments = items(of: group)
        if Self.numericFunctions.contains(name) {
            requireNumbers(arguments)
            return .number
        } else if Self.countingFunctions.contains(name) {
            return .number
        } else if name == "json_extract" || name == "datetime" {
            collated.insert(nodes.tokens.upperBound)
        } else if ["min", "max", "nullif"].contains(name), arguments.count > 1 {
            compare(
                arguments[0],
                Array(arguments[1...]),
                isEquality: name == "nullif",
                in: nodes,
                isCondition: false
            )
        }
        return .other
    }

    func compareCases(of node: SQLNode) {
        let parts = node.children.parts(["when", "then", "else"]).filter { !$0.nodes.isEmpty }
        guard let subject = parts.first, subject.lead.isEmpty else { return }
        let values = parts.filter { $0.lead == "when" }.map { operand($0.nodes) }
        compare(operand(subject.nodes), values, isEquality: true, in: [node], isCondition: false)
    }

    /// Checks `left` against each of `others`, field by field if they are rows.
    func compare(
        _ left: SQLOperand,
        _ others: [SQLOperand],
        isEquality: Bool,
        in nodes: SQLNode.List,
        isCondition: Bool = true
    ) {
        if others.count == 1, others[0].nodes.map(\.word) == ["null"] { return }
        let rows = ([left] + others).map(fields)
        let width = rows.map(\.count).max() ?? 1
        var conditions: [String] = []
        var sides: [Int?] = []
        for index in 0..<width {
            let operands = rows.map { $0[min(index, $0.count - 1)] }
            let isExact = operands.contains { Self.exactColumns.contains($0.column ?? "") }
            if isExact || mayHaveCollation(operands) {
                for operand in operands { removeCollations(from: operand.nodes) }
            } else if operands.count(where: { $0.form != .number }) > 1 {
                let targets = operands.filter {
                    $0.form != .number && ($0.form != .subquery || width == 1 && nestsSubqueries)
                }
                // `(time, offset) > (…)` narrows a scan only with bare columns.
                let isRowBound = width > 1 && !isEquality && targets.count == operands.count
                for target in isRowBound ? targets.dropFirst() : targets.prefix(1) {
                    collate(target)
                    // Times keep it within an expression that names another collation.
                    if namesCollation, nodes.mentionsTime {
                        enclose(target.nodes, "", Self.collation)
                    }
                }
            }
            guard !isExact, operands.dropFirst().contains(where: { $0.form != .opaque }) else {
                sides.append(nil)
                continue
            }
            let side = addSides(
                operands,
                isEquality: isEquality,
                mayConvert: isCondition || nodes.first?.word == "case"
            )
            sides.append(side)
            for (position, operand) in operands.enumerated() {
                if let condition = check(operand, on: side + min(position, 1)) {
                    conditions.append(condition)
                }
            }
        }
        for (position, operand) in ([left] + others).enumerated() where operand.form == .subquery {
            check(subquery: operand, sides: sides.map { $0.map { $0 + min(position, 1) } })
        }
        guard !conditions.isEmpty else { return }
        let all = conditions.joined(separator: " AND ")
        enclose(
            nodes,
            isCondition ? " (\(all) AND " : " CASE WHEN \(all) THEN ",
            isCondition ? ")" : " END "
        )
    }

    /// Returns the first of a comparison's two sides. `max` and the like must not convert their operands.
    private func addSides(_ operands: [SQLOperand], isEquality: Bool, mayConvert: Bool) -> Int {
        let hasTimeNumber = operands.contains(where: \.isTimeNumber)
        // The column `timestamp` converts digits by its affinity, and an alias of that name may be text.
        let isNumeric =
            mayConvert && hasTimeNumber
            && operands.allSatisfy {
                $0.column != "timestamp" && $0.form != .textCast
                    && ($0.form != .subquery || canNest($0))
            }
        let side = OperandChecks.Side(
            isEquality: isEquality,
            hasTimeNumber: hasTimeNumber,
            isNumeric: isNumeric
        )
        checks.sides += [side, side]
        return checks.sides.count - 2
    }

    /// Returns a condition for a name, which must stay bare to narrow a scan or use an index.
    private func check(_ operand: SQLOperand, on side: Int) -> String? {
        let (call, isNumeric) = (
            " \(OperandChecks.operand)(", checks.sides[side].isNumeric
        )
        switch operand.form {
        case .literal, .parameter: break
        default: checks.sides[side].isConstant = false
        }
        switch operand.form {
        case .name(let name, _) where !isNumeric:
            return "\(OperandChecks.seen)(\(name), \(side))"
        case .literal(let value) where !isNumeric: checks.record(value, on: side)
        case .number, .numericCast:
            checks.sides[side].kinds.insert(.number)
            if operand.form == .numericCast { checks.sides[side].hasNumericAffinity = true }
        case .textCast: enclose(operand.nodes, " CAST(" + call, ", \(side)) AS TEXT)")
        case .name, .literal, .parameter, .other: enclose(operand.nodes, call, ", \(side))")
        case .subquery, .opaque: break
        }
        return nil
    }

    /// Selects a subquery's columns again, because they may come from `*` or a `UNION`.
    private func check(subquery: SQLOperand, sides: [Int?]) {
        let names = sides.indices.map { "c\($0)" }
        var (columns, conditions) = (names, ["1"])
        for case (let index, let side?) in sides.enumerated() {
            if checks.sides[side].isNumeric {
                columns[index] = "\(OperandChecks.operand)(c\(index), \(side))"
            } else {
                conditions.append("\(OperandChecks.seen)(c\(index), \(side))")
            }
        }
        var group = subquery.nodes
        while let outer = group.first, !outer.isSubquery { group = outer.children }
        guard sides.contains(where: { $0 != nil }), let query = group.first?.children else {
            return
        }
        guard canNest(subquery) else {
            if query.first?.word == "select", let side = sides[0],
                let first = expressions[query.dropFirst().tokens.lowerBound], first.form == .other
            {
                _ = check(first, on: side)
            }
            return
        }
        let table = "martlet_rows_\(query.tokens.lowerBound)"
        enclose(
            query,
            "WITH \(table)(\(names.joined(separator: ", "))) AS (",
            ") SELECT \(columns.joined(separator: ", ")) FROM \(table) WHERE \(conditions.joined(separator: " AND "))"
        )
    }

    /// Selecting a column again would lose the precedence of its `COLLATE`.
    private func canNest(_ operand: SQLOperand) -> Bool {
        operand.form == .subquery && nestsSubqueries && !operand.nodes.mentions("collate")
    }

    /// A name may stand for an expression with `COLLATE`, which matters unless the other side is a time.
    private func mayHaveCollation(_ operands: [SQLOperand]) -> Bool {
        guard namesCollation else { return false }
        if operands.contains(where: { $0.nodes.mentions("collate") }) { return true }
        return operands.contains { $0.column != nil }
            && !operands.contains { $0.nodes.mentionsTime }
    }

    /// SQLite takes a type that it does not know for a numeric one.
    private func cast(_ nodes: SQLNode.List) throws(QueryError) -> SQLOperand.Form {
        let source = nodes.prefix { $0.word != "as" }
        guard !source.isEmpty else { return .other }
        let type = nodes[source.endIndex...].dropFirst().map(\.name).filter { $0 != "(" }.joined(
            separator: " "
        )
        func names(_ parts: String...) -> Bool { parts.contains { type.firstRange(of: $0) != nil } }
        if names("date", "time", "interval") { throw .timeCast(to: type) }
        if names("char", "clob", "text") { return .textCast }
        if names("blob") { return .opaque }
        requireNumbers([operand(source)], check: OperandChecks.castSource)
        return .numericCast
    }

    private func operand(_ nodes: SQLNode.List) -> SQLOperand {
        let nodes = nodes.drop { $0.word == "distinct" || $0.word == "all" }.prefix {
            $0.word != "order"
        }
        let known = expressions[nodes.tokens.lowerBound]
        return known.flatMap { $0.nodes.count == nodes.count ? $0 : nil }
            ?? SQLOperand(nodes: nodes, form: .other)
    }

    private func fields(of operand: SQLOperand) -> [SQLOperand] {
        guard operand.form == .other, operand.nodes.count == 1, let group = operand.nodes.first,
            group.word == "(", !group.children.isEmpty
        else { return [operand] }
        return items(of: group).flatMap(fields)
    }

    private func removeCollations(from nodes: SQLNode.List) {
        for node in nodes {
            collated.remove(node.tokens.upperBound)
            if !node.isSubquery { removeCollations(from: node.children) }
        }
    }

    private func enclose(_ nodes: SQLNode.List, _ prefix: String, _ suffix: String) {
        let range = nodes.tokens
        prefixes[range.lowerBound] = prefix + prefixes[range.lowerBound, default: ""]
        suffixes[range.upperBound, default: ""] += suffix
    }
}
