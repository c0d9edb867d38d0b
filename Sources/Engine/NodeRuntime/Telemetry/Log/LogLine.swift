internal import MartletModel

/// Writes records as lines, in either format; the same record always gives the same bytes.
struct LogLine {
    var format: LogFormat

    /// The line with its end, for a record at a time written as RFC 3339.
    func encode(_ record: LogRecord, node: String, time: String) -> [UInt8] {
        let first: [LogRecord.Field] = [
            .text("time", time), .text("level", record.level.rawValue), .text("node", node),
            .text("msg", record.message),
        ]
        var line: [UInt8] = []
        for field in first + record.fields { append(field, to: &line) }
        if format == .json { line.append(UInt8(ascii: "}")) }
        line.append(UInt8(ascii: "\n"))
        return line
    }

    private func append(_ field: LogRecord.Field, to line: inout [UInt8]) {
        switch format {
        case .text:
            if !line.isEmpty { line.append(UInt8(ascii: " ")) }
            line.append(contentsOf: field.name.utf8)
            line.append(UInt8(ascii: "="))
        case .json:
            line.append(UInt8(ascii: line.isEmpty ? "{" : ","))
            appendQuoted(field.name, to: &line)
            line.append(UInt8(ascii: ":"))
        }
        switch field.value {
        case .number(let number): line.append(contentsOf: "\(number)".utf8)
        case .text(let text) where format == .text && isPlain(text):
            line.append(contentsOf: text.utf8)
        case .text(let text): appendQuoted(text, to: &line)
        }
    }

    /// Whether a `key=value` reader takes the value for what it is.
    private func isPlain(_ text: String) -> Bool {
        !text.isEmpty && text.utf8.count <= TelemetryLimits.logValueBytesMax
            && text.utf8.allSatisfy {
                $0 > 0x20 && $0 < 0x7f && $0 != UInt8(ascii: "\"") && $0 != UInt8(ascii: "=")
            }
    }

    /// As JSON writes strings; a control character can begin no line of its own.
    private func appendQuoted(_ text: String, to line: inout [UInt8]) {
        JSONWriter(shortEscapes: "nrt", alsoEscapes: Self.isControl).append(cut(text), to: &line)
    }

    /// DEL, C1, the line and paragraph separators, and the controls that reorder text.
    private static func isControl(_ scalar: Unicode.Scalar) -> Bool {
        switch scalar.value {
        case 0x7f...0x9f, 0x61c, 0x200e, 0x200f, 0x2028...0x202e, 0x2066...0x2069: true
        default: false
        }
    }

    private func cut(_ text: String) -> String {
        guard text.utf8.count > TelemetryLimits.logValueBytesMax else { return text }
        return String(decoding: text.utf8.prefix(TelemetryLimits.logValueBytesMax), as: UTF8.self)
            + "…"
    }
}
