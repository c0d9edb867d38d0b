internal import MartletModel

/// Converts Avro's binary encoding to plain JSON, in which a union is just the value of its branch.
struct AvroDecoder {
    private let nodes: [AvroSchema.Node]
    private var reader: ByteReader
    private var budget = DecodingBudget()

    static func decode(_ bytes: ByteSlice, schema: AvroSchema) throws -> JSONValue {
        var decoder = AvroDecoder(nodes: schema.nodes, bytes: bytes)
        let value = try decoder.value(schema.root, depth: 0)
        guard decoder.reader.isAtEnd else {
            throw DecodeError.malformed("\(decoder.reader.remaining) bytes follow the value")
        }
        return value
    }

    private init(nodes: [AvroSchema.Node], bytes: ByteSlice) {
        self.nodes = nodes
        reader = ByteReader(bytes)
    }

    private mutating func value(_ type: Int, depth: Int) throws -> JSONValue {
        try budget.charge(depth: depth)
        var type = type
        if case .union(let branches) = nodes[type].kind { type = try choice(from: branches) }
        switch nodes[type].kind {
        case .primitive(let primitive): return try value(primitive, as: nodes[type].logicalType)
        case .fixed(let size): return try binary(slice(size), as: nodes[type].logicalType)
        case .enumeration(let symbols, _):
            let symbol = try choice(from: symbols)
            try budget.charge(bytes: symbol.utf8.count)
            return .string(symbol)
        case .record(let fields, _): return try record(fields, depth: depth + 1)
        case .array(let items): return try array(of: items, depth: depth + 1)
        case .map(let values): return try map(of: values, depth: depth + 1)
        case .union: preconditionFailure("the parser rejects a union inside a union")
        }
    }

    private mutating func record(_ fields: [AvroSchema.Field], depth: Int) throws -> JSONValue {
        var members: [JSONValue.Member] = []
        members.reserveCapacity(fields.count)
        for field in fields {
            try budget.charge(bytes: field.name.utf8.count)
            members.append(.init(field.name, try value(field.type, depth: depth)))
        }
        return .object(members)
    }

    private mutating func array(of type: Int, depth: Int) throws -> JSONValue {
        var items: [JSONValue] = []
        while let count = try blockCount() {
            for _ in 0..<count { items.append(try value(type, depth: depth)) }
        }
        return .array(items)
    }

    private mutating func map(of type: Int, depth: Int) throws -> JSONValue {
        var members: [JSONValue.Member] = []
        while let count = try blockCount() {
            for _ in 0..<count {
                let key = try lengthPrefixed().text
                members.append(.init(key, try value(type, depth: depth)))
            }
        }
        return .object(members)
    }

    private mutating func value(
        _ primitive: AvroSchema.Primitive,
        as logical: AvroLogicalType?
    )
        throws -> JSONValue
    {
        switch primitive {
        case .null: return .null
        case .boolean: return .bool(try reader.byte() != 0)
        case .int, .long:
            let value = try long()
            guard primitive == .long || Int32(exactly: value) != nil else {
                throw DecodeError.malformed("\(value) is out of range for an int")
            }
            return logical?.json(value) ?? JSONValue.integer(value)
        case .float: return JSONValue(float: Float(bitPattern: try reader.integer()))
        case .double: return JSONValue(float: Double(bitPattern: try reader.integer()))
        case .string: return JSONValue(text: try lengthPrefixed())
        case .bytes: return try binary(lengthPrefixed(), as: logical)
        }
    }

    private func binary(_ bytes: ByteSlice, as logical: AvroLogicalType?) -> JSONValue {
        logical?.json(bytes) ?? JSONValue(base64: bytes)
    }

    /// Returns the number of items in the next block of an array or a map, or nil at its end.
    private mutating func blockCount() throws -> UInt64? {
        let count = try long()
        // A negative count is followed by the block's size in bytes.
        if count < 0 { _ = try long() }
        return count == 0 ? nil : count.magnitude
    }

    private mutating func choice<Choice>(from choices: [Choice]) throws -> Choice {
        let index = Int(try long())
        guard choices.indices.contains(index) else {
            throw DecodeError.malformed("index \(index) of a union or an enum is out of range")
        }
        return choices[index]
    }

    private mutating func long() throws -> Int64 { Int64(zigZag: try reader.varint()) }

    private mutating func lengthPrefixed() throws -> ByteSlice { try slice(Int(long())) }

    private mutating func slice(_ count: Int) throws -> ByteSlice {
        let bytes = try reader.slice(count)
        try budget.charge(bytes: count)
        return bytes
    }
}
