internal import MartletModel
internal import MartletOperations
internal import MartletResources

/// Derives the JSON Schemas of `Decodable` types, by recording what they ask a decoder for.
final class BodySchemas {
    /// The schemas that the document has a name for, as far as they have been met.
    private(set) var named: JSONValue = [
        "QuotaName": ["enum": .strings(QuotaLimits.names(ofUser: false))],
        "ACL": ["x-operations": .object(BodySchemas.operationsByType)],
    ]

    /// The operations that have an effect, from which the console builds its form.
    private static let operationsByType = ACLRule.ResourceType.checked.map {
        JSONValue.Member($0.rawValue, .strings($0.operations.map(\.rawValue)))
    }

    /// The names in the document, by those in Swift.
    private var names: [String: String] = [:]

    /// A written schema stands for the Swift type of its name, or for its `x-swift-type`.
    init(naming written: JSONValue) {
        for schema in written.members ?? [] {
            names[schema.value["x-swift-type"]?.string ?? schema.key] = schema.key
        }
    }

    /// The objects of a request allow no other properties.
    func schema(of type: any Decodable.Type, isRequest: Bool) throws -> JSONValue {
        try describe(type, isRequest: isRequest).schema
    }

    /// Also returns some value of the type, with which the enclosing type's initializer can go on.
    fileprivate func describe(
        _ type: any Decodable.Type,
        isRequest: Bool
    ) throws -> (schema: JSONValue, value: Any) {
        switch type {
        case is String.Type: return (["type": "string"], "")
        case is Bool.Type: return (["type": "boolean"], false)
        case is Double.Type: return (["type": "number"], 0.0)
        case let type as any BinaryInteger.Type: return (["type": "integer"], type.init())
        case let type as any SchemaContainer.Type:
            return (
                type.schema(around: try schema(of: type.element, isRequest: isRequest)), type.empty
            )
        case let type as any CaseIterable.Type:
            let cases = Self.cases(of: type)
            let words = cases.compactMap { ($0 as? any RawRepresentable<String>)?.rawValue }
            return (["type": "string", "enum": .strings(words)], cases[0])
        default: break
        }
        let recorder = SchemaRecorder(self, isRequest: isRequest)
        let value = try type.init(from: recorder)
        let fields = (type as? any DeclaredResource.Type)?.fields
        var schema: JSONValue = [
            "properties": fields.map { .object($0.map { .init($0.name, $0.schema) }) }
        ]
        schema.fill(from: recorder.schema)
        guard let name = names[Self.name(of: type)] else { return (schema, value) }
        named.fill(from: .fields([name: schema]))
        return (.reference(to: "schemas/" + name), value)
    }

    private static func cases<Word: CaseIterable>(of type: Word.Type) -> [Any] {
        type.allCases.map { $0 }
    }

    /// Such as `TrashRoutes.Row`: without the module, and the anonymous context of a private type.
    private static func name(of type: Any.Type) -> String {
        String(reflecting: type).split(separator: ".").dropFirst().filter { !$0.hasPrefix("(") }
            .joined(separator: ".")
    }
}

/// A generic type whose schema follows from its element's.
private protocol SchemaContainer {
    static var element: any Decodable.Type { get }
    static var empty: Any { get }
    static func schema(around element: JSONValue) -> JSONValue
}

extension Array: SchemaContainer where Element: Decodable {
    fileprivate static var element: any Decodable.Type { Element.self }
    fileprivate static var empty: Any { Self() }
    fileprivate static func schema(around element: JSONValue) -> JSONValue {
        ["type": "array", "items": element]
    }
}

extension Dictionary: SchemaContainer where Value: Decodable {
    fileprivate static var element: any Decodable.Type { Value.self }
    fileprivate static var empty: Any { Self() }
    fileprivate static func schema(around element: JSONValue) -> JSONValue {
        ["type": "object", "additionalProperties": element]
    }
}

extension Optional: SchemaContainer where Wrapped: Decodable {
    fileprivate static var element: any Decodable.Type { Wrapped.self }
    fileprivate static var empty: Any { Self.none as Any }
    fileprivate static func schema(around element: JSONValue) -> JSONValue {
        ["anyOf": [element, ["type": "null"]]]
    }
}

/// The decoder of one object, or of a type that is encoded as another.
private final class SchemaRecorder: Decoder, SingleValueDecodingContainer {
    struct Unsupported: Error {}

    let codingPath: [any CodingKey] = []
    let userInfo: [CodingUserInfoKey: Any] = [:]
    private let schemas: BodySchemas
    private let isRequest: Bool
    private var single: JSONValue?
    private var properties: [JSONValue.Member] = []
    private var optional: Set<String> = []

    init(_ schemas: BodySchemas, isRequest: Bool) {
        (self.schemas, self.isRequest) = (schemas, isRequest)
    }

    var schema: JSONValue {
        let required = properties.map(\.key).filter { !optional.contains($0) }
        return single ?? [
            "type": "object", "additionalProperties": isRequest ? false : nil,
            "required": required.isEmpty ? nil : .strings(required),
            "properties": .object(properties),
        ]
    }

    func container<Key>(keyedBy type: Key.Type) -> KeyedDecodingContainer<Key> {
        KeyedDecodingContainer(Properties(recorder: self))
    }

    func unkeyedContainer() throws -> any UnkeyedDecodingContainer { throw Unsupported() }
    func singleValueContainer() -> any SingleValueDecodingContainer { self }
    func decodeNil() -> Bool { false }
    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value { try record(type, as: nil) }

    private func record<Value: Decodable>(_ type: Value.Type, as name: String?) throws -> Value {
        let (schema, value) = try schemas.describe(type, isRequest: isRequest)
        if let name { properties.append(JSONValue.Member(name, schema)) } else { single = schema }
        guard let value = value as? Value else { throw Unsupported() }
        return value
    }

    private struct Properties<Key: CodingKey>: KeyedDecodingContainerProtocol {
        let recorder: SchemaRecorder
        let codingPath: [any CodingKey] = []
        let allKeys: [Key] = []

        /// Only `decodeIfPresent` asks.
        func contains(_ key: Key) -> Bool {
            recorder.optional.insert(key.snakeCaseName)
            return true
        }

        func decodeNil(forKey key: Key) -> Bool { false }

        func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
            try recorder.record(type, as: key.snakeCaseName)
        }

        func nestedContainer<Nested>(
            keyedBy: Nested.Type,
            forKey: Key
        ) throws -> KeyedDecodingContainer<Nested> { throw Unsupported() }
        func nestedUnkeyedContainer(forKey: Key) throws -> any UnkeyedDecodingContainer {
            throw Unsupported()
        }
        func superDecoder() throws -> any Decoder { throw Unsupported() }
        func superDecoder(forKey: Key) throws -> any Decoder { throw Unsupported() }
    }
}
