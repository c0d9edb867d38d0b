import MartletCLISupport
import MartletClientCore
import MartletHost
import MartletModel

/// Parses a record as `consume -o json` prints it.
///
/// It is strict, because a record without a value is a tombstone, which deletes its key.
struct JSONRecord {
    /// What is wrong with a line, and what was expected.
    struct Invalid: Error, Equatable {
        var problem: String
        var expected = #"each line is one JSON object, such as {"key":"a","value":"b"}"#
    }

    private static let recordFields = [
        "key", "value", "key_base64", "value_base64", "headers", "timestamp", "topic", "partition",
        "offset",
    ]
    private static let headerFields = ["name", "value", "name_base64", "value_base64"]

    private var reader: JSONReader

    /// `topic`, `partition` and `offset` describe where the record came from, and are ignored.
    static func parse(
        _ line: ArraySlice<UInt8>,
        defaults: ProducedRecord
    ) throws(Invalid) -> ProducedRecord {
        guard String(validating: line, as: UTF8.self) != nil, !line.contains(0) else {
            throw Invalid(
                problem: "invalid UTF-8",
                expected:
                    "JSON is UTF-8, or UTF-16 with a byte order mark; use value_base64 for binary data"
            )
        }
        var parser = JSONRecord(reader: JSONReader(Array(line)))
        do {
            return try parser.record(defaults)
        } catch let error as Invalid {
            throw error
        } catch {
            let start = String(decoding: line.prefix(2), as: UTF8.self)
            var invalid = Invalid(problem: "not a JSON object")
            if start.hasPrefix("[") { invalid.expected += "; to split an array: jq -c '.[]'" }
            if start == "{" { invalid.expected += "; to join indented JSON: jq -c ." }
            throw invalid
        }
    }

    private mutating func record(_ defaults: ProducedRecord) throws -> ProducedRecord {
        var record = defaults
        let found = try object(of: Self.recordFields) { name, parser in
            switch name {
            case "key", "key_base64": record.key = try parser.bytes(name)
            case "value", "value_base64": record.value = try parser.bytes(name)
            case "headers": record.headers += try parser.headers()
            case "timestamp": record.timestamp = try parser.timestamp() ?? record.timestamp
            default: try parser.reader.skipValue()
            }
        }
        guard !reader.hasMore else { throw Invalid(problem: "unexpected text after the object") }
        guard found.contains("value") else {
            throw Invalid(
                problem: "missing field 'value'",
                expected: #"every record needs a value; write "value":null for a tombstone"#
            )
        }
        return record
    }

    /// Calls `visit` to read each field's value.
    ///
    /// Returns the names found, without `_base64`.
    private mutating func object(
        of known: [String],
        _ visit: (String, inout JSONRecord) throws -> Void
    ) throws -> [String] {
        var found: [String] = []
        guard try reader.nextToken() == .object else { throw reader.failure("expected an object") }
        while let bytes = try reader.nextName() {
            let name = try reader.text(bytes)
            guard known.contains(name) else { throw Self.unknown(name, among: known) }
            let base = String(name.prefix { $0 != "_" })
            guard !found.contains(base) else { throw Invalid(problem: "duplicate field '\(base)'") }
            found.append(base)
            try visit(name, &self)
        }
        return found
    }

    private static func unknown(_ name: String, among known: [String]) -> Invalid {
        let hint =
            Suggestion.nearest(to: name, among: known).map { "did you mean '\($0)'?" }
            ?? "to write each line as a value, omit --input json"
        return Invalid(
            problem: "unknown field '\(name)'",
            expected: "the fields are \(known.joined(separator: ", ")); \(hint)"
        )
    }

    private mutating func bytes(_ name: String) throws -> ByteSlice? {
        let token = try reader.nextToken()
        if token == .null { return nil }
        guard case .string(let text) = token else {
            throw Invalid(
                problem: "'\(name)' is not a string",
                expected:
                    "expected a string or null; to quote nested JSON: jq -c '.\(name) |= tojson'"
            )
        }
        guard name.hasSuffix(RecordText.base64Suffix) else { return ByteSlice(text) }
        guard let bytes = Base64.decode(text) else {
            throw Invalid(
                problem: "'\(name)' is not valid base64",
                expected: "expected RFC 4648 base64"
            )
        }
        return ByteSlice(bytes)
    }

    private mutating func timestamp() throws -> Int64? {
        let time: Int64?
        switch try reader.nextToken() {
        case .null: return nil
        case .string(let bytes): time = UTCTime.milliseconds(try reader.text(bytes))
        case .number(let text): time = Int64(text)
        case .bool, .array, .object: time = nil
        }
        guard let time else {
            throw Invalid(
                problem: "invalid 'timestamp'",
                expected: "expected whole milliseconds since 1970, or an RFC 3339 string"
            )
        }
        return time
    }

    private mutating func headers() throws -> [(name: ByteSlice, value: ByteSlice?)] {
        let expected = #"expected "headers":[{"name":"a","value":"b"}]"#
        let token = try reader.nextToken()
        if token == .null { return [] }
        guard token == .array else {
            throw Invalid(problem: "'headers' is not an array", expected: expected)
        }
        var headers: [(name: ByteSlice, value: ByteSlice?)] = []
        while try reader.hasElement() {
            var name: ByteSlice?
            var value: ByteSlice?
            _ = try object(of: Self.headerFields) { field, parser in
                let bytes = try parser.bytes(field)
                if field.hasPrefix("name") { name = bytes } else { value = bytes }
            }
            guard let name else {
                throw Invalid(problem: "a header has no 'name'", expected: expected)
            }
            headers.append((name, value))
        }
        return headers
    }
}
