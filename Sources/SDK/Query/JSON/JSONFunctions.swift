internal import MartletModel

/// Replaces SQLite's functions that parse JSON.
///
/// Its versions disagree on escaped names, NUL characters, JSON5 and abbreviated paths, and all of them
/// round large integers.
final class JSONFunctions {
    private typealias Body = (JSONDocument, _ further: [SQLResult]) throws -> SQLResult?

    private let session: QuerySession
    private unowned let database: Database

    /// A query usually reads several fields of each value.
    private var last: (text: ByteSlice, document: JSONDocument?)?
    private let fields = FieldCache()

    private init(_ session: QuerySession, _ database: Database) {
        self.session = session
        self.database = database
    }

    static func install(in database: Database, _ session: QuerySession) throws {
        let functions = JSONFunctions(session, database)
        try functions.defineReaders()
        // JSONB is opaque, so text can stand in for it.
        for prefix in ["json", "jsonb"] { try functions.defineWriters(prefix) }
        for name in ["json_each", "json_tree"] {
            let table = JSONTable(isRecursive: name == "json_tree", session, functions)
            try TableModule.register(table, as: name, in: database)
        }
    }

    /// Parses an argument, and throws unless it is JSON.
    func document(_ text: ByteSlice) throws -> JSONDocument {
        if let document = try parse(text) { return document }
        let location = session.lastValueOrigin.map { " near \($0)" } ?? ""
        guard let id = text.schemaID else {
            throw QueryError(
                .failed,
                "malformed JSON" + location,
                hint: "skip such values with: WHERE json_valid(value) AND ..."
            )
        }
        throw QueryError(
            .failed,
            "malformed JSON\(location): it names schema \(id), which is unknown or does not match it",
            hint: "import the schema with 'martlet schema import', or skip such values with: "
                + "WHERE json_valid(value) AND ..."
        )
    }

    private func parse(_ text: ByteSlice) throws -> JSONDocument? {
        if last?.text != text {
            last = nil
            try session.channel.checkCancellation()
            last = (text, try JSONDocument(text, limits: session.query.limits))
        }
        return last?.document
    }

    /// Defines a function whose first argument is a document; a count of -1 allows any arguments.
    private func define(_ name: String, _ counts: Int32..., body: @escaping Body) throws {
        for count in counts {
            try database.defineJSONFunction(name, argumentCount: count) { [self] arguments in
                guard let text = arguments.first?.value.text else { return .null }
                return try body(document(text), Array(arguments.dropFirst())) ?? .null
            }
        }
    }

    private static func find(_ path: SQLResult?, in document: JSONDocument) throws -> JSONValue? {
        guard let path else { return document.root }
        return try path.value.text.flatMap { try JSONPath($0).find(in: document.root) }
    }

    private func field(at marked: SQLValue, of text: ByteSlice) throws -> SQLValue {
        func read() throws -> SQLValue {
            let document = try document(text)
            let part = try JSONPath.find(session.types.path(marked), in: document.root)
            return try part.map(document.value)?.value ?? .null
        }
        guard session.scanCount >= Limits.scansBeforeFieldCache else { return try read() }
        return try fields.value(at: marked, of: text, read)
    }

    private func defineReaders() throws {
        try database.defineFunction("json_valid", argumentCount: 1) { [self] arguments in
            .integer(try arguments[0].text.flatMap(parse) == nil ? 0 : 1)
        }
        try define("->", 2) { try JSONPath.find($1[0].value, in: $0.root).map($0.json) }
        try database.defineFunction("->>", argumentCount: 2) { [self] arguments in
            guard let text = arguments[0].text else { return .null }
            let value = try field(at: arguments[1], of: text)
            session.types.note(value, at: arguments[1])
            return value
        }
        try define("json_type", 1, 2) { document, further in
            try Self.find(further.first, in: document).map { SQLResult(value: .text($0.typeName)) }
        }
        try define("json_array_length", 1, 2) { document, further in
            try Self.find(further.first, in: document)
                .map { SQLResult(value: .integer(Int64($0.elements?.count ?? 0))) }
        }
    }

