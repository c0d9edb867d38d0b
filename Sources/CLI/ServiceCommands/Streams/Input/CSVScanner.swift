import MartletHost
import MartletModel

/// Splits UTF-8 into rows of cells (RFC 4180), with any delimiter and any line ending.
struct CSVScanner {
    struct Row {
        /// The line on which the row starts, counted from 1.
        let line: Int
        var cells: [String] = []

        var filledCount: Int { cells.count { !$0.isEmpty } }
    }

    /// As many as a spreadsheet has.
    private static let columnsMax = 16_384
    private static let quote = UInt8(ascii: "\"")

    /// Bytes 0x80 to 0x9f of Windows-1252; the others equal their code points.
    private static let windows1252 = Array(
        "€\u{81}‚ƒ„…†‡ˆ‰Š‹Œ\u{8d}Ž\u{8f}\u{90}‘’“”•–—˜™š›œ\u{9d}žŸ".utf16
    )

    var delimiter = UInt8(ascii: ",")
    private(set) var line = 1
    private var rest: ArraySlice<UInt8>
    private let keepsSpaces: Bool

    init(_ input: [UInt8], encoding: CSVOptions.Encoding?, keepsSpaces: Bool) throws(CLIError) {
        self.keepsSpaces = keepsSpaces
        let fix = "save the sheet as 'CSV UTF-8'"
        if input.starts(with: [0x50, 0x4b, 3, 4]) || input.starts(with: [0xd0, 0xcf, 0x11, 0xe0]) {
            throw .csv(line: 1, "this is a workbook or a ZIP archive", fix: fix)
        }
        do {
            rest = try TextDecoder.utf8(input)[...]
        } catch {
            throw .csv(line: 1, error.rawValue, fix: fix)
        }
        // A byte order mark, which the decoder has dropped, takes precedence.
        if encoding == .windows1252, rest.elementsEqual(input) {
            let units = input.map {
                (0x80..<0xa0).contains($0) ? Self.windows1252[Int($0) - 0x80] : UInt16($0)
            }
            rest = ArraySlice(String(decoding: units, as: UTF16.self).utf8)
        }
        guard !currentLine.contains(0) else {
            throw .csv(
                line: 1,
                "this is binary, or UTF-16 without a byte order mark",
                fix: fix
            )
        }
    }

    var isAtEnd: Bool { rest.isEmpty }
    var currentLine: ArraySlice<UInt8> { rest.prefix { !Self.endsLine($0) } }

    mutating func skipLine() {
        rest = rest[currentLine.endIndex...]
        rest = rest.dropFirst(rest.starts(with: [0x0d, 0x0a]) ? 2 : 1)
        line += 1
    }

    /// Returns the next row that is not empty.
    mutating func next() throws(CLIError) -> Row? {
        while !rest.isEmpty {
            var row = Row(line: line)
            row.cells.append(try cell())
            while rest.first == delimiter {
                guard row.cells.count < Self.columnsMax else {
                    throw .csv(
                        line: line,
                        "it has more than \(Self.columnsMax) cells",
                        fix: "put each row on its own line"
                    )
                }
                rest.removeFirst()
                row.cells.append(try cell())
            }
            skipLine()
            if row.filledCount > 0 { return row }
        }
        return nil
    }

    private static func endsLine(_ byte: UInt8) -> Bool { byte == 0x0a || byte == 0x0d }
    private func endsCell(_ byte: UInt8) -> Bool { byte == delimiter || Self.endsLine(byte) }
    private func isPadding(_ byte: UInt8) -> Bool { byte == 0x20 && byte != delimiter }

    private mutating func cell() throws(CLIError) -> String {
        let start = rest.drop(while: isPadding)
        var bytes: ArraySlice<UInt8>
        if start.first == Self.quote {
            rest = start.dropFirst()
            bytes = try quoted()
        } else {
            bytes = (keepsSpaces ? rest : start).prefix { !endsCell($0) }
            rest = rest[bytes.endIndex...]
            while !keepsSpaces, bytes.last == 0x20 { bytes = bytes.dropLast() }
        }
        guard let text = String(validating: bytes, as: UTF8.self) else {
            throw .csv(
                line: line,
                "it is not UTF-8, and the file does not name its encoding",
                fix:
                    "save the sheet as 'CSV UTF-8', or for Western Windows add --encoding windows-1252"
            )
        }
        return text
    }

    /// Reads a cell after its opening quote.
    private mutating func quoted() throws(CLIError) -> ArraySlice<UInt8> {
        let (first, fix) = (line, "quote the whole cell, and write a quote inside it as \"\"")
        var bytes: [UInt8] = []
        while let byte = rest.popFirst() {
            if byte == Self.quote {
                guard rest.first == Self.quote else {
                    rest = rest.drop(while: isPadding)
                    if rest.first.map(endsCell) != false { return bytes[...] }
                    throw .csv(line: first, "text follows a cell's closing quote", fix: fix)
                }
                rest.removeFirst()
            }
            if byte == 0x0a || byte == 0x0d && rest.first != 0x0a { line += 1 }
            bytes.append(byte)
        }
        throw .csv(line: first, "a quote is never closed", fix: fix)
    }
}

extension CLIError {
    static func csv(line: Int, _ cause: String, fix: String) -> CLIError {
        CLIError(
            failure: "cannot read line \(line) as CSV; nothing was written",
            cause: cause,
            fix: fix
        )
    }
}
