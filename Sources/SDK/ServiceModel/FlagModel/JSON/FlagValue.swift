/// A JSON value: that of a flag, of a context's attribute or of metadata.
///
/// It can be written as a literal, such as `["plan": "pro", "seats": 12]`.
public enum FlagValue: Sendable, Equatable {
    /// JSON's `null`.
    case null

    /// `true` or `false`.
    case bool(Bool)

    /// A number that was written without a fraction or an exponent, and fits in 64 bits.
    case integer(Int64)

    /// Any other number.
    case double(Double)

    /// A string.
    case string(String)

    /// A list of values.
    case array([FlagValue])

    /// Values by name.
    case object([String: FlagValue])
}

extension FlagValue {
    package var string: String? { if case .string(let text) = self { text } else { nil } }

    package var integer: Int64? { if case .integer(let number) = self { number } else { nil } }

    package var array: [FlagValue]? { if case .array(let items) = self { items } else { nil } }

    package var object: [String: FlagValue]? {
        if case .object(let fields) = self { fields } else { nil }
    }

    package subscript(name: String) -> FlagValue? { object?[name] }

    package var isNull: Bool { if case .null = self { true } else { false } }

    /// The JSON type with its article, for messages.
    package var typeName: String {
        switch self {
        case .null: "null"
        case .bool: "a boolean"
        case .integer, .double: "a number"
        case .string: "a string"
        case .array: "an array"
        case .object: "an object"
        }
    }
}

extension FlagValue: ExpressibleByBooleanLiteral, ExpressibleByIntegerLiteral,
    ExpressibleByFloatLiteral, ExpressibleByStringInterpolation, ExpressibleByArrayLiteral,
    ExpressibleByDictionaryLiteral
{
    /// Creates a boolean.
    public init(booleanLiteral value: Bool) { self = .bool(value) }

    /// Creates an integer.
    public init(integerLiteral value: Int64) { self = .integer(value) }

    /// Creates a floating-point number.
    public init(floatLiteral value: Double) { self = .double(value) }

    /// Creates a string.
    public init(stringLiteral value: String) { self = .string(value) }

    /// Creates an array.
    public init(arrayLiteral items: FlagValue...) { self = .array(items) }

    /// Creates an object, in which the last value of a repeated name counts.
    public init(dictionaryLiteral fields: (String, FlagValue)...) {
        self = .object(Dictionary(fields, uniquingKeysWith: { _, last in last }))
    }
}
