/// Decodes `Decodable` types from untrusted JSON, on which Foundation's decoder can trap.
///
/// Like that decoder it accepts trailing commas and a byte order mark, and uses the first
/// value of a repeated name. `Data` is base64, and `Date` is ISO 8601.
public struct BoundedDecoder: Sendable {
    public enum Keys: Sendable {
        case asWritten

        /// The property `dryRun` is read from `dry_run`; a dictionary's keys stay as written.
        case snakeCase
    }

    public var options = JSONOptions()
    private let keys: Keys

    public init(keys: Keys = .asWritten) {
        self.keys = keys
        options.allowsTrailingCommas = true
        options.keepsFirstDuplicate = true
    }

    /// Throws a `JSONError` for invalid text, and a `DecodingError` for values that do not fit the type.
    public func decode<Value: Decodable>(
        _ type: Value.Type,
        from bytes: some Sequence<UInt8>
    ) throws -> Value {
        try decode(type, from: parse(bytes))
    }

    public func decode<Value: Decodable>(_ type: Value.Type, from value: JSONValue) throws -> Value
    {
        try ValueDecoder(value: value, path: .root, keys: keys).decode(type)
    }

    public func parse(_ bytes: some Sequence<UInt8>) throws(JSONError) -> JSONValue {
        try JSONValue(parsing: Self.utf8(of: Array(bytes)), options: options)
    }

    static func utf8(of bytes: [UInt8]) throws(JSONError) -> [UInt8] {
        do {
            return try TextDecoder.utf8(bytes)
        } catch {
            throw JSONError(kind: .malformed, location: "line 1, column 1", message: error.rawValue)
        }
    }
}
