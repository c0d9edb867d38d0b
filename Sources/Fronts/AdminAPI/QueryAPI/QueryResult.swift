internal import MartletModel
internal import MartletQuery

/// The response to a query: its first rows, and what it read.
struct QueryResult: Encodable, Sendable {
    private static let rowsMax = 1_000
    private static let bytesMax = 4 << 20

    /// What a value is charged beyond its text, so that many small ones count too.
    private static let valueBytes = 32

    private enum CodingKeys: CodingKey {
        case columns, rows, truncated, recordsRead, keysRead, bytesRead, durationMs
        case undecodedValues, expiredOffsets
    }

    private var columns: [String] = []
    private var rows: [[Cell]] = []
    private var truncated = false
    private var recordsRead = 0
    private var keysRead = 0
    private var bytesRead = 0
    private var durationMs = 0
    private var undecodedValues = 0
    private var expiredOffsets: Int64 = 0
    private var byteCount = 0

    /// Returns false once the result is full.
    mutating func append(_ batch: QueryRows) -> Bool {
        columns = batch.columns
        for row in batch.rows {
            guard rows.count < Self.rowsMax, byteCount < Self.bytesMax else {
                truncated = true
                return false
            }
            rows.append(row.map(Cell.init))
            byteCount += row.reduce(0) { $0 + Self.valueBytes + $1.byteCount }
        }
        return true
    }

    mutating func finish(_ statistics: QueryStatistics, after duration: Duration) {
        recordsRead = statistics.recordsRead
        keysRead = statistics.keysRead
        bytesRead = statistics.bytesRead
        undecodedValues = statistics.undecodedValues
        expiredOffsets = statistics.expiredOffsets
        durationMs = Int(duration / .milliseconds(1))
    }
}

private struct Cell: Encodable {
    /// The integers that JavaScript represents exactly.
    private static let exactIntegers: ClosedRange<Int64> = -(1 << 53 - 1)...(1 << 53 - 1)

    let value: QueryValue

    func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        switch value {
        case .null: try container.encodeNil()
        case .integer(let number) where Self.exactIntegers.contains(number):
            try container.encode(number)
        case .integer(let number): try container.encode("\(number)")
        case .real(let number) where number.isFinite: try container.encode(number)
        case .real(let number): try container.encode("\(number)")
        case .text(let text): try container.encode(text)
        case .blob(let bytes):
            try container.encode(["base64": Base64.encode(ByteSlice(bytes)).text])
        }
    }
}
