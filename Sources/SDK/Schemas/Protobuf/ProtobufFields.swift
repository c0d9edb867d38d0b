internal import MartletModel

/// The fields of an encoded Protobuf message, split by number but not yet interpreted.
struct ProtobufFields {
    enum Value {
        case varint(UInt64)
        case fixed64(UInt64)
        case fixed32(UInt32)
        case bytes(ByteSlice)
        case group(ByteSlice)
    }

    /// In the order of the encoding.
    private(set) var entries: [(number: Int, value: Value)] = []

    init(_ bytes: ByteSlice, budget: inout DecodingBudget) throws {
        var reader = ByteReader(bytes)
        while !reader.isAtEnd {
            try budget.charge()
            let tag = try reader.varint()
            entries.append((Int(tag >> 3), try Self.value(tag: tag, from: &reader, depth: 0)))
        }
    }

    init(_ bytes: ByteSlice) throws {
        var budget = DecodingBudget()
        try self.init(bytes, budget: &budget)
    }

    /// Every length-delimited value of a field.
    func slices(_ number: Int) -> [ByteSlice] {
        entries.compactMap { entry in
            if entry.number == number, case .bytes(let bytes) = entry.value { bytes } else { nil }
        }
    }

    /// Every unpacked varint value of a field.
    func integers(_ number: Int) -> [Int] {
        entries.compactMap { entry in
            guard entry.number == number, case .varint(let bits) = entry.value else { return nil }
            return Int(truncatingIfNeeded: bits)
        }
    }

    func string(_ number: Int) -> String? { slices(number).last?.text }

    func integer(_ number: Int) -> Int? { integers(number).last }

    func messages(_ number: Int) throws -> [ProtobufFields] {
        try slices(number).map(ProtobufFields.init)
    }

    private static func value(
        tag: UInt64,
        from reader: inout ByteReader,
        depth: Int
    )
        throws(DecodeError) -> Value
    {
        guard (8...UInt64(UInt32.max)).contains(tag) else { throw .malformed("field number") }
        switch tag & 7 {
        case 0: return .varint(try reader.varint())
        case 1: return .fixed64(try reader.integer())
        case 2: return .bytes(try reader.lengthPrefixed())
        case 5: return .fixed32(try reader.integer())
        case 3:
            guard depth < SchemaLimits.nesting else { throw .tooLarge("nesting of groups") }
            let start = reader.position
            while true {
                let end = reader.position
                let inner = try reader.varint()
                if inner == tag + 1 { return .group(reader.bytes[start..<end]) }
                _ = try value(tag: inner, from: &reader, depth: depth + 1)
            }
        default: throw .malformed("wire type \(tag & 7)")
        }
    }
}
