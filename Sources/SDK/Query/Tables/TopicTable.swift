internal import MartletClientCore
internal import MartletModel

/// A topic as a table, with a row for each committed record.
final class TopicTable: VirtualTable {
    enum Column: Int, CaseIterable {
        case topic, partition, offset, time, key, value, headers
        case timestamp, schemaID, keyBytes, valueBytes

        var definition: ColumnDefinition {
            switch self {
            case .topic: .init(name: "topic", type: "TEXT", isHidden: true)
            case .partition: .init(name: "partition", type: "INTEGER")
            case .offset: .init(name: "offset", type: "INTEGER")
            case .time: .init(name: "time", type: "TEXT COLLATE \(TimeCollation.name)", kind: .time)
            case .key: .init(name: "key", type: "TEXT")
            case .value: .init(name: "value", type: "TEXT COLLATE \(TimeCollation.name)")
            case .headers: .init(name: "headers", type: "TEXT")
            case .timestamp:
                .init(name: "timestamp", type: "INTEGER", isHidden: true, kind: .milliseconds)
            case .schemaID: .init(name: "schema_id", type: "INTEGER", isHidden: true)
            case .keyBytes: .init(name: "raw_key", type: "BLOB", isHidden: true)
            case .valueBytes: .init(name: "raw_value", type: "BLOB", isHidden: true)
            }
        }
    }

    let columns = Column.allCases.map(\.definition)
    let sortColumns = [Column.partition.rawValue, Column.offset.rawValue]
    let isRemote = true

    private let name: String?
    let session: QuerySession

    /// Creates the table of one topic, or for nil the function `topic('NAME')`.
    init(name: String?, _ session: QuerySession) {
        self.name = name
        self.session = session
    }

    var argumentCount: Int { name == nil ? 1 : 0 }

    func selectivity(of constraint: Constraint) -> Double? {
        switch (Column(rawValue: constraint.column), constraint.comparison) {
        case (_, .like), (_, .glob): nil
        case (.offset, .equal): 1e-5
        case (.partition, _), (.offset, _): 0.2
        case (.time, _), (.timestamp, _): 0.5
        default: nil
        }
    }

    func rowCount(_ plan: ScanPlan, values: [SQLValue]) throws -> Int64? {
        let isNamed = plan.constraints.contains { $0.column == Column.topic.rawValue }
        guard let topic = isNamed ? try plan.argument(of: "topic", in: values) : name else {
            return nil
        }
        return try session.extent(of: topic).values.map { $0.upperBound - $0.lowerBound }
            .saturatingSum
    }

    func makeCursor() -> any TableCursor { TopicCursor(topic: name, session) }
}

/// The partitions, offsets and times that a scan's constraints leave.
struct TopicBounds {
    private(set) var partitions = IntegerBounds()
    private(set) var offsets = IntegerBounds()
    private(set) var times = IntegerBounds()

    init(_ plan: ScanPlan, _ values: [SQLValue]) throws {
        for (constraint, value) in zip(plan.constraints, values) {
            switch TopicTable.Column(rawValue: constraint.column) {
            case .partition: partitions.narrow(constraint.comparison, value)
            case .offset: offsets.narrow(constraint.comparison, value)
            case .timestamp: try narrowTimestamp(constraint.comparison, value)
            case .time: try narrowTime(constraint, value)
            default: continue
            }
        }
    }

    var isEmpty: Bool { partitions.isEmpty || offsets.isEmpty || times.isEmpty }

    /// SQLite would accept the mistakes that these two reject, and return the wrong rows.
    private mutating func narrowTimestamp(
        _ comparison: Constraint.Operator,
        _ value: SQLValue
    )
        throws
    {
        if case .text(let text) = value, Double(text.text) == nil {
            throw Mistake.timeAndNumber.error(value.excerpt)
        }
        times.narrow(comparison, value)
    }

    private mutating func narrowTime(_ constraint: Constraint, _ value: SQLValue) throws {
        let comparison = constraint.comparison
        guard value != .null else { return times.narrow(comparison, value) }
        guard case .text(let text) = value else { throw Mistake.timeAndNumber.error() }
        // For `(offset, time) IN (...)`, SQLite reports the first column's collation. Equal bytes are
        // also equal times.
        let ordersTimes = constraint.ordersTimes || comparison == .equal
        let mistake =
            ordersTimes
            ? ValueKind.time.mistake(withFormat: ValueKind(value), isOrdered: comparison != .equal)
            : Self.isPrefixOfTime(text) ? nil : .pattern
        if let mistake { throw mistake.error(value.excerpt) }
        func order(_ time: ByteSlice) -> Int {
            ordersTimes ? TimeCollation.compare(time, text) : time.order(against: text)
        }
        var format = TimeText()
        times.narrow(
            comparison,
            firstNotBelow: format.firstTime { order($0) >= 0 },
            firstAbove: format.firstTime { order($0) > 0 }
        )
    }

    /// Also accepts the upper bound that SQLite makes for a `LIKE` by incrementing the last character.
    private static func isPrefixOfTime(_ text: ByteSlice) -> Bool {
        let length = text.length(matching: TimeCollation.shape)
        return length == text.count || length == text.count - 1 && text[length] <= UInt8(ascii: ";")
    }
}
