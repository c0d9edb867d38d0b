internal import MartletClientCore
internal import MartletModel

/// Reads a table through the index of a `Join` where there is one, and otherwise directly.
final class JoinCursor: TableCursor {
    private enum State {
        case scanning(Join?)

        /// The row is nil at the end.
        case searching(Join, Joins, row: [SQLValue]?)
    }

    private let table: any VirtualTable
    private let direct: any TableCursor
    private var state = State.scanning(nil)

    init(_ table: any VirtualTable) {
        self.table = table
        direct = table.makeCursor()
    }

    var isAtEnd: Bool {
        if case .searching(_, _, let row) = state { row == nil } else { direct.isAtEnd }
    }

    func start(_ plan: ScanPlan, values: [SQLValue]) throws {
        state = .scanning(nil)
        table.session.scanCount += 1
        if !plan.lookups.isEmpty, let joins = table.session.joins {
            // Values of different types are all candidates, so finding that mistake early saves their comparisons.
            try table.session.types.verify()
            let join = joins.join(for: plan, of: table)
            if try join.start(values: values, joins) {
                state = .searching(join, joins, row: try join.next(joins))
                return
            }
            state = .scanning(join)
        }
        let bytesRead = table.session.statistics.bytesRead
        try direct.start(plan, values: Array(values.prefix(plan.constraints.count)))
        if case .scanning(let join?) = state {
            join.noteStart(bytesRead: Int64(table.session.statistics.bytesRead - bytesRead))
        }
    }

    func advance() throws {
        table.session.statistics.rowsVisited += 1
        switch state {
        case .scanning(let join):
            join?.rowsScanned += 1
            try direct.advance()
        case .searching(let join, let joins, _):
            state = .searching(join, joins, row: try join.next(joins))
        }
    }

    func value(ofColumn column: Int) throws -> SQLValue {
        guard case .searching(_, _, let row?) = state else {
            return try direct.value(ofColumn: column)
        }
        if table.columns[column].name == "value" {
            table.session.lastValueOrigin = ValueOrigin(table.identifyingColumns.map { row[$0] })
        }
        return row[column]
    }
}

extension ValueOrigin {
    /// Reads a row's `identifyingColumns`.
    fileprivate init?(_ values: [SQLValue]) {
        switch (values[0], values[1], values.last) {
        case (.text(let topic), .integer(let index), .integer(let offset)):
            self = .record(TopicPartition(topic.text, Int32(index)), offset: offset)
        case (_, .text(let key), _): self = .key(key)
        default: return nil
        }
    }
}
