import MartletHost
import MartletModel

/// CSV input whose rows have all been checked, and which returns each as a JSON object.
struct CSVTable {
    /// The input is held in memory, so that a mistake in its last row leaves the topic unchanged.
    static let bytesMax = 256 << 20

    /// How spreadsheets label a row of totals.
    private static let totalLabels: Set = [
        "total", "totals", "grand total", "sum", "summe", "gesamt", "ergebnis", "totale", "totaal",
        "gesamtergebnis", "total général", "total general", "totale complessivo", "eindtotaal",
    ]

    /// Says which row became the header, since a first row of text may also be data or a title.
    let headerNote: String?

    private let names: [String]
    private let keyColumn: Int?
    private var marks: [Int: DecimalMark] = [:]
    private var scanner: CSVScanner
    private var rowsLeft = 0

    init(_ input: [UInt8], _ options: CSVOptions, keepsSpaces: Bool) throws(CLIError) {
        let layout = try CSVLayout(
            CSVScanner(input, encoding: options.encoding, keepsSpaces: keepsSpaces),
            options
        )
        (names, scanner) = (layout.names, layout.body)
        headerNote = layout.assumedHeaderLine.map { line in
            let shown = layout.names.filter { !$0.isEmpty }.map { "'\($0)'" }
            return "took line \(line) as the header, with \(Count.of(shown.count, "column")): "
                + shown.joined(separator: ", ").prefix(500)
        }
        keyColumn = try options.keyColumn.map(layout.column)
        let indexes = try options.numberColumn.map(layout.column)
        var numbers = indexes.map { NumberColumn(layout.names[$0], mark: options.decimalMark) }
        // `ahead` reaches the end when only the footer is left.
        var (rows, ahead) = (scanner, scanner)
        let footerRows = options.footerRows ?? 0
        for _ in 0..<footerRows { _ = try ahead.next() }
        var last: CSVScanner.Row?
        while let row = try rows.next() {
            if footerRows > 0, try ahead.next() == nil { break }
            try check(row)
            for (position, index) in indexes.enumerated() {
                try numbers[position].add(row.cells[index].trimmed, line: row.line)
            }
            rowsLeft += 1
            last = row
        }
        if options.footerRows == nil, let last,
            let label = last.cells.first(where: { !$0.isEmpty }),
            Self.totalLabels.contains(label.lowercased().filter { $0 != ":" })
        {
            throw .csv(
                line: last.line,
                "the last row starts with '\(label)', so it may be totals",
                fix: "keep it with --footer-rows 0, or skip it with --footer-rows 1"
            )
        }
        for (index, column) in zip(indexes, numbers) { marks[index] = try column.mark() }
    }

    mutating func next() throws(CLIError) -> (key: ByteSlice?, value: ByteSlice)? {
        guard rowsLeft > 0, let cells = try scanner.next()?.cells else { return nil }
        rowsLeft -= 1
        var members: [JSONValue.Member] = []
        for (index, name) in names.enumerated() where !name.isEmpty {
            var value = JSONValue.string(cells[index])
            if let mark = marks[index] {
                value = mark.number(cells[index].trimmed).map(JSONValue.number) ?? .null
            }
            members.append(JSONValue.Member(name, value))
        }
        return (
            keyColumn.map { ByteSlice(cells[$0]) }, ByteSlice(JSONWriter().bytes(.object(members)))
        )
    }

    private func check(_ row: CSVScanner.Row) throws(CLIError) {
        guard row.cells.count == names.count else {
            throw .csv(
                line: row.line,
                "it has \(Count.of(row.cells.count, "cell")), and the header has \(names.count)",
                fix:
                    "quote cells that contain the delimiter, or set --delimiter, --header-line or --footer-rows"
            )
        }
        if let index = names.indices.first(where: { names[$0].isEmpty && !row.cells[$0].isEmpty }) {
            throw .csv(
                line: row.line,
                "column \(index + 1) has a value but no name",
                fix: "name it in the header, or set --header-line"
            )
        }
        // Joined files repeat their header, which may follow a byte order mark.
        if names.count > 1 || row.cells[0].unicodeScalars.first == "\u{feff}",
            row.cells.dropFirst() == names.dropFirst(), row.cells[0].hasSuffix(names[0])
        {
            throw .csv(line: row.line, "it repeats the header", fix: "remove it")
        }
        if let keyColumn, row.cells[keyColumn].isEmpty {
            throw .csv(
                line: row.line,
                "the key column '\(names[keyColumn])' is empty",
                fix: "fill it in"
            )
        }
    }
}
