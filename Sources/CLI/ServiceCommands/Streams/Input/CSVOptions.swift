import ArgumentParser

/// The options of `produce --input csv`.
struct CSVOptions: ParsableArguments {
    enum Encoding: String, ExpressibleByArgument, CaseIterable {
        case utf8 = "utf-8"
        case windows1252 = "windows-1252"
    }

    @Option(help: ArgumentHelp("The column with each record's key.", valueName: "name"))
    var keyColumn: String?

    @Option(
        help: ArgumentHelp(
            "A column of numbers; all others stay text. Repeatable.",
            valueName: "name"
        )
    )
    var numberColumn: [String] = []

    @Option(help: "The decimal mark of the number columns. (default: detected)")
    var decimalMark: DecimalMark?

    @Option(help: "The character between cells; \\t is a tab. (default: detected)", transform: byte)
    var delimiter: UInt8?

    @Option(help: "The encoding of input without a byte order mark. (default: utf-8)")
    var encoding: Encoding?

    @Option(
        help: ArgumentHelp(
            "The line with the column names; earlier lines are skipped.",
            valueName: "n"
        )
    )
    var headerLine: UInt16?

    @Option(help: ArgumentHelp("The column names of input without a header.", valueName: "a,b,..."))
    var columns: String?

    @Option(help: ArgumentHelp("Skip this many rows at the end, such as totals.", valueName: "n"))
    var footerRows: UInt16?

    var isGiven: Bool {
        let all: [Any?] = [
            keyColumn, numberColumn.first, decimalMark, delimiter, encoding, headerLine, columns,
            footerRows,
        ]
        return all.contains { $0 != nil }
    }

    func validate() throws {
        if headerLine == 0 {
            throw ValidationError("--header-line counts from 1; without a header, use --columns.")
        }
        if headerLine != nil, columns != nil {
            throw ValidationError("--header-line and --columns cannot be combined.")
        }
    }

    private static func byte(_ text: String) throws -> UInt8 {
        let bytes = RecordInput.separator(text)
        guard bytes.count == 1, bytes[0] < 0x80, !"\"\r\n".utf8.contains(bytes[0]) else {
            throw ValidationError("expected one ASCII character, such as ';'")
        }
        return bytes[0]
    }
}
