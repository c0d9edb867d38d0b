internal import MartletCQueryShims

/// A prepared statement, which keeps its connection open.
final class Statement {
    private let database: Database
    private let handle: OpaquePointer

    /// The text after the statement.
    let remainder: String

    /// Prepares the first statement of `sql`; nil if there are only spaces, semicolons and comments.
    init?(_ sql: String, in database: Database) throws {
        var prepared: OpaquePointer?
        remainder = try sql.withCString { text in
            var tail: UnsafePointer<CChar>?
            try database.check(sqlite3_prepare_v2(database.handle, text, -1, &prepared, &tail))
            return tail.map { String(cString: $0) } ?? ""
        }
        guard let prepared else { return nil }
        self.database = database
        handle = prepared
    }

    deinit { sqlite3_finalize(handle) }

    var isReadOnly: Bool { sqlite3_stmt_readonly(handle) != 0 }

    var parameterCount: Int { Int(sqlite3_bind_parameter_count(handle)) }

    var columnNames: [String] {
        (0..<sqlite3_column_count(handle)).map { index in
            sqlite3_column_name(handle, index).map { String(cString: $0) } ?? ""
        }
    }

    /// Restarts the statement with these values for its parameters.
    func bind(_ values: [SQLValue]) throws {
        sqlite3_reset(handle)
        for (index, value) in zip(Int32(1)..., values) {
            try database.check(value.bind(to: handle, at: index))
        }
    }

    /// Runs until the next row, and returns it; nil after the last one.
    ///
    /// Many columns can share one large value inside SQLite, so their copies have a limit of their own.
    func next(bytesMax: Int = .max) throws -> [SQLValue]? {
        let code = sqlite3_step(handle)
        if let error = database.callbackError.take() { throw error }
        guard code == SQLITE_ROW else {
            if code != SQLITE_DONE { try database.check(code) }
            return nil
        }
        var byteCount = 0
        return try (0..<sqlite3_column_count(handle)).map { column in
            // Reading an unprotected value is safe, because no other thread uses the connection.
            let value = SQLValue(sqlite3_column_value(handle, column))
            byteCount += value.byteCount
            guard byteCount <= bytesMax else {
                throw SQLiteError(code: SQLITE_TOOBIG, message: "a row is too big")
            }
            return value
        }
    }
}
