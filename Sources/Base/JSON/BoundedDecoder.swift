/// Decodes `Decodable` types from untrusted JSON, on which Foundation's decoder can trap.
///
/// Like that decoder it accepts trailing commas, a byte order mark, UTF-16 and UTF-32, and uses the first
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
        try JSONValue(parsing: Self.utf8(Array(bytes)), options: options)
    }

    /// Converts from the encoding that a byte order mark or the first zeros show (RFC 4627, section 3).
    ///
    /// Invalid text is returned unchanged, for the reader to reject.
    static func utf8(_ bytes: [UInt8]) -> [UInt8] {
        if bytes.starts(with: [0xef, 0xbb, 0xbf]) { return Array(bytes.dropFirst(3)) }
        guard bytes.count >= 4, bytes[0] == 0 || bytes[1] == 0 || bytes[0] >= 0xfe else {
            return bytes
        }
        let isBigEndian = bytes[0] == 0 || bytes[0] == 0xfe
        let width = bytes[0] | bytes[1] == 0 || bytes[2] | bytes[3] == 0 ? 4 : 2
        guard bytes.count.isMultiple(of: width) else { return bytes }
        var units = [UInt32](repeating: 0, count: bytes.count / width)
        for (index, byte) in bytes.enumerated() {
            let place = isBigEndian ? width - 1 - index % width : index % width
            units[index / width] |= UInt32(byte) << (8 * place)
        }
        if units.first == 0xfeff { units.removeFirst() }
        let text =
            width == 4
            ? String(validating: units, as: UTF32.self)
            : String(validating: units.map { UInt16($0) }, as: UTF16.self)
        return text.map { Array($0.utf8) } ?? bytes
    }
}
