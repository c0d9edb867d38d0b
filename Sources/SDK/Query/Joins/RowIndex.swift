internal import MartletCQueryShims

/// Rows by their `JoinKey`, in a temporary table that spills to a file unless the query runs in a node.
final class RowIndex {
    private let database: Database
    private let insert: Statement?

    /// The last search, which usually is also the next.
    private var search: (sql: String, statement: Statement?)?

    /// The families of the rows' keys; a row has the position of its own in the column `family`.
    private var families: [[JoinKey.Family]] = []

    /// The memory that the rows take.
    var byteCount: Int { database.cacheBytes }

    init(columnCount: Int, limits: QueryLimits?) throws {
        database = try Database()
        try Sandbox.configureTemporaryStorage(of: database, limits: limits)
        let columns = (0..<columnCount).map { "c\($0), " }.joined()
        try database.execute(
            """
            PRAGMA temp.cache_size = -\(Limits.sortKibibytes);
            BEGIN;
            CREATE TEMP TABLE rows(\(columns)place, family);
            CREATE INDEX by_place ON rows(place);
            CREATE INDEX by_family ON rows(family);
            """
        )
        let parameters = String(repeating: "?, ", count: columnCount)
        insert = try Statement("INSERT INTO rows VALUES (\(parameters)?, ?)", in: database)
    }

    func add(_ row: [SQLValue], key: JoinKey) throws {
        let family = families.firstIndex(of: key.families) ?? families.count
        if family == families.count { families.append(key.families) }
        try insert?.bind(row + [key.place.values[0], .integer(Int64(family))])
        _ = try insert?.next()
    }

    /// Returns a statement that yields the rows that SQLite has to compare with a key, in their order.
    func candidates(for key: JoinKey) throws -> Statement? {
        let undecided = families.indices.filter { family in
            !zip(families[family], key.families).allSatisfy { $0.isDecidedByHash(against: $1) }
        }
        let source = Self.source(of: key.place)
        var sql = "SELECT * FROM \(source) ORDER BY rowid"
        if !undecided.isEmpty {
            let list = undecided.map(String.init).joined(separator: ", ")
            sql =
                "SELECT * FROM rows WHERE rowid IN (SELECT rowid FROM \(source) "
                + "UNION ALL SELECT rowid FROM rows WHERE family IN (\(list))) ORDER BY rowid"
        }
        // Without the list of rowids, a scan that stops early costs less.
        let isEverything = undecided.count == families.count
        if isEverything { sql = "SELECT * FROM rows ORDER BY rowid" }
        if search?.sql != sql { search = (sql, try Statement(sql, in: database)) }
        try search?.statement?.bind(isEverything ? [] : key.place.values)
        return search?.statement
    }

    /// One bound leaves half of the rows on average, so a scan is faster than sorting them, and can stop early.
    private static func source(of place: JoinKey.Place) -> String {
        switch place {
        case .at: "rows WHERE place = ?"
        case .atLeast: "rows NOT INDEXED WHERE place >= ?"
        case .atMost: "rows NOT INDEXED WHERE place <= ?"
        case .between: "rows INDEXED BY by_place WHERE place BETWEEN ? AND ?"
        }
    }
}
