internal import MartletCQueryShims

/// The joins of a running statement.
///
/// They outlive its cursors, which a correlated subquery opens again for each outer row.
final class Joins {
    /// Whether a table may look up rows for the equalities that SQLite itself reports.
    let usesPlainEqualities: Bool

    let hints: [JoinConditions.Hint]

    /// For each hint, the statements that compute its sides; nil where that is the column itself.
    private var expressions: [(row: Statement?, probe: Statement?)] = []
    private var joins: [ObjectIdentifier: [Int: Join]] = [:]
    private let types: TypeChecks

    /// The memory of all indexes.
    var byteCount: Int { joins.values.lazy.flatMap(\.values).reduce(0) { $0 + $1.byteCount } }

    init(_ conditions: JoinConditions, in database: Database, _ types: TypeChecks) throws {
        self.types = types
        hints = conditions.hints
        usesPlainEqualities = !conditions.hasRowInList
        if conditions.joinsComputedColumn { martlet_sqlite_keep_subqueries(database.handle) }
        func prepare(_ sql: String) throws -> Statement? {
            guard sql != ColumnExpression.column else { return nil }
            return try Statement(
                Marks("SELECT " + sql).executed(marksParameters: false),
                in: database
            )
        }
        for (number, hint) in conditions.hints.enumerated() {
            let name = "\(JoinConditions.hintPrefix)\(number)"
            try database.defineFunction(name, argumentCount: 2) { _ in .integer(1) }
            expressions.append((try prepare(hint.row), try prepare(hint.probe)))
        }
    }

    func join(for plan: ScanPlan, of table: any VirtualTable) -> Join {
        let join = joins[ObjectIdentifier(table)]?[plan.number] ?? Join(plan, table)
        joins[ObjectIdentifier(table), default: [:]][plan.number] = join
        return join
    }

    func haveSameRowSide(_ one: Lookup, _ other: Lookup) -> Bool {
        one.column == other.column
            && one.hint.map { hints[$0].row } == other.hint.map { hints[$0].row }
    }

    /// Computes the key of a row, or of a search for rows, from a column's value for each lookup.
    func key(of values: [SQLValue], for lookups: [Lookup], isProbe: Bool) throws -> JoinKey? {
        let results = try zip(lookups, values).map { lookup, value -> SQLValue? in
            let sides = lookup.hint.map { expressions[$0] }
            guard let expression = isProbe ? sides?.probe : sides?.row else { return value }
            return try types.withoutNotes { try Self.evaluate(expression, for: value) }
        }
        return JoinKey(results, lookups.map(\.relation))
    }

    /// Returns nil for invalid data, because the statement's other conditions may skip it.
    private static func evaluate(_ expression: Statement, for value: SQLValue) throws -> SQLValue? {
        do {
            try expression.bind([value])
            return try expression.next()?.first
        } catch is QueryError {
            return nil
        } catch let error as SQLiteError where [SQLITE_ERROR, SQLITE_TOOBIG].contains(error.code) {
            return nil
        }
    }
}
