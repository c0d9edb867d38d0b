import MartletHost

/// The delimiter, the column names and the first data row of CSV input.
struct CSVLayout {
    private static let sampleRows = 50

    /// A column without a name must be empty.
    let names: [String]

    /// Nil if an option names the header or the columns.
    let assumedHeaderLine: Int?

    /// Positioned after the header.
    let body: CSVScanner

    init(_ input: CSVScanner, _ options: CSVOptions) throws(CLIError) {
        var scanner = input
        var delimiter = options.delimiter
        // Excel reads the delimiter from such a line.
        if case let first = scanner.currentLine.filter({ $0 != UInt8(ascii: "\"") }),
            first.count == 5, first.starts(with: "sep=".utf8)
        {
            delimiter = delimiter ?? first.last
            scanner.skipLine()
        }
        while scanner.line < Int(options.headerLine ?? 1), !scanner.isAtEnd { scanner.skipLine() }
        scanner.delimiter = if let delimiter { delimiter } else { try Self.delimiter(of: scanner) }
        var header = CSVScanner.Row(line: scanner.line)
        if let columns = options.columns {
            header.cells = columns.split(separator: ",", omittingEmptySubsequences: false).map(
                String.init
            )
        } else {
            guard let row = try scanner.next() else {
                throw .csv(
                    line: header.line,
                    "the input is empty from here on",
                    fix: "check the file"
                )
            }
            header = row
            if options.headerLine == nil {
                try Self.requireHeader(row, above: Self.sample(scanner))
            }
        }
        names = header.cells.map(\.trimmed)
        body = scanner
        assumedHeaderLine = options.headerLine == nil && options.columns == nil ? header.line : nil
        var seen: Set<String> = []
        if let name = names.first(where: { !$0.isEmpty && !seen.insert($0).inserted }) {
            throw .csv(
                line: header.line,
                "two columns are named '\(name.prefix(60))'",
                fix: "rename one"
            )
        }
    }

    /// The index of a column; case matters only among names that differ in nothing else.
    func column(_ name: String) throws(CLIError) -> Int {
        let similar = names.indices.filter { names[$0].lowercased() == name.lowercased() }
        if let index = names.firstIndex(of: name) ?? (similar.count == 1 ? similar[0] : nil) {
            return index
        }
        throw CLIError(
            failure: "there is no column '\(name)'",
            cause: "the columns are \(names.joined(separator: ", ").prefix(500))",
            fix: Suggestion.nearest(to: name, among: names).map { "did you mean '\($0)'?" }
                ?? "name one of them"
        )
    }

    /// The first rows, up to any that is invalid.
    private static func sample(_ start: CSVScanner) -> [CSVScanner.Row] {
        var scanner = start
        var rows: [CSVScanner.Row] = []
        while rows.count < sampleRows, let row = try? scanner.next() { rows.append(row) }
        return rows
    }

    /// The delimiter that gives the most rows the header's width, or else that splits most rows.
    private static func delimiter(of start: CSVScanner) throws(CLIError) -> UInt8 {
        var best: (score: Int, delimiters: [UInt8]) = (1, [])
        for delimiter in ",;\t|".utf8 {
            var scanner = start
            scanner.delimiter = delimiter
            let widths = sample(scanner).map(\.cells.count)
            guard let first = widths.first else { continue }
            let split = widths.count { $0 > 1 }
            // If the first row is not split, it is a title, or the header of a single column.
            let endsInTable = widths.suffix(2).allSatisfy { $0 > 1 && $0 == widths.last }
            var score = endsInTable || split * 2 > widths.count ? split : 0
            if first > 1 { score = sampleRows + widths.count { $0 == first } }
            if score > best.score { best = (score, []) }
            if score == best.score { best.delimiters.append(delimiter) }
        }
        if best.delimiters == [UInt8(ascii: ",")] { try rejectCommasOfNumbers(in: start) }
        guard best.delimiters.count > 1 else { return best.delimiters.first ?? start.delimiter }
        let shown = best.delimiters.map { $0 == 0x09 ? "'\\t'" : "'\(Unicode.Scalar($0))'" }
        throw .csv(
            line: start.line,
            "the delimiter may be \(shown.joined(separator: " or "))",
            fix: "add --delimiter \(shown.joined(separator: " or --delimiter "))"
        )
    }

    /// A spreadsheet that separates with semicolons saves one column, `Price, EUR` above `1,50`, unquoted.
    private static func rejectCommasOfNumbers(in start: CSVScanner) throws(CLIError) {
        var scanner = start
        scanner.delimiter = UInt8(ascii: ";")
        let rows = sample(scanner)
        guard rows.count > 1, rows.allSatisfy({ $0.cells.count == 1 }),
            rows[0].cells[0].contains(", ")
        else { return }
        let areAmounts = rows.dropFirst().allSatisfy { row in
            let parts = row.cells[0].split(separator: ",", omittingEmptySubsequences: false)
            return parts.count == 1
                || parts.count == 2 && parts[0].last?.isNumber == true
                    && parts[1].first?.isNumber == true
        }
        guard areAmounts, let row = rows.dropFirst().first(where: { $0.cells[0].contains(",") })
        else { return }
        throw .csv(
            line: row.line,
            "'\(row.cells[0].prefix(60))' may be one number or two cells",
            fix: "add --delimiter ';' for one column, or --delimiter ',' for two"
        )
    }

    /// Rejects a first row that may be a title or data.
    private static func requireHeader(
        _ first: CSVScanner.Row,
        above rows: [CSVScanner.Row]
    ) throws(CLIError) {
        func number(in row: CSVScanner.Row) -> String? {
            row.cells.first { cell in DecimalMark.allCases.contains { $0.number(cell) != nil } }
        }
        let widest = rows.map(\.filledCount).max() ?? 0
        if widest > first.filledCount, let row = rows.first(where: { $0.filledCount == widest }),
            number(in: row) == nil
        {
            throw .csv(
                line: first.line,
                "it may be a title: it fills \(Count.of(first.filledCount, "cell")), and line \(row.line) fills \(widest)",
                fix:
                    "name every column, check the --delimiter, or skip a title with --header-line \(row.line)"
            )
        }
        guard let cell = number(in: first) else { return }
        throw .csv(
            line: first.line,
            "it may be a header or data, because '\(cell.prefix(60))' is a number",
            fix: "add --columns NAME,... if it is data, or else --header-line \(first.line)"
        )
    }
}
