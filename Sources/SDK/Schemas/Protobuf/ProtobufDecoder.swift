internal import MartletModel

/// Converts a Protobuf message to JSON.
///
/// It follows Protobuf's JSON mapping with three choices that suit queries: fields keep their .proto
/// names, 64-bit integers are numbers, and fields without presence appear with their default values.
struct ProtobufDecoder {
    private typealias Field = ProtobufFile.Field
    private typealias Value = ProtobufFields.Value

    private let types: ProtobufTypes
    private var budget = DecodingBudget()

    /// Decodes Confluent's message indexes and the message that follows them.
    static func decode(_ bytes: ByteSlice, schema: ProtobufSchema) throws -> JSONValue {
        var reader = ByteReader(bytes)
        let count = Int64(zigZag: try reader.varint())
        guard count >= 0 else {
            throw DecodeError.malformed("a negative number of message indexes")
        }
        var candidates = schema.file.messages
        var name = ""
        for _ in 0..<max(count, 1) {
            // An empty list stands for the first message.
            let index = count == 0 ? 0 : Int(Int64(zigZag: try reader.varint()))
            guard candidates.indices.contains(index) else {
                throw DecodeError.malformed("the schema has no message at index \(index)")
            }
            (name, candidates) = (candidates[index].fullName, candidates[index].messages)
        }
        guard let type = schema.types.indexes[name] else {
            preconditionFailure("the table of types holds every message of the file")
        }
        var decoder = ProtobufDecoder(types: schema.types)
        return try decoder.message(type, reader.slice(reader.remaining), depth: 0)
    }

    private init(types: ProtobufTypes) { self.types = types }

    /// Decodes the message with index `type`.
    ///
    /// The recursive functions pass indexes and leave the rest to others, to keep their frames small.
    private mutating func message(_ type: Int, _ bytes: ByteSlice, depth: Int) throws -> JSONValue {
        try budget.charge(depth: depth)
        let fields = fields(of: type)
        let values = try occurrences(of: fields, in: bytes)
        var members: [JSONValue.Member] = []
        for field in fields {
            if let value = try value(of: field, values[field.number] ?? [], depth: depth + 1) {
                members.append(.init(field.name, value))
            }
        }
        return try specialForm(of: .object(members), type: type, depth: depth + 1)
    }

    private func fields(of type: Int) -> [Field] {
        types.messages[type].fields + (types.extensions[types.messages[type].fullName] ?? [])
    }

    private mutating func specialForm(
        of object: JSONValue,
        type: Int,
        depth: Int
    ) throws
        -> JSONValue
    {
        let name = types.messages[type].fullName
        if name == ".google.protobuf.Any" { return try expand(object, depth: depth) }
        return WellKnownJSON.convert(object, of: name) ?? object
    }

    /// Groups the values by field number, dropping unknown fields and overwritten members of a oneof.
    private mutating func occurrences(
        of fields: [Field],
        in bytes: ByteSlice
    ) throws
        -> [Int: [Value]]
    {
        let indexes = Dictionary(fields.indices.map { (fields[$0].number, $0) }) { $1 }
        var values: [Int: [Value]] = [:]
        var chosen: [Int: Int] = [:]
        for (number, value) in try ProtobufFields(bytes, budget: &budget).entries {
            guard let index = indexes[number], fields[index].accepts(value) else { continue }
            if let oneof = fields[index].oneof,
                let previous = chosen.updateValue(number, forKey: oneof), previous != number
            {
                values[previous] = nil
            }
            values[number, default: []].append(value)
        }
        return values
    }

    /// Returns nil for an absent field that has presence.
    private mutating func value(
        of field: Field,
        _ values: [Value],
        depth: Int
    ) throws
        -> JSONValue?
    {
        try budget.charge(bytes: field.name.utf8.count)
        guard let type = types.indexes[field.typeName] else {
            return try scalars(of: field, values)
        }
        if field.label == .repeated { return try messages(type, values, depth: depth + 1) }
        return values.isEmpty ? nil : try message(type, merged(values), depth: depth)
    }

    /// Merges the occurrences of a singular message, which concatenating their encodings does.
    private mutating func merged(_ values: [Value]) throws -> ByteSlice {
        let parts = values.compactMap(\.bytes)
        if parts.count == 1 { return parts[0] }
        try budget.charge(bytes: parts.reduce(0) { $0 + $1.count })
        return ByteSlice(parts.flatMap(\.array))
    }

    private mutating func messages(_ type: Int, _ values: [Value], depth: Int) throws -> JSONValue {
        let parts = values.compactMap(\.bytes)
        if types.messages[type].isMapEntry { return try map(fields(of: type), parts, depth: depth) }
        var items: [JSONValue] = []
        for part in parts { items.append(try message(type, part, depth: depth)) }
        return .array(items)
    }

