/// The names that the expressions of one `SELECT` can use, with their kinds.
///
/// It follows columns through aliases, subqueries and common table expressions.
struct SelectScope {
    struct Column {
        var table = ""
        var name: String
        var kind: TimeKind
        var isHidden = false

        /// Whether `USING` or `NATURAL` has joined it to an earlier column, so that `*` leaves it out.
        var isJoined = false

        /// Whether its values come from rows or queries of different kinds.
        var isMixed = false

        /// What computes it in its own `SELECT`; empty for `*` and for several rows or queries.
        var expression: SQLNode.List = []
    }

    private static let clauses: Set = [
        "select", "from", "where", "group", "having", "window", "order", "limit",
    ]
    private static let joinTypes: Set = [
        "natural", "left", "right", "full", "outer", "inner", "cross",
    ]
    private static let tablesWithoutTimes: Set = ["keys", "keyspace", "json_each", "json_tree"]
    private static let topicColumns = TopicTable.Column.allCases.map { column in
        let kind: TimeKind =
            column == .time ? .timeColumn : column == .timestamp ? .timestamp : .other
        return Column(
            name: column.definition.name,
            kind: kind,
            isHidden: column.definition.isHidden
        )
    }

    private let comparisons: TimeComparisons
    private var tables: [String: [Column]] = [:]

    /// The columns of each enclosing query, innermost last.
    private var levels: [[Column]] = []

    init(_ comparisons: TimeComparisons) { self.comparisons = comparisons }

    func kind(of name: String, in table: String?) -> TimeKind {
        guard comparisons.spend(levels.reduce(0) { $0 + $1.count }) else { return .other }
        let found = levels.reversed().joined().first {
            $0.name == name && $0.table == table ?? $0.table
        }
        return found?.kind ?? .other
    }

    /// Checks a query's expressions, and returns the columns of its result.
    func columns(ofQuery nodes: SQLNode.List) -> [Column] {
        var scope = self
        let body = nodes.drop { $0.word != "select" && $0.word != "values" }
        let definitions = nodes[..<body.startIndex].dropFirst().items.map { item in
            item.drop { $0.word == "recursive" }
        }
        // A table expression can use itself or a later one, whose columns are not known yet.
        for definition in definitions { scope.tables[definition.first?.name ?? ""] = [] }
        for definition in definitions { scope.define(definition) }
        let results = body.parts(["union", "intersect", "except"]).map {
            scope.columns(ofSelect: $0.nodes)
        }
        return Self.merge(results)
    }

    private static func merge(_ results: [[Column]]) -> [Column] {
        var merged = results.first ?? []
        for other in results.dropFirst() {
            for (index, column) in zip(merged.indices, other) {
                merged[index].expression = []
                let kinds = [merged[index].kind, column.kind]
                if column.isMixed || kinds[0] != kinds[1] { merged[index].isMixed = true }
                guard kinds[0] != kinds[1] else { continue }
                let kind = TimeKind(anyOf: kinds)
                let keepsAffinity = kinds.contains(.other) && !kinds.contains(.dynamic)
                merged[index].kind = kind == .dynamic && keepsAffinity ? .other : kind
            }
        }
        return merged
    }

    /// Reads `name [(columns)] AS (query)`.
    private mutating func define(_ nodes: SQLNode.List) {
        guard let name = nodes.first?.name, let query = nodes.last else { return }
        let names = (nodes.dropFirst().first?.children.items ?? []).compactMap { $0.first?.name }
        let declared = names.map { Column(name: $0, kind: .other) }
        tables[name] = declared
        let found = columns(ofQuery: query.children)
        if names.isEmpty {
            tables[name] = found
        } else if names.count == found.count {
            tables[name] = zip(names, found).map {
                Column(name: $0, kind: $1.kind, isMixed: $1.isMixed)
            }
        }
    }

    private func columns(ofRow row: SQLNode) -> [Column] {
        row.children.items.enumerated().map { index, item in
            let kind = comparisons.kind(of: item, in: self)
            return Column(name: "column\(index + 1)", kind: kind, expression: item)
        }
    }

    private func columns(ofSelect nodes: SQLNode.List) -> [Column] {
        if nodes.first?.word == "values" {
            return Self.merge(nodes.filter { $0.word == "(" }.map { columns(ofRow: $0) })
        }
        let clauses = nodes.parts(Self.clauses)
        var conditions = clauses.filter { $0.lead != "select" && $0.lead != "from" }.map(\.nodes)
        let from = clauses.first { $0.lead == "from" }?.nodes ?? []
        let sources = columns(ofSources: from, &conditions)
        var scope = self
        scope.levels.append(sources)
        var results: [Column] = []
        for item in clauses.first(where: { $0.lead == "select" })?.nodes.items ?? []
        where comparisons.spend(sources.count) {
            guard item.last?.word == "*" else {
                results.append(scope.column(item))
                continue
            }
            for var column in sources where !column.isHidden {
                let isJoined = exchange(&column.isJoined, with: false)
                if item.count == 1 ? !isJoined : column.table == item.first?.name {
                    results.append(column)
                }
            }
        }
        scope.levels[levels.count] += results
        for condition in conditions { _ = comparisons.kind(of: condition, in: scope) }
        return results
    }

    /// Reads `expression [[AS] name]`.
    private func column(_ nodes: SQLNode.List) -> Column {
        let before = nodes.dropLast().last?.word
        let hasAlias =
            before.map(TimeComparisons.expectsOperand) == false
            && !["(", "case", "null", "isnull", "notnull"].contains(nodes.last?.word ?? "")
        let expression = nodes.dropLast(before == "as" ? 2 : hasAlias ? 1 : 0)
        let isNamed = expression.count < nodes.count || nodes.count == (before == "." ? 3 : 1)
        return Column(
            name: isNamed ? nodes.last?.name ?? "" : "",
            kind: comparisons.kind(of: expression, in: self),
            expression: expression
        )
    }

    private func columns(
        ofSources nodes: SQLNode.List,
        _ conditions: inout [SQLNode.List]
    ) -> [Column] {
        var (all, lastStart, isNatural) = ([Column](), 0, false)
        func joinLast(by names: Set<String>) {
            for index in all.indices[lastStart...] where names.contains(all[index].name) {
                all[index].isJoined = true
            }
        }
        for (lead, part) in nodes.parts([",", "join", "on", "using"]) {
            var source = part
            while source.count > 1, Self.joinTypes.contains(source.last?.word ?? "") {
                source.removeLast()
            }
            defer { isNatural = part[source.endIndex...].contains { $0.word == "natural" } }
            if lead == "using" { joinLast(by: Set(source.flatMap(\.children).map(\.name))) }
            if lead == "on" { conditions.append(source) }
            guard lead != "on", lead != "using", let first = source.first else { continue }
            let found: [Column] =
                if first.isSubquery {
                    columns(ofQuery: first.children)
                } else if first.word == "(" {
                    columns(ofSources: first.children, &conditions)
                } else {
                    tables[first.name]
                        ?? (Self.tablesWithoutTimes.contains(first.name) ? [] : Self.topicColumns)
                }
            guard comparisons.spend(found.count + (isNatural ? all.count : 0)) else { break }
            lastStart = all.count
            let alias = source.last { $0.word != "(" }?.name
            for var column in found {
                column.table = alias ?? column.table
                column.expression = []
                all.append(column)
            }
            if isNatural {
                joinLast(by: Set(all[..<lastStart].filter { !$0.isHidden }.map(\.name)))
            }
        }
        return all
    }
}
