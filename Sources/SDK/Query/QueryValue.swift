internal import MartletModel

/// A value in a query's result, or of one of its parameters.
public enum QueryValue: Sendable, Hashable {
    /// SQL's `NULL`.
    case null

    /// An integer; SQLite also has 0 and 1 for false and true.
    case integer(Int64)

    /// A floating-point number.
    case real(Double)

    /// Text.
    case text(String)

    /// A blob, or a key or value that is not valid UTF-8.
    case blob([UInt8])

    init(_ value: SQLValue) {
        switch value {
        case .null: self = .null
        case .integer(let number): self = .integer(number)
        case .real(let number): self = .real(number)
        case .blob(let bytes): self = .blob(bytes.array)
        case .text(let slice):
            let bytes = slice.array
            self = String(validating: bytes, as: UTF8.self).map { .text($0) } ?? .blob(bytes)
        }
    }

    /// The length of a text or blob, and 0 for other values.
    package var byteCount: Int {
        switch self {
        case .text(let text): text.utf8.count
        case .blob(let bytes): bytes.count
        case .null, .integer, .real: 0
        }
    }

    var sqlValue: SQLValue {
        switch self {
        case .null: .null
        case .integer(let number): .integer(number)
        case .real(let number): .real(number)
        case .text(let text): .text(ByteSlice(text))
        case .blob(let bytes): .blob(ByteSlice(bytes))
        }
    }
}

/// Consecutive rows of a query's result.
public struct QueryRows: Sendable, Equatable {
    /// The names of the columns, which need not be unique.
    public let columns: [String]

    /// The rows, each with a value for every column.
    public let rows: [[QueryValue]]
}

/// What a query has read and returned.
public struct QueryStatistics: Sendable, Equatable {
    /// The rows of the result.
    public internal(set) var rows = 0

    /// The records that were read from topics, including those that did not match.
    public internal(set) var recordsRead = 0

    /// The keys that were read from keyspaces.
    public internal(set) var keysRead = 0

    /// The bytes of record batches, keys and values that were received.
    public internal(set) var bytesRead = 0

    /// The offsets that retention deleted before the query reached them.
    public internal(set) var expiredOffsets: Int64 = 0

    /// The keys and values that stayed bytes because the schema they name is unknown or does not match.
    public internal(set) var undecodedValues = 0

    /// The rows that SQLite got from tables, each as often as a join came back to it.
    var rowsVisited = 0
}
