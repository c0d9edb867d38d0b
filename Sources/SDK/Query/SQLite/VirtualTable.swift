internal import MartletModel

/// A comparison of a column with a value in a query's `WHERE` or `ON` clause.
struct Constraint: Hashable {
    enum Operator: String {
        case equal = "="
        case less = "<"
        case lessOrEqual = "<="
        case greater = ">"
        case greaterOrEqual = ">="
        case like = " LIKE"
        case glob = " GLOB"
    }

    let column: Int
    let comparison: Operator

    /// Whether its collation is `TimeCollation` instead of the order of bytes.
    var ordersTimes = false
}

/// How a row's value compares with the value sought; a bound includes that value.
enum Relation {
    case equal, atLeast, atMost

    var reversed: Relation { self == .equal ? .equal : self == .atLeast ? .atMost : .atLeast }
}

/// A comparison that narrows no request, but by which a `Join` can index the rows.
struct Lookup {
    let column: Int
    var relation = Relation.equal

    /// The number of the hint that has its expressions; nil if the column itself is compared.
    let hint: Int?
}

/// How a query reads a table.
struct ScanPlan {
    /// Its index among the table's plans, each of which is for one place in a statement.
    let number: Int

    /// The constraints whose values the cursor gets.
    var constraints: [Constraint] = []

    /// Equalities, or bounds of one expression.
    ///
    /// Their values follow those of the constraints.
    var lookups: [Lookup] = []

    /// A bit for each column that the query uses.
    var usedColumns: UInt64

    func uses(column: Int) -> Bool { usedColumns & 1 << UInt64(column) != 0 }

    /// Returns the argument of a table-valued function, such as `topic('orders')`.
    func argument(of function: String, in values: [SQLValue]) throws -> String {
        guard let index = constraints.firstIndex(where: { $0.column == 0 }),
            case .text(let name) = values[index]
        else {
            throw QueryError(
                .invalidQuery,
                "\(function)() needs a name",
                hint: "write \(function)('NAME')"
            )
        }
        return name.text
    }
}

/// The definition of a column of a virtual table.
struct ColumnDefinition {
    let name: String
    let type: String

    /// Whether `SELECT *` omits the column.
    var isHidden = false

    /// What its values are, if `type` does not say it all.
    var kind: ValueKind?
}

/// A read-only table whose rows come from Swift.
///
/// SQLite checks every constraint again, so a cursor may return more rows than match, but never fewer.
protocol VirtualTable: AnyObject {
    var session: QuerySession { get }

    /// The columns; the first is hidden and holds the topic, keyspace or document.
    var columns: [ColumnDefinition] { get }

    /// The columns that identify a row within one topic or keyspace, and by which rows are sorted.
    var sortColumns: [Int] { get }

    /// The number of leading columns that are arguments, as in `topic('orders')`; the first is required.
    var argumentCount: Int { get }

    /// Whether a scan needs requests to the cluster.
    var isRemote: Bool { get }

    /// Estimates the fraction of the rows that remain; nil if the constraint cannot narrow a scan.
    func selectivity(of constraint: Constraint) -> Double?

    /// The most rows that a scan can have; nil if a join must not read more than its constraints leave.
    func rowCount(_ plan: ScanPlan, values: [SQLValue]) throws -> Int64?

    func makeCursor() -> any TableCursor
}

extension VirtualTable {
    var identifyingColumns: [Int] { [0] + sortColumns }

    func rowCount(_ plan: ScanPlan, values: [SQLValue]) -> Int64? { nil }

    /// A column whose type is not plainly declared, such as `value`, has the kinds that the query reads.
    func origin(ofColumn index: Int) -> Origin {
        let column = columns[index]
        if column.name == "key", isRemote { return .key(ObjectIdentifier(self)) }
        let declared: [String: ValueKind] = ["INTEGER": .number, "TEXT": .text, "BLOB": .blob]
        return (column.kind ?? declared[column.type]).map(Origin.computed)
            ?? .column(ObjectIdentifier(self), name: column.name)
    }
}

/// A position in a virtual table.
protocol TableCursor: AnyObject {
    /// Starts a scan, given a value for each of the plan's constraints; a join starts many.
    func start(_ plan: ScanPlan, values: [SQLValue]) throws

    func advance() throws

    var isAtEnd: Bool { get }

    func value(ofColumn column: Int) throws -> SQLValue

    /// Whether JSON functions embed the column's value instead of quoting it.
    func isJSON(column: Int) -> Bool
}

extension TableCursor {
    func isJSON(column: Int) -> Bool { false }
}
