public import MartletModel

/// A decoded reply of one of the types that ``RESPWriter`` writes.
public enum Reply: Sendable, Equatable {
    case status(String)
    case error(String)
    case integer(Int64)

    /// Also the text of a floating-point number.
    case bulk(ByteSlice)
    case null

    /// Also a set, or a map with its keys and values in turn.
    case array([Reply])

    private static let depthMax = 16

    public init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        try self.init(from: &reader)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try Self.read(from: &reader, depth: 0)
    }

    public var integer: Int64? { if case .integer(let number) = self { number } else { nil } }

    public var bytes: ByteSlice? { if case .bulk(let bytes) = self { bytes } else { nil } }

    /// Empty unless the reply is an array.
    public var elements: [Reply] { if case .array(let elements) = self { elements } else { [] } }

    private static func read(from reader: inout ByteReader, depth: Int) throws(DecodeError) -> Reply
    {
        let type = Unicode.Scalar(try reader.byte())
        let start = reader.position
        while try reader.byte() != .carriageReturn { continue }
        let line = reader.bytes[start..<reader.position - 1]
        guard try reader.byte() == .lineFeed else { throw .malformed("line ending") }
        switch (type, line.integer) {
        case ("+", _): return .status(line.text)
        case ("-", _): return .error(line.text)
        case (",", _): return .bulk(line)
        case ("_", _), ("$", -1), ("*", -1): return .null
        case (":", let number?): return .integer(number)
        case ("$", let count?), ("=", let count?):
            let bytes = try reader.slice(Int(clamping: count))
            try reader.skip(2)
            return .bulk(bytes)
        case ("*", let count?), ("%", let count?), ("~", let count?):
            guard depth < depthMax else { throw .tooLarge("nesting of a reply") }
            guard count >= 0, count <= reader.remaining else { throw .truncated }
            var elements: [Reply] = []
            for _ in 0..<(type == "%" ? 2 * count : count) {
                elements.append(try read(from: &reader, depth: depth + 1))
            }
            return .array(elements)
        default: throw .malformed("type or length of a reply")
        }
    }
}
