internal import MartletModel

/// Why an RDB file or a `DUMP` payload cannot be read.
public enum RDBError: Error, Equatable, Sendable, CustomStringConvertible {
    case truncated
    case corrupt(String)

    /// Names something that is valid in Redis, or may be in a later version.
    case unsupported(String)

    public var description: String {
        switch self {
        case .truncated: "it is truncated"
        case .corrupt(let cause): "it is corrupt: \(cause)"
        case .unsupported(let subject): "it has \(subject), which is not supported"
        }
    }
}

/// How much a single string, or one packed collection, may take once it is decoded.
public struct RDBLimits: Sendable {
    public let bytes: Int
    public let elements: Int

    public init(bytes: Int, elements: Int) { (self.bytes, self.elements) = (bytes, elements) }
}

/// Reads the lengths and strings of an RDB file that arrives in chunks.
///
/// It allocates only for bytes that have arrived.
struct RDBInput {
    let limits: RDBLimits

    /// The bytes that all further compressed strings together may expand to.
    var expansionBudget: Int = .max
    private let nextChunk: () -> ByteSlice
    private var chunk: ByteSlice
    private var offset = 0
    private var earlier: (byteCount: Int, checksum: UInt64) = (0, 0)

    /// `nextChunk` returns no bytes at the end.
    init(_ first: ByteSlice, limits: RDBLimits, nextChunk: @escaping () -> ByteSlice = { .empty }) {
        (chunk, self.limits, self.nextChunk) = (first, limits, nextChunk)
    }

    var position: Int { earlier.byteCount + offset }

    /// The checksum of what has been read.
    var checksum: UInt64 { CRC64.of(chunk[0..<offset], continuing: earlier.checksum) }

    mutating func isAtEnd() -> Bool {
        guard offset == chunk.count else { return false }
        let next = nextChunk()
        guard !next.isEmpty else { return true }
        earlier = (position, checksum)
        (chunk, offset) = (next, 0)
        return false
    }

    mutating func byte() throws(RDBError) -> UInt8 {
        guard !isAtEnd() else { throw .truncated }
        offset += 1
        return chunk[offset - 1]
    }

    mutating func bytes(_ count: Int) throws(RDBError) -> ByteSlice {
        if count <= chunk.count - offset {
            offset += count
            return chunk[offset - count..<offset]
        }
        var joined: [UInt8] = []
        while joined.count < count {
            guard !isAtEnd() else { throw .truncated }
            joined.append(slice: try bytes(min(count - joined.count, chunk.count - offset)))
        }
        return ByteSlice(joined)
    }

    /// A little-endian number.
    mutating func integer<Number: FixedWidthInteger>(_: Number.Type) throws(RDBError) -> Number {
        var number: Number = 0
        for shift in stride(from: 0, to: Number.bitWidth, by: 8) {
            number |= Number(truncatingIfNeeded: try byte()) << shift
        }
        return number
    }

    mutating func length() throws(RDBError) -> UInt64 { try length(startingWith: byte()) }

    mutating func string() throws(RDBError) -> ByteSlice {
        switch try byte() {
        case 0xc0: return ByteSlice(decimal: try integer(Int8.self))
        case 0xc1: return ByteSlice(decimal: try integer(Int16.self))
        case 0xc2: return ByteSlice(decimal: try integer(Int32.self))
        case 0xc3:
            let (stored, whole) = (try size(length()), try size(length()))
            guard whole <= expansionBudget else { throw .unsupported("too much compressed data") }
            expansionBudget -= whole
            return try unpack("compressed string", bytes(stored)) { (reader) throws(DecodeError) in
                try reader.lzf(expandingTo: whole)
            }
        case let first: return try bytes(size(length(startingWith: first)))
        }
    }

    /// Reads a string that holds a packed collection.
    mutating func elements(_ packing: Packing) throws(RDBError) -> [ByteSlice] {
        let countMax = limits.elements
        return try unpack("\(packing)", string()) { (reader) throws(DecodeError) in
            try reader.elements(packing, countMax: countMax)
        }
    }

    private func unpack<Value>(
        _ name: @autoclosure () -> String,
        _ bytes: ByteSlice,
        _ read: (inout ByteReader) throws(DecodeError) -> Value
    ) throws(RDBError) -> Value {
        var reader = ByteReader(bytes)
        do {
            return try read(&reader)
        } catch {
            if case .tooLarge(let subject) = error { throw .unsupported(subject) }
            throw .corrupt("a \(name()) is \(error)")
        }
    }

    private mutating func length(startingWith first: UInt8) throws(RDBError) -> UInt64 {
        switch first {
        case ..<0x40: return UInt64(first)
        case ..<0x80: return UInt64(first & 0x3f) << 8 | UInt64(try byte())
        case 0x80: return UInt64(try integer(UInt32.self).byteSwapped)
        case 0x81: return try integer(UInt64.self).byteSwapped
        default: throw .corrupt("no length starts with the byte \(first)")
        }
    }

    private func size(_ length: UInt64) throws(RDBError) -> Int {
        guard length <= limits.bytes else { throw .unsupported("a string of \(length) bytes") }
        return Int(length)
    }
}

/// The checksum of RDB files: reflected, with Jones's polynomial, and starting from zero.
enum CRC64 {
    private static let table: [UInt64] = (0..<256).map { (byte: UInt64) in
        (0..<8).reduce(byte) { sum, _ in sum >> 1 ^ (sum & 1 == 0 ? 0 : 0x95ac_9329_ac4b_c9b5) }
    }

    static func of(_ bytes: ByteSlice, continuing earlier: UInt64 = 0) -> UInt64 {
        let table: [UInt64] = table
        var sum: UInt64 = earlier
        bytes.withSpan { span in
            for index in span.indices {
                sum = table[Int(UInt8(truncatingIfNeeded: sum) ^ span[index])] ^ sum >> 8
            }
        }
        return sum
    }
}
