public import MartletModel

/// Reads the keys of an RDB file of Redis up to 7.4, or Valkey up to 9, in pieces of a bounded size.
public struct RDBReader {
    /// A key, or a part of its elements.
    public struct Piece: Sendable, Equatable {
        public let database: UInt64
        public let key: ByteSlice

        /// Milliseconds since the Unix epoch, or zero if the key does not expire.
        public var expiresAt: Int64
        public var contents: KeyContents = .string(.empty)
        public var isFirst = true
        public var isLast = true
    }

    private enum Opcode: UInt8 {
        case slotSizes = 244
        case functions, earlyFunctions, moduleData, idleTime, frequency, property, tableSizes
        case expiryInMilliseconds, expiryInSeconds, database, end
    }

    private var input: RDBInput
    private let pieceSize: RDBLimits
    private var version: Int = 0
    private var database: UInt64 = 0
    private var current: (piece: Piece, value: RDBValueReader)?

    /// The key that is being read, for an error message.
    public private(set) var key: ByteSlice?

    /// The database in which the commands after a replica's snapshot start.
    public private(set) var streamDatabase: Int64 = 0

    /// Whether the file has been read to its end, and had a checksum.
    public private(set) var isVerified = false

    /// A piece exceeds `pieceSize` by at most one element or packed node.
    ///
    /// `nextChunk` returns the file's next bytes, or none at its end.
    public init(limits: RDBLimits, pieceSize: RDBLimits, nextChunk: @escaping () -> ByteSlice) {
        input = RDBInput(.empty, limits: limits, nextChunk: nextChunk)
        self.pieceSize = pieceSize
    }

    /// The bytes that have been read.
    public var position: Int { input.position }

    /// Returns nil after the last piece, once the checksum has matched.
    public mutating func next() throws(RDBError) -> Piece? {
        if current == nil { current = try nextKey() }
        guard var (piece, value) = current.take() else { return nil }
        piece.contents = try value.piece(of: pieceSize, from: &input)
        piece.isLast = value.isFinished
        if !piece.isLast {
            current = (piece, value)
            current?.piece.isFirst = false
        }
        return piece
    }

    private mutating func nextKey() throws(RDBError) -> (piece: Piece, value: RDBValueReader)? {
        if input.position == 0 { version = try header() }
        key = nil
        var expiresAt: Int64 = 0
        while true {
            let byte: UInt8 = try input.byte()
            switch Opcode(rawValue: byte) {
            case .slotSizes: for _ in 0..<3 { _ = try input.length() }
            case .tableSizes: for _ in 0..<2 { _ = try input.length() }
            case .idleTime: _ = try input.length()
            case .frequency: _ = try input.byte()
            case .database: database = try input.length()
            case .expiryInMilliseconds: expiresAt = max(1, try input.integer(Int64.self))
            case .expiryInSeconds: expiresAt = max(1, 1_000 * Int64(try input.integer(Int32.self)))
            case .property:
                let (name, value) = (try input.string(), try input.string())
                if name == "repl-stream-db" { streamDatabase = max(0, value.integer ?? 0) }
            case .moduleData:
                throw .unsupported("data of the module type \(try input.moduleName())")
            case .functions, .earlyFunctions:
                // The source starts with a line such as `#!lua name=limits`.
                let line = try input.string().text.prefix(200).prefix { !$0.isNewline }
                throw .unsupported(
                    "the function library '\(line.split(separator: "=").last ?? "")'"
                )
            case .end:
                try finish()
                return nil
            case nil:
                let (type, name) = (try RDBType(byte, version: version), try input.string())
                key = name
                let piece = Piece(database: database, key: name, expiresAt: expiresAt)
                return (piece, try RDBValueReader(type, from: &input))
            }
        }
    }

    private mutating func header() throws(RDBError) -> Int {
        let text: String = try input.bytes(9).text
        guard let name = ["REDIS", "VALKEY"].first(where: text.hasPrefix),
            let version = Int(text.dropFirst(name.count))
        else { throw .corrupt("it does not start like an RDB file") }
        guard RDBType.isKnown(version: version) else {
            throw .unsupported("the RDB version \(version)")
        }
        return version
    }

    private mutating func finish() throws(RDBError) {
        let computed: UInt64 = input.checksum
        let stated: UInt64 = version >= 5 ? try input.integer(UInt64.self) : 0
        guard stated == computed || stated == 0 else { throw .corrupt("the checksum is wrong") }
        guard input.isAtEnd() else {
            throw .unsupported("bytes after its end, like an append-only file")
        }
        isVerified = stated != 0
    }
}
