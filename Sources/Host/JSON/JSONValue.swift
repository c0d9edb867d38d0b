public import MartletYAML

/// Any JSON value.
public enum JSONValue: Codable, Sendable, Equatable {
    case null
    case flag(Bool)
    case integer(Int64)
    case number(Double)
    case text(String)
    case list([JSONValue])
    case object([String: JSONValue])

    public init(from decoder: any Decoder) throws {
        let container = try decoder.singleValueContainer()
        if container.decodeNil() {
            self = .null
        } else if let text = try? container.decode(String.self) {
            self = .text(text)
        } else if let flag = try? container.decode(Bool.self) {
            self = .flag(flag)
        } else if let integer = try? container.decode(Int64.self) {
            self = .integer(integer)
        } else if let number = try? container.decode(Double.self) {
            self = .number(number)
        } else if (try? decoder.unkeyedContainer()) != nil {
            self = .list(try container.decode([JSONValue].self))
        } else {
            self = .object(try container.decode([String: JSONValue].self))
        }
    }

    /// Converts YAML, in which only scalars without quotes can be integers or booleans.
    public init(_ node: YAMLNode) {
        switch node.content {
        case .null: self = .null
        case .sequence(let items): self = .list(items.map(JSONValue.init))
        case .mapping(let entries):
            self = .object(
                Dictionary(uniqueKeysWithValues: entries.map { ($0.key, JSONValue($0.value)) })
            )
        case .scalar(let text):
            let typed = Int64(text).map(JSONValue.integer) ?? Bool(text).map(JSONValue.flag)
            self = (node.isPlain ? typed : nil) ?? .text(text)
        }
    }

    public func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        switch self {
        case .null: try container.encodeNil()
        case .flag(let value): try container.encode(value)
        case .integer(let value): try container.encode(value)
        case .number(let value): try container.encode(value)
        case .text(let value): try container.encode(value)
        case .list(let value): try container.encode(value)
        case .object(let value): try container.encode(value)
        }
    }

    /// The path of a field that this value has and `other` lacks, such as `headers.0.nmae`.
    public func field(missingFrom other: JSONValue) -> String? {
        var pairs: [(name: String, own: JSONValue, other: JSONValue?)] = []
        if case .object(let own) = self, case .object(let other) = other {
            pairs = own.sorted { $0.key < $1.key }.map { ($0.key, $0.value, other[$0.key]) }
        } else if case .list(let own) = self, case .list(let other) = other {
            pairs = zip(own, other).enumerated().map {
                ("\($0.offset)", $0.element.0, $0.element.1)
            }
        }
        for (name, own, other) in pairs {
            guard let other else { return name }
            if let inner = own.field(missingFrom: other) { return "\(name).\(inner)" }
        }
        return nil
    }
}

extension JSONValue {
    /// The fields of an object; empty for any other value.
    public var fields: [String: JSONValue] {
        if case .object(let fields) = self { fields } else { [:] }
    }

    /// The items of a list; empty for any other value.
    public var items: [JSONValue] { if case .list(let items) = self { items } else { [] } }

    public var text: String? { if case .text(let text) = self { text } else { nil } }

    /// A string, number or boolean as text.
    public var scalarText: String? {
        switch self {
        case .text(let text): text
        case .flag(let flag): "\(flag)"
        case .integer(let integer): "\(integer)"
        case .number(let number): "\(number)"
        case .null, .list, .object: nil
        }
    }

    public subscript(name: String) -> JSONValue? { fields[name] }

    public static func texts(_ fields: [String: String]) -> JSONValue {
        .object(fields.mapValues(JSONValue.text))
    }
}

extension JSONValue: ExpressibleByStringInterpolation, ExpressibleByIntegerLiteral,
    ExpressibleByBooleanLiteral, ExpressibleByArrayLiteral, ExpressibleByDictionaryLiteral
{
    public init(stringLiteral value: String) { self = .text(value) }
    public init(integerLiteral value: Int64) { self = .integer(value) }
    public init(booleanLiteral value: Bool) { self = .flag(value) }
    public init(arrayLiteral items: JSONValue...) { self = .list(items) }

    /// Omits the fields that are nil.
    public init(dictionaryLiteral fields: (String, JSONValue?)...) {
        self = .object(Dictionary(uniqueKeysWithValues: fields).compactMapValues(\.self))
    }
}
