internal import MartletCQueryShims

/// Prepares and runs one query, on the query's thread.
struct Execution {
    private static let unknownTable = "no such table: "

    private let session: QuerySession
    private let database: Database
    private let dateFunctions: DateFunctions

    static func run(_ query: Query, _ channel: QueryChannel) throws -> QueryStatistics {
        let session = QuerySession(query, channel)
        // The joins refer to the connection, whose tables refer to the session.
        defer { session.joins = nil }
        do {
            try Execution(session).run()
        } catch is QuerySession.Stopped {
            return session.statistics
        } catch let error as SQLiteError {
            throw explain(error, as: .invalidQuery, session)
        }
        return session.statistics
    }

    private init(_ session: QuerySession) throws {
        self.session = session
        database = try Sandbox.open(limits: session.query.limits, session.channel)
        try JSONFunctions.install(in: database, session)
        try TimeCollation.install(in: database)
        for name in [Marks.numberFunction, Marks.integerFunction] {
            try database.defineFunction(name, argumentCount: 1) {
                try $0[0].asNumber(isInteger: name == Marks.integerFunction)
            }
        }
        try database.defineFunction(Marks.textFunction, argumentCount: 2) {
            session.types.note($0[0], from: .textCall($0[1]))
            return $0[0]
        }
        dateFunctions = try DateFunctions(in: database, session.types, session.query.limits)
        try TableModule.register(TopicTable(name: nil, session), as: "topic", in: database)
        try TableModule.register(KeyTable(isNamed: true, session), as: "keyspace", in: database)
        try TableModule.register(KeyTable(isNamed: false, session), as: "keys", in: database)
    }

    private func run() throws {
        let original = try prepare()
        // A column without an alias is named by its SQL text, which the collations would change.
        session.columns = original.columnNames
        let parameters = session.query.parameters
        guard original.parameterCount == parameters.count else {
            throw QueryError(
                .invalidQuery,
                "the statement has \(original.parameterCount) parameters, but \(parameters.count) "
                    + "values were given",
                hint: "put JSON paths in single quotes, such as '$.name'"
            )
        }
        let values = parameters.map(\.sqlValue)
        let statement = try prepareChecked(values)
        try statement?.bind(values)
        do {
            let rowBytesMax = session.query.limits?.valueBytesMax ?? .max
            while let row = try statement?.next(bytesMax: rowBytesMax) {
                try session.emit(row)
            }
        } catch let error as SQLiteError {
            throw Self.explain(error, as: .failed, session)
        }
        try session.flush(evenIfEmpty: session.statistics.rows == 0)
    }

    /// Prepares the statement with its marks, and starts the checks of its types.
    private func prepareChecked(_ parameters: [SQLValue]) throws -> Statement? {
        database.limit(SQLITE_LIMIT_SQL_LENGTH, to: .max)
        let plain = try Marks(session.query.sql)
        var numbered = plain
        numbered.numberPaths()
        let conditions = JoinConditions(plain.words)
        session.joins = try Joins(conditions, in: database, session.types)
        let hasTimeParameter = parameters.contains { ValueKind($0) == .time }
        func prepare(_ marks: Marks, hints: [Int: String] = [:]) throws -> Statement? {
            let sql = marks.executed(marksParameters: hasTimeParameter, hints: hints)
            let statement = try Statement(sql, in: database)
            if marks.isExplain { return statement }
            let program = try Program(of: marks.analyzed, in: database)
            let flow = try ValueFlow(program, parameters, database)
            try session.types.start(flow.uses, marks)
            dateFunctions.adapt(to: flow)
            return statement
        }
        do {
            return try prepare(numbered, hints: conditions.calls)
        } catch let error as SQLiteError where error.message.hasPrefix("no such column") {
            // A mark renames a subquery's column that has no alias.
            throw QueryError(.invalidQuery, error.message, hint: "name the column with AS")
        } catch is SQLiteError {
            // The `ORDER BY` of a `UNION` must repeat a column exactly.
            return try prepare(plain)
        }
    }

    /// Prepares the statement, and adds a table for each topic that SQLite reports as missing.
    private func prepare() throws -> Statement {
        var resolver = TopicResolver(session)
        while true {
            do {
                return try prepareOnce()
            } catch let error as SQLiteError where error.message.hasPrefix(Self.unknownTable) {
                let name = String(error.message.dropFirst(Self.unknownTable.count))
                let table = TopicTable(name: try resolver.topic(named: name), session)
                try TableModule.register(table, as: name, in: database)
            }
        }
    }

    private func prepareOnce() throws -> Statement {
        let sql = session.query.sql
        guard !sql.utf8.contains(0) else {
            throw QueryError(.invalidQuery, "the query contains a NUL character")
        }
        guard let statement = try Statement(sql, in: database) else {
            throw QueryError(.invalidQuery, "the query is empty")
        }
        guard statement.isReadOnly, !statement.columnNames.isEmpty else { throw Self.notASelect }
        let second = Result { try Statement(statement.remainder, in: database) }
        guard case .success(.none) = second else {
            throw QueryError(.invalidQuery, "a query must be a single statement")
        }
        return statement
    }

    private static let notASelect = QueryError(
        .invalidQuery,
        "only SELECT statements are allowed",
        hint: "a query cannot change data, attach files or set pragmas"
    )

    private static func explain(
        _ error: SQLiteError,
        as code: QueryError.Code,
        _ session: QuerySession
    ) -> QueryError {
        let limits = session.query.limits
        let message = error.message
        switch error.code {
        case SQLITE_AUTH: return notASelect
        case SQLITE_NOMEM:
            return limits.map { .memoryExceeded($0.memoryBytesMax) } ?? QueryError(.failed, message)
        case SQLITE_TOOBIG:
            let hint = limits.map {
                "a statement may have \($0.sqlBytesMax >> 10) KiB, and a value or row "
                    + "\($0.valueBytesMax >> 20) MiB"
            }
            return QueryError(.limitExceeded, message, hint: hint)
        case SQLITE_FULL, SQLITE_IOERR, SQLITE_CANTOPEN:
            return QueryError(
                .failed,
                "cannot use a temporary file: \(message)",
                hint: "set TMPDIR to a writable directory with enough space"
            )
        default: break
        }
        if message.hasSuffix("may not be modified") { return notASelect }
        return QueryError(code, message, hint: hint(for: message, in: session.query.sql))
    }

    private static func hint(for message: String, in sql: String) -> String? {
        if message.hasPrefix("no such column") {
            return "put text in single quotes, and read a JSON field with: value ->> 'name'"
        }
        if message.hasPrefix("near \"-\"") || message.hasPrefix("near \".\"") {
            return TopicResolver.quotingHint
        }
        let isOtherDialect = ["near ", "no such function", "unrecognized token"].contains {
            message.hasPrefix($0)
        }
        let sql = sql.lowercased()
        let mentionsTime = ["date", "time", "now(", "year", "month", "day", "hour", "epoch"]
            .contains {
                sql.firstRange(of: $0) != nil
            }
        return isOtherDialect && mentionsTime ? QueryError.timeSyntaxHint : nil
    }
}
