/// A key or value in Confluent's wire format: a zero byte, a schema ID, and the serialized data.
///
/// For Protobuf, the indexes of the message type in its file come between the ID and the data.
public struct SchemaFrame: Sendable, Hashable {
    private static let headerBytes = 5
    private static let messageIndexesMax = 100

    /// The ID of the schema with which the data was written.
    public var schemaID: Int32

    /// The path to a Protobuf message type, such as `[0]` for a file's first; nil for other formats.
    public var messageIndexes: [Int32]?

    /// The serialized data.
    public var payload: [UInt8]

    /// Creates a frame.
    ///
    /// - Parameters:
    ///   - schemaID: The ID of the schema with which the data was written.
    ///   - messageIndexes: The path to a Protobuf message type, or nil for other formats.
    ///   - payload: The serialized data.
    public init(schemaID: Int32, messageIndexes: [Int32]? = nil, payload: [UInt8]) {
        self.schemaID = schemaID
        self.messageIndexes = messageIndexes
        self.payload = payload
    }

    /// Parses a key or value.
    ///
    /// - Parameters:
    ///   - bytes: The key or value.
    ///   - format: The format of its schema, which decides whether it has message indexes.
    /// - Throws: ``MartletError`` with the code `codec`.
    public init(parsing bytes: [UInt8], as format: SchemaDefinition.Format) throws(MartletError) {
        guard let id = Self.schemaID(of: bytes) else {
            throw MartletError(.codec, "the bytes do not start with a zero byte and a schema ID")
        }
        var rest = bytes.dropFirst(Self.headerBytes)
        let indexes = format == .protobuf ? try Self.readMessageIndexes(from: &rest) : nil
        self.init(schemaID: id, messageIndexes: indexes, payload: Array(rest))
    }

    /// Reads only the schema ID of a key or value.
    ///
    /// - Parameter bytes: The key or value.
    /// - Returns: The ID, or nil if the bytes are not in the wire format.
    public static func schemaID(of bytes: [UInt8]) -> Int32? {
        guard bytes.count >= headerBytes, bytes[0] == 0 else { return nil }
        return Int32(bitPattern: bytes[1..<headerBytes].reduce(0) { $0 << 8 | UInt32($1) })
    }

    /// The key or value to produce.
    public var bytes: [UInt8] {
        var bytes: [UInt8] = [0]
        for shift in [24, 16, 8, 0] { bytes.append(UInt8(truncatingIfNeeded: schemaID >> shift)) }
        if let messageIndexes {
            // The most common path is abbreviated to an empty one.
            let path = messageIndexes == [0] ? [] : messageIndexes
            for number in [Int32(clamping: path.count)] + path { Self.write(number, to: &bytes) }
        }
        return bytes + payload
    }

    private static func write(_ number: Int32, to bytes: inout [UInt8]) {
        var zigzag = UInt32(bitPattern: number << 1 ^ number >> 31)
        while zigzag >= 0x80 {
            bytes.append(UInt8(truncatingIfNeeded: zigzag) | 0x80)
            zigzag >>= 7
        }
        bytes.append(UInt8(zigzag))
    }

    private static func readMessageIndexes(
        from rest: inout ArraySlice<UInt8>
    ) throws(MartletError) -> [Int32] {
        let count = try readIndex(from: &rest)
        guard count <= messageIndexesMax else { throw invalidIndexes }
        var indexes: [Int32] = []
        for _ in 0..<count { indexes.append(try readIndex(from: &rest)) }
        return indexes.isEmpty ? [0] : indexes
    }

    /// Reads a zigzag varint that must not be negative.
    private static func readIndex(from rest: inout ArraySlice<UInt8>) throws(MartletError) -> Int32
    {
        var zigzag: UInt64 = 0
        for shift in stride(from: 0, to: 35, by: 7) {
            guard let byte = rest.popFirst() else { break }
            zigzag |= UInt64(byte & 0x7f) << shift
            if byte >= 0x80 { continue }
            guard zigzag & 1 == 0, let index = Int32(exactly: zigzag >> 1) else { break }
            return index
        }
        throw invalidIndexes
    }

    private static var invalidIndexes: MartletError {
        MartletError(.codec, "the Protobuf message indexes are truncated or invalid")
    }
}
