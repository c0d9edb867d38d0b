/// The key or the value of a record.
public enum RecordPart: Sendable, Hashable {
    case key, value
}

/// A schema ID that prefixes a key or a value, in Confluent's wire format: a zero byte and 32 bits.
public struct SchemaIDUse: Sendable, Hashable {
    public let part: RecordPart
    public let id: Int32

    public init(_ part: RecordPart, id: Int32) {
        self.part = part
        self.id = id
    }
}

/// The distinct schema IDs of one batch.
public struct SchemaIDUses: Sendable, Equatable {
    /// In the order of their first records.
    public private(set) var all: [SchemaIDUse] = []
    private var firstRecords: [SchemaIDUse: Int32] = [:]

    /// Consecutive records nearly always repeat an ID, which then costs no lookup.
    private var lastKeyID = Int64.max
    private var lastValueID = Int64.max

    public init() {}

    /// The position in its batch of the first record with this ID.
    public func firstRecord(with use: SchemaIDUse) -> Int32? { firstRecords[use] }

    /// Notes the ID of the key or value at `range`, or returns why it has none; a null one needs none.
    mutating func add(
        _ part: RecordPart,
        at range: Range<Int>?,
        in bytes: Span<UInt8>,
        record: Int32
    ) -> RecordFault? {
        guard let range else { return nil }
        let start = range.lowerBound
        guard range.count >= 5, bytes[start] == 0 else { return .schemaIDMissing(part) }
        var bits: UInt32 = 0
        for offset in 1...4 { bits = bits << 8 | UInt32(bytes[start + offset]) }
        guard Int64(bits) != (part == .key ? lastKeyID : lastValueID) else { return nil }
        let use = SchemaIDUse(part, id: Int32(bitPattern: bits))
        if firstRecords[use] == nil {
            let limit = RecordLimits.schemaIDsPerBatchMax
            guard all.count < limit else { return .tooManySchemaIDs(limit: limit) }
            firstRecords[use] = record
            all.append(use)
        }
        if part == .key { lastKeyID = Int64(bits) } else { lastValueID = Int64(bits) }
        return nil
    }
}
