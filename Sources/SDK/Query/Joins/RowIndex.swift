internal import MartletCQueryShims

/// Rows by their `JoinKey`, in a temporary table that spills to a file unless the query runs in a node.
final class RowIndex {
    private let database: Database
    private let insert: Statement?
    private let selectByHash: Statement?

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
            CREATE TEMP TABLE rows(\(columns)hash, family);
            CREATE INDEX by_hash ON rows(hash);
            CREATE INDEX by_family ON rows(family);
            """
        )
        let parameters = String(repeating: "?, ", count: columnCount)
        insert = try Statement("INSERT INTO rows VALUES (\(parameters)?, ?)", in: database)
        selectByHash = try Statement(
            "SELECT * FROM rows WHERE hash = ? ORDER BY rowid",
            in: database
        )
    }

    func add(_ row: [SQLValue], key: JoinKey) throws {
        let family = families.firstIndex(of: key.families) ?? families.count
        if family == families.count { families.append(key.families) }
        try insert?.bind(row + [.integer(key.hash), .integer(Int64(family))])
        _ = try insert?.next()
    }

    /// Returns a statement that yields the rows that SQLite has to compare with a key, in their order.
    func candidates(for key: JoinKey) throws -> Statement? {
        let undecided = families.indices.filter { family in
            !zip(families[family], key.families).allSatisfy { $0.isDecidedByHash(against: $1) }
        }
        var select = selectByHash
        if !undecided.isEmpty {
            let list = undecided.map(String.init).joined(separator: ", ")
            select = try Statement(
                "SELECT * FROM rows WHERE rowid IN (SELECT rowid FROM rows WHERE hash = ? "
                    + "UNION ALL SELECT rowid FROM rows WHERE family IN (\(list))) ORDER BY rowid",
                in: database
            )
        }
        try select?.bind([.integer(key.hash)])
        return select
    }
}
