internal import MartletBytes

/// Limits the paths of the JSON functions that create what their path names.
///
/// SQLite recurses for each step that it creates, so a long path overflows the stack. A path may come
/// from a record.
enum JSONPathGuard {
    static let functions: Set = ["json_set", "json_insert", "jsonb_set", "jsonb_insert"]

    /// The deepest JSON that SQLite 3.42 and later can parse.
    private static let stepsMax = 1_000

    /// Replaces each function by one that checks its paths, and calls the original in `originals`.
    static func install(in database: Database, originals: Database) throws {
        // The `jsonb_` forms need SQLite 3.45.
        for name in functions where (try? Statement("SELECT \(name)('{}')", in: originals)) != nil {
            var statements: [[Bool]: Statement] = [:]
            try database.defineJSONFunction(name) { arguments, areJSON in
                for index in stride(from: 1, to: arguments.count, by: 2) {
                    try check(path: arguments[index], of: name)
                }
                if statements[areJSON] == nil {
                    // Binding a value drops the subtype that marks it as JSON, and json() restores it.
                    let parameters = areJSON.map { $0 ? "json(?)" : "?" }.joined(separator: ", ")
                    statements[areJSON] = try Statement(
                        "SELECT \(name)(\(parameters))",
                        in: originals
                    )
                }
                try statements[areJSON]?.bind(arguments)
                return try statements[areJSON]?.next()?.first ?? .null
            }
        }
    }

    private static func check(path: SQLValue, of function: String) throws(QueryError) {
        switch path {
        case .null, .integer, .real: return
        case .text(let bytes), .blob(let bytes):
            let steps = bytes.array.count { $0 == UInt8(ascii: ".") || $0 == UInt8(ascii: "[") }
            guard steps > stepsMax else { return }
            throw QueryError(
                .limitExceeded,
                "a path of \(function)() has more than \(stepsMax) steps"
            )
        }
    }
}