    private mutating func map(
        _ entry: [Field],
        _ parts: [ByteSlice],
        depth: Int
    ) throws
        -> JSONValue
    {
        var members: [JSONValue.Member] = []
        var indexes: [[UInt8]: Int] = [:]
        for part in parts {
            try budget.charge(depth: depth)
            let values = try occurrences(of: entry, in: part)
            var pair: [JSONValue] = []
            for field in entry {
                let given = values[field.number] ?? [field.type.zero]
                pair.append(try value(of: field, given, depth: depth) ?? .null)
            }
            guard pair.count == 2 else { throw DecodeError.malformed("a map entry") }
            let key = pair[0].string ?? pair[0].text
            if let index = indexes[Array(key.utf8)] {
                members[index].value = pair[1]
            } else {
                indexes[Array(key.utf8)] = members.count
                members.append(.init(key, pair[1]))
            }
        }
        return .object(members)
    }

    private mutating func scalars(of field: Field, _ values: [Value]) throws -> JSONValue? {
        guard field.label == .repeated else {
            let hasPresence = field.label != nil || field.oneof != nil || field.extendee != nil
            let value = values.last ?? (hasPresence ? nil : field.type.zero)
            return try value.map { try scalar(of: field, $0) }
        }
        var items: [JSONValue] = []
        for value in values {
            guard let packed = value.bytes, field.type.zero.bytes == nil else {
                items.append(try scalar(of: field, value))
                continue
            }
            var reader = ByteReader(packed)
            while !reader.isAtEnd {
                let element: Value =
                    switch field.type.zero {
                    case .fixed32: .fixed32(try reader.integer())
                    case .fixed64: .fixed64(try reader.integer())
                    case .varint, .bytes, .group: .varint(try reader.varint())
                    }
                items.append(try scalar(of: field, element))
            }
        }
        return .array(items)
    }

    private mutating func scalar(of field: Field, _ value: Value) throws -> JSONValue {
        let bits: UInt64
        switch value {
        case .bytes(let bytes), .group(let bytes):
            try budget.charge(bytes: bytes.count)
            return field.type == .string ? JSONValue(text: bytes) : JSONValue(base64: bytes)
        case .varint(let number), .fixed64(let number): bits = number
        case .fixed32(let number): bits = UInt64(number)
        }
        try budget.charge()
        let low = UInt32(truncatingIfNeeded: bits)
        switch field.type {
        case .bool: return .bool(bits != 0)
        case .float: return JSONValue(float: Float(bitPattern: low))
        case .double: return JSONValue(float: Double(bitPattern: bits))
        case .int32, .sfixed32: return JSONValue.integer(Int32(bitPattern: low))
        case .int64, .sfixed64: return JSONValue.integer(Int64(bitPattern: bits))
        case .uint32, .fixed32: return JSONValue.integer(low)
        case .sint32: return JSONValue.integer(Int64(zigZag: UInt64(low)))
        case .sint64: return JSONValue.integer(Int64(zigZag: bits))
        case .enumeration:
            if field.typeName == ".google.protobuf.NullValue" { return .null }
            let number = Int(Int32(bitPattern: low))
            guard let name = types.enums[field.typeName]?[number] else {
                return JSONValue.integer(number)
            }
            try budget.charge(bytes: name.utf8.count)
            return .string(name)
        case .uint64, .fixed64, .string, .bytes, .message, .group: return JSONValue.integer(bits)
        }
    }

    /// Decodes the content of an `Any` if the schema contains its type.
    private mutating func expand(_ any: JSONValue, depth: Int) throws -> JSONValue {
        guard let url = any["type_url"]?.string, let encoded = any["value"]?.string else {
            return any
        }
        guard let last = url.utf8.split(separator: UInt8(ascii: "/")).last else {
            return .object([])
        }
        let name = ByteSlice(Array(last)).screenedText
        let type = JSONValue.Member("@type", .string(url))
        guard let index = types.indexes[".\(name)"],
            let bytes = Base64.decode(Array(encoded.utf8))
        else { return .object([type, .init("value", .string(encoded))]) }
        let content = try message(index, ByteSlice(bytes), depth: depth)
        let isSpecial = ["Any", "Struct", "Value"].contains { name == "google.protobuf.\($0)" }
        guard let members = content.members, !isSpecial else {
            return .object([type, .init("value", content)])
        }
        return .object([type] + members)
    }
}

extension ProtobufFields.Value {
    fileprivate var bytes: ByteSlice? {
        switch self {
        case .bytes(let bytes), .group(let bytes): bytes
        case .varint, .fixed32, .fixed64: nil
        }
    }
}

extension ProtobufFile.FieldType {
    /// The default value, in the wire type of this type.
    fileprivate var zero: ProtobufFields.Value {
        switch self {
        case .double, .fixed64, .sfixed64: .fixed64(0)
        case .float, .fixed32, .sfixed32: .fixed32(0)
        case .string, .bytes, .message: .bytes(.empty)
        case .group: .group(.empty)
        case .int32, .int64, .uint32, .uint64, .sint32, .sint64, .bool, .enumeration: .varint(0)
        }
    }
}

extension ProtobufFile.Field {
    /// Whether a value has this field's wire type; Protobuf treats any other as an unknown field.
    fileprivate func accepts(_ value: ProtobufFields.Value) -> Bool {
        switch (type.zero, value) {
        case (.varint, .varint), (.fixed32, .fixed32), (.fixed64, .fixed64), (.bytes, .bytes),
            (.group, .group):
            true
        case (.varint, .bytes), (.fixed32, .bytes), (.fixed64, .bytes): label == .repeated
        default: false
        }
    }
}
