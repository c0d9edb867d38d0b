internal import MartletCQueryShims

/// Opens the connection in which a query runs: it can only read the tables that it is given.
enum Sandbox {
    /// Loading code, and the helpers of the table modules that are not available.
    private static let deniedFunctions: Set = [
        "load_extension", "fts3_tokenizer", "fts5", "rtreecheck", "rtreedepth", "rtreenode",
    ]

    /// SQLite cannot interrupt a function, and these can run for minutes on short arguments.
    private static let unboundedFunctions: Set = ["printf", "format", "unhex"]

    /// The functions whose time grows with the product of their first two arguments' lengths.
    private static let quadraticFunctions: [(name: String, argumentCount: Int32)] = [
        ("instr", 2), ("replace", 3), ("trim", 2), ("ltrim", 2), ("rtrim", 2), ("like", 2),
        ("like", 3), ("glob", 2),
    ]

    /// The largest such product in a node, which takes some tenths of a second.
    private static let lengthProductMax = 64 << 20

    /// Each call of a linear function on a large value takes milliseconds.
    private static let limitedInstructionsPerCheck: Int32 = 20

    /// Bounds the compiled statement, which nested common table expressions make grow exponentially.
    private static let limitedInstructionsMax = 25_000

    static func open(limits: QueryLimits?, _ channel: QueryChannel) throws -> Database {
        if let limits, !martlet_sqlite_limit_thread_memory(limits.memoryBytesMax) {
            throw QueryError(
                .failed,
                "cannot limit a query's memory: the process uses SQLite itself"
            )
        }
        let database = try connect()
        try configureTemporaryStorage(of: database, limits: limits)
        if let limits {
            try guardQuadraticFunctions(of: database, limits, channel)
            database.limit(SQLITE_LIMIT_LENGTH, to: limits.valueBytesMax)
            database.limit(SQLITE_LIMIT_SQL_LENGTH, to: limits.sqlBytesMax)
            database.limit(SQLITE_LIMIT_VDBE_OP, to: limitedInstructionsMax)
        } else {
            try database.execute("PRAGMA cache_size = -\(Limits.sortKibibytes)")
        }
        database.poll(
            everyInstructions: limits == nil
                ? Limits.instructionsPerCheck : limitedInstructionsPerCheck,
            channel.checkCancellation
        )
        let deniedInNode = deniedFunctions.union(unboundedFunctions)
        database.allowOnlyReading(deniedFunctions: limits == nil ? deniedFunctions : deniedInNode)
        return database
    }

    /// A node's disks hold no tenant's data unencrypted or outside its quota.
    static func configureTemporaryStorage(of database: Database, limits: QueryLimits?) throws {
        try database.execute("PRAGMA temp_store = \(limits == nil ? "FILE" : "MEMORY")")
    }

    /// `LIKE` is case-sensitive, as in standard SQL, which lets a pattern's prefix select a key range.
    private static func connect() throws -> Database {
        let database = try Database()
        try database.execute("PRAGMA case_sensitive_like = ON")
        return database
    }

    /// Replaces each function by one that checks the lengths, and calls the original in a second connection.
    private static func guardQuadraticFunctions(
        of database: Database,
        _ limits: QueryLimits,
        _ channel: QueryChannel
    ) throws {
        let originals = try connect()
        originals.limit(SQLITE_LIMIT_LENGTH, to: limits.valueBytesMax)
        for (name, count) in quadraticFunctions {
            let parameters = Array(repeating: "?", count: Int(count)).joined(separator: ", ")
            let original = try Statement("SELECT \(name)(\(parameters))", in: originals)
            try database.defineFunction(name, argumentCount: count) { arguments in
                try channel.checkCancellation()
                guard arguments[0].byteCount * arguments[1].byteCount <= lengthProductMax else {
                    throw QueryError(
                        .limitExceeded,
                        "the arguments of \(name)() are too long",
                        hint: "run the query with 'martlet query'"
                    )
                }
                try original?.bind(arguments)
                return try original?.next()?.first ?? .null
            }
        }
    }
}
