internal import MartletModel

/// A parsed argument of a JSON function, and the conversions of its parts back to SQL.
struct JSONDocument {
    /// The most that a parsed value takes besides its text.
    static let bytesPerValue = 128

    let root: JSONValue

    /// Whether invalid UTF-8 was replaced by U+FFFD, so that the other fields can still be read.
    private let isRepaired: Bool

    /// Returns nil if `text` is not JSON, and throws if it is too large to tell.
    init?(_ text: ByteSlice, limits: QueryLimits?) throws(QueryError) {
        var options = JSONOptions()
        options.depthMax = Limits.jsonDepthMax
        options.valuesMax = limits.map { $0.memoryBytesMax / Self.bytesPerValue } ?? .max
        options.keepsFirstDuplicate = true
        options.allowsLoneSurrogates = true
        let valid = [UInt8](text.text.utf8)
        isRepaired = ByteSlice(valid) != text
        do throws(JSONError) {
            root = try JSONValue(parsing: valid, options: options)
        } catch {
            guard error.kind == .tooLarge else { return nil }
            throw QueryError(.limitExceeded, "the JSON is too large: \(error.message)")
        }
    }

    /// Returns a part as JSON text.
    func json(_ part: JSONValue) throws(QueryError) -> SQLResult {
        SQLResult(value: try text(JSONWriter().text(part)), isJSON: true)
    }

    /// Returns a scalar as the SQL value of its type, and an array or object as JSON text.
    func value(_ part: JSONValue) throws(QueryError) -> SQLResult {
        switch part {
        case .null: .null
        case .bool(let flag): SQLResult(value: .integer(flag ? 1 : 0))
        case .string(let string): SQLResult(value: try text(string))
        case .number(let literal): SQLResult(value: try Self.number(literal))
        case .array, .object: try json(part)
        }
    }

    func text(_ string: String) throws(QueryError) -> SQLValue {
        guard isRepaired, string.unicodeScalars.contains("\u{fffd}") else {
            return .text(ByteSlice(string))
        }
        throw QueryError(.failed, "a JSON string is not UTF-8", hint: "select raw_value instead")
    }

    /// Rounding a large integer would make different IDs equal.
    private static func number(_ literal: String) throws(QueryError) -> SQLValue {
        if let integer = Int64(literal) { return .integer(integer) }
        if !literal.isIntegerLiteral, let real = Double(literal) { return .real(real) }
        throw QueryError(
            .failed,
            "the JSON integer \(literal.prefix(40)) does not fit in a signed 64-bit integer",
            hint: "read its digits as text with value -> 'name', or round it with "
                + "CAST(value -> 'name' AS REAL)"
        )
    }
}

extension JSONValue {
    /// The name that `json_type` returns.
    var typeName: ByteSlice {
        switch self {
        case .null: "null"
        case .bool(let flag): flag ? "true" : "false"
        case .number(let literal): literal.isIntegerLiteral ? "integer" : "real"
        case .string: "text"
        case .array: "array"
        case .object: "object"
        }
    }
}

extension String {
    fileprivate var isIntegerLiteral: Bool { !utf8.contains(where: ".eE".utf8.contains) }
}
