/// One place in a statement that scans a table for the rows that match a value, perhaps many times.
///
/// The second scan starts an index. Each scan gets its candidates from there, and then continues reading
/// the table into it, so `EXISTS` and `LIMIT` read no further than they need.
final class Join {
    /// The fetched bytes that cost as much as reading a row.
    private static let bytesPerRow: Int64 = 256

    private let plan: ScanPlan
    private let table: any VirtualTable

    /// The columns that the index keeps.
    private let columns: [Int]

    /// For each of the plan's constraints, its value in all scans so far; nil if that has varied.
    private var scope: [SQLValue?]?

    /// The rows that scans without the index have read, with the cost of starting them.
    var rowsScanned: Int64 = 0

    /// The index, and the cursor at the last row that it has got.
    private var indexed: (rows: RowIndex, source: any TableCursor)?
    private var isTooLarge = false
    private var candidates: Statement?
    private var isSourceUnread = false

    var byteCount: Int { indexed?.rows.byteCount ?? 0 }

    init(_ plan: ScanPlan, _ table: any VirtualTable) {
        (self.plan, self.table) = (plan, table)
        columns = table.columns.indices.filter {
            plan.uses(column: $0) || table.identifyingColumns.contains($0)
        }
    }

    /// Starts a scan of the index; returns false if the table has to be scanned instead.
    func start(values: [SQLValue], _ joins: Joins) throws -> Bool {
        guard try prepareIndex(for: Array(values.prefix(plan.constraints.count))) else {
            return false
        }
        let probe = Array(values.suffix(plan.lookups.count))
        candidates = try joins.key(of: probe, for: plan.lookups, isProbe: true).flatMap {
            try indexed?.rows.candidates(for: $0)
        }
        return true
    }

    /// Counts the start of a scan without the index, which fetches a whole batch even for one row.
    func noteStart(bytesRead: Int64) {
        rowsScanned += Int64(TableModule.startCost) + bytesRead / Self.bytesPerRow
    }

    private func prepareIndex(for values: [SQLValue]) throws -> Bool {
        let common: [SQLValue?] = zip(scope ?? values, values).map { $0 == $1 ? $0 : nil }
        let isFirst = scope == nil
        if isTooLarge || common != scope { (scope, indexed, candidates) = (common, nil, nil) }
        guard indexed == nil else { return true }
        guard !isFirst, !isTooLarge else { return false }
        var wider = plan
        wider.constraints = zip(plan.constraints, common).filter { $1 != nil }.map(\.0)
        if wider.constraints != plan.constraints {
            // Narrow scans go on until they have cost as much as reading everything.
            // Bounds may leave more candidates than such a scan has rows.
            guard plan.lookups.allSatisfy({ $0.relation == .equal }),
                let count = try table.rowCount(wider, values: common.compactMap(\.self)),
                rowsScanned >= count
            else { return false }
        }
        let source = table.makeCursor()
        try source.start(wider, values: common.compactMap(\.self))
        let rows = try RowIndex(columnCount: columns.count, limits: table.session.query.limits)
        (indexed, isSourceUnread) = ((rows, source), true)
        return true
    }

    /// Returns the scan's next row, with `NULL` in the columns that the statement does not use.
    func next(_ joins: Joins) throws -> [SQLValue]? {
        if let stored = try candidates?.next() { return row(from: stored) }
        candidates = nil
        guard let (rows, source) = indexed, !source.isAtEnd else { return nil }
        if !isSourceUnread { try source.advance() }
        isSourceUnread = false
        guard !source.isAtEnd else { return nil }
        let stored = try columns.map(source.value)
        let row = row(from: stored)
        let values = plan.lookups.map { row[$0.column] }
        if !isTooLarge, let key = try joins.key(of: values, for: plan.lookups, isProbe: false) {
            try rows.add(stored, key: key)
            // The other half is for sorts and groupings.
            isTooLarge =
                table.session.query.limits.map { joins.byteCount > $0.memoryBytesMax / 2 } == true
        }
        return row
    }

    private func row(from stored: [SQLValue]) -> [SQLValue] {
        var row = [SQLValue](repeating: .null, count: table.columns.count)
        for (column, value) in zip(columns, stored) { row[column] = value }
        return row
    }
}