    private func defineWriters(_ prefix: String) throws {
        try define(prefix, 1) { document, _ in try document.json(document.root) }
        try define(prefix + "_extract", -1) { [self] in try extract($1, from: $0) }
        try define(prefix + "_extract", 2) { [self] document, paths in
            let result = try extract(paths, from: document)
            session.types.note(result?.value ?? .null, at: paths[0].value)
            return result
        }
        try define(prefix + "_remove", -1) { [self] document, paths in
            var root: JSONValue? = document.root
            for path in paths {
                try session.channel.checkCancellation()
                root = try path.value.text.flatMap { try JSONPath($0).edit(root) { _ in nil } }
            }
            return try root.map(document.json)
        }
        try defineEditor(prefix + "_set") { _, new in new }
        try defineEditor(prefix + "_insert") { old, new in old ?? new }
        try defineEditor(prefix + "_replace") { old, new in old.map { _ in new } }
        try define(prefix + "_patch", 2) { [self] target, further in
            try further[0].value.text.map {
                try target.json(merge(document($0).root, into: target.root))
            }
        }
    }

    private func extract(_ paths: [SQLResult], from document: JSONDocument) throws -> SQLResult? {
        let parts = try paths.map {
            try Self.find(SQLResult(value: session.types.path($0.value)), in: document)
        }
        guard parts.count > 1 else { return try parts.first?.map(document.value) }
        var byteCount = 0
        for case let part? in parts {
            byteCount += try document.json(part).value.byteCount
            try checkSize(byteCount)
        }
        return try document.json(.array(parts.map { $0 ?? .null }))
    }

    /// SQLite checks a result's size only after it has been built, and arguments can repeat a large value.
    private func checkSize(_ byteCount: Int) throws {
        guard let limit = session.query.limits?.valueBytesMax, byteCount > limit else { return }
        throw QueryError(.limitExceeded, "a JSON value has more than \(limit >> 20) MiB")
    }

    /// Defines a function that takes pairs of a path and a value.
    private func defineEditor(
        _ name: String,
        _ change: @escaping (_ old: JSONValue?, _ new: JSONValue) -> JSONValue?
    ) throws {
        try define(name, -1) { [self] document, pairs in
            guard pairs.count.isMultiple(of: 2) else {
                throw QueryError(.invalidQuery, "\(name)() needs an odd number of arguments")
            }
            try checkSize(pairs.reduce(0) { $0 + $1.value.byteCount })
            var root: JSONValue? = document.root
            var valueCount = document.root.valueCount
            for index in stride(from: 0, to: pairs.count, by: 2) {
                guard let path = pairs[index].value.text else { continue }
                let new = try json(of: pairs[index + 1])
                valueCount += new.valueCount
                if let limit = session.query.limits?.memoryBytesMax,
                    valueCount > limit / JSONDocument.bytesPerValue
                {
                    throw QueryError.memoryExceeded(limit)
                }
                root = try JSONPath(path).edit(root) { change($0, new) }
            }
            return try root.map(document.json)
        }
    }

    private func json(of argument: SQLResult) throws -> JSONValue {
        switch argument.value {
        case .null: .null
        case .integer(let number): .integer(number)
        case .real(let number):
            .number(number.isFinite ? "\(number)" : number < 0 ? "-9e999" : "9e999")
        case .text(let text): argument.isJSON ? try document(text).root : .string(text.text)
        case .blob: throw QueryError(.failed, "JSON cannot hold BLOB values")
        }
    }

    /// Applies a merge patch (RFC 7396).
    private func merge(_ patch: JSONValue, into target: JSONValue?) throws -> JSONValue {
        guard let changes = patch.members else { return patch }
        return try changes.reduce(.object(target?.members ?? [])) { object, change in
            try session.channel.checkCancellation()
            let new =
                change.value == .null ? nil : try merge(change.value, into: object[change.key])
            return JSONPath(steps: [.member(change.key)]).edit(object) { _ in new } ?? object
        }
    }
}
