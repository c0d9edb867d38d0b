#if canImport(FoundationEssentials)
internal import FoundationEssentials
#else
internal import Foundation
#endif

/// Presents one parsed value to a `Decodable` type.
struct ValueDecoder: Decoder, SingleValueDecodingContainer {
    /// A linked list, so that the cost of a value does not grow with its depth.
    indirect enum Path {
        case root
        case step(Path, any CodingKey)
    }

    /// The length of an RFC 3339 time with nanoseconds and an offset.
    private static let dateBytesMax = 35

    let value: JSONValue
    let path: Path
    let keys: BoundedDecoder.Keys
    var isDictionary = false

    var userInfo: [CodingUserInfoKey: Any] { [:] }

    var codingPath: [any CodingKey] {
        var (steps, rest) = ([any CodingKey](), path)
        while case .step(let parent, let key) = rest {
            steps.append(key)
            rest = parent
        }
        return steps.reversed()
    }

    func container<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
        guard var members = value.members else { throw mismatch([String: Any].self) }
        if keys == .snakeCase, !isDictionary {
            members = members.map { .init(Self.camelCase($0.key), $0.value) }
        }
        return KeyedDecodingContainer(ObjectContainer(parent: self, table: MemberTable(members)))
    }

    func unkeyedContainer() throws -> any UnkeyedDecodingContainer {
        guard let elements = value.elements else { throw mismatch([Any].self) }
        return ArrayContainer(parent: self, elements: elements)
    }

    func singleValueContainer() -> any SingleValueDecodingContainer { self }

    func decodeNil() -> Bool { value == .null }

    func decode(_ type: Bool.Type) throws -> Bool {
        guard case .bool(let flag) = value else { throw mismatch(type) }
        return flag
    }

    func decode(_ type: String.Type) throws -> String {
        guard let text = value.string else { throw mismatch(type) }
        return text
    }

    func decode<Number: Decodable & FixedWidthInteger>(_ type: Number.Type) throws -> Number {
        guard case .number = value else { throw mismatch(type) }
        return try valid(value.exactly(type))
    }

    func decode<Number: Decodable & FloatingPoint & LosslessStringConvertible>(
        _ type: Number.Type
    ) throws -> Number {
        guard case .number(let text) = value else { throw mismatch(type) }
        return try valid(Number(text).flatMap { $0.isFinite ? $0 : nil })
    }

    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        if type == Data.self {
            return try valid(Data(base64Encoded: decode(String.self)) as? Value)
        }
        if type == Date.self { return try valid(date() as? Value) }
        var decoder = self
        decoder.isDictionary =
            keys == .snakeCase && value.members != nil && type is any StringDictionary.Type
        return try Value(from: decoder)
    }

    fileprivate func child(_ value: JSONValue, at key: any CodingKey) -> ValueDecoder {
        ValueDecoder(value: value, path: .step(path, key), keys: keys)
    }

    fileprivate func context(_ message: String) -> DecodingError.Context {
        DecodingError.Context(codingPath: codingPath, debugDescription: message)
    }

    private func date() throws -> Date? {
        let text = try decode(String.self)
        return text.utf8.count <= Self.dateBytesMax
            ? try? Date.ISO8601FormatStyle().parse(text) : nil
    }

    private func valid<Value>(_ converted: Value?) throws -> Value {
        guard let converted else {
            throw DecodingError.dataCorrupted(context("not a valid \(Value.self)"))
        }
        return converted
    }

    private func mismatch(_ type: Any.Type) -> DecodingError {
        let context = context("expected \(type)")
        return decodeNil() ? .valueNotFound(type, context) : .typeMismatch(type, context)
    }

    private static func camelCase(_ name: String) -> String {
        let (underscore, lowercase) = (UInt8(ascii: "_"), UInt8(ascii: "a")...UInt8(ascii: "z"))
        guard name.utf8.contains(underscore) else { return name }
        var bytes: [UInt8] = []
        for byte in name.utf8 {
            if bytes.count > 1, bytes.last == underscore {
                bytes[bytes.count - 1] = lowercase.contains(byte) ? byte - 0x20 : byte
            } else {
                bytes.append(byte)
            }
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}

private protocol StringDictionary {}

extension Dictionary: StringDictionary where Key == String {}

private struct ObjectContainer<Key: CodingKey>: KeyedDecodingContainerProtocol {
    let parent: ValueDecoder
    let table: MemberTable

    var codingPath: [any CodingKey] { parent.codingPath }
    var allKeys: [Key] { table.members.compactMap { Key(stringValue: $0.key) } }

    func contains(_ key: Key) -> Bool { table[key.stringValue] != nil }

    func decodeNil(forKey key: Key) throws -> Bool { try child(key).decodeNil() }

    func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
        try child(key).decode(type)
    }

    func nestedContainer<Inner: CodingKey>(
        keyedBy type: Inner.Type,
        forKey key: Key
    ) throws -> KeyedDecodingContainer<Inner> {
        try child(key).container(keyedBy: type)
    }

    func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
        try child(key).unkeyedContainer()
    }

    func superDecoder() throws -> any Decoder { try child("super".codingKey) }

    func superDecoder(forKey key: Key) throws -> any Decoder { try child(key) }

    private func child(_ key: any CodingKey) throws -> ValueDecoder {
        guard let value = table[key.stringValue] else {
            throw DecodingError.keyNotFound(key, parent.context("a field is missing"))
        }
        return parent.child(value, at: key)
    }
}

private struct ArrayContainer: UnkeyedDecodingContainer {
    let parent: ValueDecoder
    let elements: [JSONValue]
    var currentIndex = 0

    var codingPath: [any CodingKey] { parent.codingPath }
    var count: Int? { elements.count }
    var isAtEnd: Bool { currentIndex == elements.count }

    mutating func decodeNil() throws -> Bool {
        let isNull = try next { $0.decodeNil() }
        if !isNull { currentIndex -= 1 }
        return isNull
    }

    mutating func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        try next { try $0.decode(type) }
    }

    mutating func nestedContainer<Inner: CodingKey>(
        keyedBy type: Inner.Type
    ) throws -> KeyedDecodingContainer<Inner> {
        try next { try $0.container(keyedBy: type) }
    }

    mutating func nestedUnkeyedContainer() throws -> any UnkeyedDecodingContainer {
        try next { try $0.unkeyedContainer() }
    }

    mutating func superDecoder() throws -> any Decoder { try next { $0 } }

    /// Moves on only if `read` succeeds.
    private mutating func next<Value>(_ read: (ValueDecoder) throws -> Value) throws -> Value {
        guard !isAtEnd else {
            throw DecodingError.valueNotFound(Value.self, parent.context("the array is too short"))
        }
        let value = try read(parent.child(elements[currentIndex], at: currentIndex.codingKey))
        currentIndex += 1
        return value
    }
}
