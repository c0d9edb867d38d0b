/// Any JSON value, with the order of object members and the exact text of numbers.
///
/// Names and strings are compared as bytes. Two values are equal if their compact texts are.
public enum JSONValue: Sendable, Hashable {
    case null
    case bool(Bool)

    /// A valid JSON number literal.
    case number(String)
    case string(String)
    case array([JSONValue])
    case object([Member])

    public struct Member: Sendable, Hashable {
        public var key: String
        public var value: JSONValue

        public init(_ key: String, _ value: JSONValue) {
            self.key = key
            self.value = value
        }

        public static func == (one: Member, other: Member) -> Bool {
            ExactText(one.key) == ExactText(other.key) && one.value == other.value
        }

        public func hash(into hasher: inout Hasher) {
            hasher.combine(ExactText(key))
            hasher.combine(value)
        }
    }

    public static func integer(_ number: some BinaryInteger) -> JSONValue {
        .number(String(number))
    }

    /// An object whose members are sorted by the bytes of their names.
    public static func fields(_ fields: [String: JSONValue]) -> JSONValue {
        .object(fields.map { Member($0, $1) }.sorted { ExactText($0.key) < ExactText($1.key) })
    }

    public static func texts(_ texts: [String: String]) -> JSONValue {
        .fields(texts.mapValues { .string($0) })
    }

    public static func == (one: JSONValue, other: JSONValue) -> Bool {
        switch (one, other) {
        case (.null, .null): true
        case (.bool(let one), .bool(let other)): one == other
        case (.number(let one), .number(let other)), (.string(let one), .string(let other)):
            ExactText(one) == ExactText(other)
        case (.array(let one), .array(let other)): one == other
        case (.object(let one), .object(let other)): one == other
        default: false
        }
    }

    public func hash(into hasher: inout Hasher) { hasher.combine(JSONWriter().bytes(self)) }
}

extension JSONValue {
    /// The value of an object's member, found by linear search.
    public subscript(key: String) -> JSONValue? {
        members?.first { ExactText($0.key) == ExactText(key) }?.value
    }

    public var string: String? { if case .string(let text) = self { text } else { nil } }

    public var elements: [JSONValue]? { if case .array(let items) = self { items } else { nil } }

    public var members: [Member]? { if case .object(let members) = self { members } else { nil } }

    /// The members of an object; empty for any other value.
    ///
    /// A dictionary can hold only the first of several names that are canonically equivalent.
    public var fields: [String: JSONValue] {
        Dictionary((members ?? []).map { ($0.key, $0.value) }) { first, _ in first }
    }

    /// A number that was written without a fraction or an exponent, and fits in 64 bits.
    public var integer: Int64? { if case .number(let text) = self { Int64(text) } else { nil } }

    /// The nearest floating-point number, which is infinite for a number beyond the type's range.
    public var double: Double? { if case .number(let text) = self { Double(text) } else { nil } }

    /// A whole number in any notation, such as `1.5e3`; nil unless the type holds it exactly.
    public func exactly<Integer: FixedWidthInteger>(_ type: Integer.Type) -> Integer? {
        guard case .number(let text) = self else { return nil }
        return Integer(text) ?? JSONNumber(text).integerText.flatMap { Integer($0) }
    }

    /// A string, number or boolean as text; whole numbers have no fraction or exponent.
    public var scalarText: String? {
        switch self {
        case .string(let text): text
        case .bool(let flag): "\(flag)"
        case .number: exactly(Int64.self)?.description ?? double?.description
        case .null, .array, .object: nil
        }
    }

    /// The path of the first field that this value has and `other` lacks, such as `headers.0.nmae`.
    public func field(missingFrom other: JSONValue) -> String? {
        if let members, let others = other.members {
            let table = MemberTable(others)
            for member in members {
                guard let other = table[member.key] else { return member.key }
                if let inner = member.value.field(missingFrom: other) {
                    return "\(member.key).\(inner)"
                }
            }
        } else if let elements, let others = other.elements {
            for (index, (own, other)) in zip(elements, others).enumerated() {
                if let inner = own.field(missingFrom: other) { return "\(index).\(inner)" }
            }
        }
        return nil
    }
}

extension JSONValue: ExpressibleByStringInterpolation, ExpressibleByIntegerLiteral,
    ExpressibleByBooleanLiteral, ExpressibleByArrayLiteral, ExpressibleByDictionaryLiteral
{
    public init(stringLiteral value: String) { self = .string(value) }
    public init(integerLiteral value: Int64) { self = .integer(value) }
    public init(booleanLiteral value: Bool) { self = .bool(value) }
    public init(arrayLiteral items: JSONValue...) { self = .array(items) }

    /// Sorts the fields, and omits those that are nil.
    public init(dictionaryLiteral fields: (String, JSONValue?)...) {
        self = .fields(Dictionary(uniqueKeysWithValues: fields).compactMapValues(\.self))
    }
}

extension JSONValue: Codable {
    /// Takes the value that a `BoundedDecoder` has read, and throws for any other decoder.
    public init(from decoder: any Decoder) throws {
        guard let decoder = decoder as? ValueDecoder else {
            throw DecodingError.dataCorrupted(
                .init(codingPath: decoder.codingPath, debugDescription: "use BoundedDecoder")
            )
        }
        self = decoder.value
    }

    /// Encodes a number as a 64-bit integer or else as a floating-point number; beyond those it is null.
    public func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        if let whole = exactly(Int64.self) { return try container.encode(whole) }
        switch self {
        case .null: try container.encodeNil()
        case .bool(let flag): try container.encode(flag)
        case .number: try container.encode(double?.isFinite == true ? double : nil)
        case .string(let text): try container.encode(text)
        case .array(let items): try container.encode(items)
        case .object: try container.encode(fields)
        }
    }
}
