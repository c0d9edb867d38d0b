/// Aligned columns, with control characters escaped.
package enum Table {
    package static func show(_ rows: [[String]]) {
        for line in lines(rows) { print(line) }
    }

    /// Prints a blank line and the table, unless it has no rows.
    ///
    /// `total` is the length of the whole list, if the server may have cut it short.
    package static func showSection(_ header: [String], _ rows: [[String]], of total: Int64 = 0) {
        guard !rows.isEmpty else { return }
        print("")
        show([header] + rows)
        if total > rows.count { print("... and \(total - Int64(rows.count)) more") }
    }

    package static func lines(_ rows: [[String]]) -> [String] {
        let rows = rows.map { $0.map { TerminalText.escape($0) } }
        guard let columns = rows.first?.count else { return [] }
        let widths = (0..<columns).map { column in rows.map { $0[column].count }.max() ?? 0 }
        return rows.map { row in
            let cells = zip(row, widths).map { cell, width in
                cell + String(repeating: " ", count: width - cell.count)
            }
            return String(cells.joined(separator: "  ").reversed().drop { $0 == " " }.reversed())
        }
    }
}
