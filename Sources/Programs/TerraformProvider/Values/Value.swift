import MartletModel

/// A value of Terraform's type system, as far as the provider's schemas use it.
enum Value: Sendable, Hashable {
    case null

    /// Not known until other resources have been applied.
    case unknown
    case bool(Bool)
    case integer(Int64)

    /// A number with a fraction or beyond 64 bits, which no attribute accepts.
    case otherNumber
    case string(String)

    /// A list or a set.
    case list([Value])

    /// A map or an object.
    case map([String: Value])

    /// A set in the order in which the provider keeps it.
    init(set strings: [String]) { self = .list(strings.sorted().map(Value.string)) }

    init(_ string: String?) { self = string.map(Value.string) ?? .null }

    init(_ number: (some BinaryInteger)?) {
        self = number.map { .integer(Int64(clamping: $0)) } ?? .null
    }

    /// Whether neither the value nor any part of it is unknown.
    var isKnown: Bool { self != .unknown && elements.allSatisfy(\.isKnown) }

    /// The values in a list, set or map.
    var elements: [Value] {
        switch self {
        case .list(let values): values
        case .map(let entries): Array(entries.values)
        default: []
        }
    }

    var string: String? { if case .string(let string) = self { string } else { nil } }
    var integer: Int64? { if case .integer(let number) = self { number } else { nil } }
    var isTrue: Bool { self == .bool(true) }

    /// The known strings of a list or set.
    var strings: [String] { elements.compactMap(\.string) }

    /// The known strings of a map.
    var stringMap: [String: String] {
        if case .map(let entries) = self { entries.compactMapValues(\.string) } else { [:] }
    }
}

/// Terraform stores state as JSON.
extension Value {
    init(json: JSONValue) throws {
        switch json {
        case .null: self = .null
        case .bool(let flag): self = .bool(flag)
        case .number: self = .integer(try BoundedDecoder().decode(Int64.self, from: json))
        case .string(let string): self = .string(string)
        case .array(let items): self = .list(try items.map(Value.init(json:)))
        case .object: self = .map(try json.fields.mapValues(Value.init(json:)))
        }
    }

    /// The parts that are known, for the kinds that attributes have; nil for null.
    var json: JSONValue? {
        switch self {
        case .null, .unknown, .otherNumber: nil
        case .bool(let flag): .bool(flag)
        case .integer(let number): .integer(number)
        case .string(let string): .string(string)
        case .list(let values): .array(values.compactMap(\.json))
        case .map(let entries): .fields(entries.compactMapValues(\.json))
        }
    }
}

/// The attributes of a configuration, a plan or a state; one that is missing is null.
struct Object: Sendable, Equatable, ExpressibleByDictionaryLiteral {
    private(set) var attributes: [String: Value]

    init(dictionaryLiteral elements: (String, Value)...) {
        attributes = Dictionary(uniqueKeysWithValues: elements)
    }

    /// Nil for a resource that does not exist, which Terraform represents as null.
    init?(_ value: Value) {
        guard case .map(let attributes) = value else { return nil }
        self.attributes = attributes
    }

    subscript(name: String) -> Value {
        get { attributes[name] ?? .null }
        set { attributes[name] = newValue }
    }

    /// A copy in which the attributes that `other` has are replaced.
    func merging(_ other: Object) -> Object {
        var merged = self
        merged.attributes.merge(other.attributes) { $1 }
        return merged
    }
}
