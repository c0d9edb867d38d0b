/// Aligned columns, with control characters escaped.
enum Table {
    static func show(_ rows: [[String]]) {
        for line in lines(rows) { print(line) }
    }

    static func lines(_ rows: [[String]]) -> [String] {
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
