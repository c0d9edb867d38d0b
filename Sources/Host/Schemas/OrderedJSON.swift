/// A JSON value that keeps the order of object members and the exact text of numbers.
///
/// Canonical schema text depends on both, and decoded records contain 64-bit integers and decimals.
public enum OrderedJSON: Sendable, Hashable {
    case null
    case bool(Bool)
    /// A valid JSON number literal.
    case number(String)
    case string(String)
    case array([OrderedJSON])
    case object([Member])

    public struct Member: Sendable, Hashable {
        public var key: String
        public var value: OrderedJSON

        public init(_ key: String, _ value: OrderedJSON) {
            self.key = key
            self.value = value
        }
    }

    /// Parses UTF-8 text within `SchemaLimits`; of duplicate keys, the last value is kept.
    public init(parsing bytes: some Collection<UInt8>) throws(SchemaError) {
        self = try JSONParser.parse(Array(bytes), allowsComments: false)
    }

    /// The value of an object's member, found by linear search.
    public subscript(key: String) -> OrderedJSON? { members?.first { $0.key == key }?.value }

    public var string: String? { if case .string(let text) = self { text } else { nil } }

    public var elements: [OrderedJSON]? { if case .array(let items) = self { items } else { nil } }

    public var members: [Member]? { if case .object(let members) = self { members } else { nil } }

    /// Compact JSON text.
    public var text: String { String(decoding: utf8, as: UTF8.self) }

    /// Compact JSON text as UTF-8.
    public var utf8: [UInt8] {
        var output: [UInt8] = []
        write(to: &output)
        return output
    }

    var integer: Int64? { if case .number(let text) = self { Int64(text) } else { nil } }

    var double: Double? { if case .number(let text) = self { Double(text) } else { nil } }

    /// The elements of an array that contains only strings.
    var strings: [String]? {
        guard let elements else { return nil }
        let strings = elements.compactMap(\.string)
        return strings.count == elements.count ? strings : nil
    }

    var withSortedKeys: OrderedJSON {
        switch self {
        case .array(let items): .array(items.map(\.withSortedKeys))
        case .object(let members):
            .object(
                members.map { Member($0.key, $0.value.withSortedKeys) }.sorted { $0.key < $1.key }
            )
        case .null, .bool, .number, .string: self
        }
    }

    private func write(to output: inout [UInt8]) {
        switch self {
        case .null: output += "null".utf8
        case .bool(let value): output += (value ? "true" : "false").utf8
        case .number(let text): output += text.utf8
        case .string(let text): Self.write(text, to: &output)
        case .array(let items):
            output.append(UInt8(ascii: "["))
            for index in items.indices {
                if index > 0 { output.append(UInt8(ascii: ",")) }
                items[index].write(to: &output)
            }
            output.append(UInt8(ascii: "]"))
        case .object(let members):
            output.append(UInt8(ascii: "{"))
            for index in members.indices {
                if index > 0 { output.append(UInt8(ascii: ",")) }
                Self.write(members[index].key, to: &output)
                output.append(UInt8(ascii: ":"))
                members[index].value.write(to: &output)
            }
            output.append(UInt8(ascii: "}"))
        }
    }

    private static func write(_ text: String, to output: inout [UInt8]) {
        output.append(UInt8(ascii: "\""))
        for byte in text.utf8 {
            switch byte {
            case UInt8(ascii: "\""), UInt8(ascii: "\\"): output += [UInt8(ascii: "\\"), byte]
            case 0x08: output += "\\b".utf8
            case 0x09: output += "\\t".utf8
            case 0x0a: output += "\\n".utf8
            case 0x0c: output += "\\f".utf8
            case 0x0d: output += "\\r".utf8
            case ..<0x20: output += "\\u\(String(byte, radix: 16).uppercased().zeroPadded(4))".utf8
            default: output.append(byte)
            }
        }
        output.append(UInt8(ascii: "\""))
    }
}
