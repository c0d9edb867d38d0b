import MartletModel

// MessagePack as Terraform uses it: an unknown value is an extension, whose refinements are ignored here.
extension Value {
    /// Far more than the two levels that the schemas have; each level costs stack.
    private static let depthMax = 16

    init(messagePack bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        self = try Self.read(&reader, depth: 0)
        guard reader.isAtEnd else { throw .malformed("bytes follow the value") }
    }

    var messagePack: ByteSlice {
        var bytes: [UInt8] = []
        write(to: &bytes)
        return ByteSlice(bytes)
    }

    private static func read(_ reader: inout ByteReader, depth: Int) throws(DecodeError) -> Value {
        guard depth <= depthMax else { throw .tooLarge("more than \(depthMax) levels of values") }
        let format = try reader.byte()
        switch format {
        case 0x00...0x7f, 0xe0...0xff: return .integer(Int64(Int8(bitPattern: format)))
        case 0x80...0x8f: return try map(Int(format & 0x0f), &reader, depth)
        case 0x90...0x9f: return try list(Int(format & 0x0f), &reader, depth)
        case 0xa0...0xbf: return .string(try reader.slice(Int(format & 0x1f)).text)
        case 0xc0: return .null
        case 0xc2, 0xc3: return .bool(format == 0xc3)
        case 0xc7...0xc9:
            try reader.skip(1 + Int(reader.bigEndian(1 << (format - 0xc7))))
            return .unknown
        case 0xca, 0xcb:
            try reader.skip(4 << (format - 0xca))
            return .otherNumber
        case 0xcc...0xcf:
            let number = try reader.bigEndian(1 << (format - 0xcc))
            return Int64(exactly: number).map(Value.integer) ?? .otherNumber
        case 0xd0...0xd3:
            let count = 1 << Int(format - 0xd0)
            let unusedBits = 64 - 8 * count
            return .integer(
                Int64(bitPattern: try reader.bigEndian(count) << unusedBits) >> unusedBits
            )
        case 0xd4...0xd8:
            try reader.skip(1 + (1 << Int(format - 0xd4)))
            return .unknown
        case 0xd9...0xdb:
            return .string(try reader.slice(Int(reader.bigEndian(1 << (format - 0xd9)))).text)
        case 0xdc, 0xdd:
            return try list(Int(reader.bigEndian(2 << (format - 0xdc))), &reader, depth)
        case 0xde, 0xdf:
            return try map(Int(reader.bigEndian(2 << (format - 0xde))), &reader, depth)
        default: throw .malformed("unsupported MessagePack format \(format)")
        }
    }

    private static func list(
        _ count: Int,
        _ reader: inout ByteReader,
        _ depth: Int
    ) throws(DecodeError) -> Value {
        var values: [Value] = []
        for _ in 0..<count { values.append(try read(&reader, depth: depth + 1)) }
        return .list(values)
    }

    private static func map(
        _ count: Int,
        _ reader: inout ByteReader,
        _ depth: Int
    ) throws(DecodeError) -> Value {
        var entries: [String: Value] = [:]
        for _ in 0..<count {
            guard let key = try read(&reader, depth: depth + 1).string else {
                throw .malformed("a map's key is not a string")
            }
            entries[key] = try read(&reader, depth: depth + 1)
        }
        return .map(entries)
    }

    /// Uses the widest format of each type, which is valid for every value.
    private func write(to bytes: inout [UInt8]) {
        func header(_ format: UInt8, _ number: some BinaryInteger, width: Int = 4) -> [UInt8] {
            [format] + (0..<width).reversed().map { UInt8(truncatingIfNeeded: number >> (8 * $0)) }
        }
        switch self {
        case .null, .otherNumber: bytes.append(0xc0)
        case .unknown: bytes += [0xd4, 0, 0]
        case .bool(let flag): bytes.append(flag ? 0xc3 : 0xc2)
        case .integer(let number): bytes += header(0xd3, number, width: 8)
        case .string(let string): bytes += header(0xdb, string.utf8.count) + string.utf8
        case .list(let values):
            bytes += header(0xdd, values.count)
            for value in values { value.write(to: &bytes) }
        case .map(let entries):
            bytes += header(0xdf, entries.count)
            for (key, value) in entries.sorted(by: { $0.key < $1.key }) {
                Value.string(key).write(to: &bytes)
                value.write(to: &bytes)
            }
        }
    }
}

extension ByteReader {
    fileprivate mutating func bigEndian(_ count: Int) throws(DecodeError) -> UInt64 {
        try slice(count).array.reduce(0) { $0 << 8 | UInt64($1) }
    }
}
