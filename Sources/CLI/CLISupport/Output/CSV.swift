import MartletModel

/// Comma-separated values (RFC 4180) that a spreadsheet opens without running a formula.
package enum CSV {
    /// One row without its line ending; null is an empty field.
    package static func line(_ cells: [OutputValue]) -> String {
        cells.map { cell in
            switch cell.tree {
            case .null: ""
            case .string(let text): field(text)
            case .bool, .number: cell.json
            case .array, .object: field(cell.json)
            }
        }.joined(separator: ",")
    }

    private static func field(_ text: String) -> String {
        var bytes = Array(TerminalText.escape(text).utf8)
        let (quote, first) = (UInt8(ascii: "\""), bytes.first { $0 != UInt8(ascii: " ") })
        if let first, "=+-@".utf8.contains(first) { bytes.insert(UInt8(ascii: "'"), at: 0) }
        // Spreadsheets of many locales split at semicolons.
        if bytes.contains(where: ",;\"".utf8.contains) {
            bytes = [quote] + bytes.flatMap { $0 == quote ? [quote, quote] : [$0] } + [quote]
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
