/// Makes untrusted text safe to show: it cannot move the cursor, start a line or reorder its neighbors.
package enum TerminalText {
    /// Replaces control characters with `\n`, `\r`, `\t`, `\xNN` or `\uNNNN`.
    package static func escape(_ text: String) -> String {
        guard text.unicodeScalars.contains(where: isControl) else { return text }
        return text.unicodeScalars.map(escape).joined()
    }

    /// Also writes each byte of invalid UTF-8 as `\xNN`.
    package static func escape(bytes: [UInt8]) -> String {
        if let text = String(validating: bytes, as: UTF8.self) { return escape(text) }
        var escaped = ""
        var rest = bytes[...]
        while let first = rest.first {
            let length = max(1, (~first).leadingZeroBitCount)
            let scalar = String(validating: rest.prefix(length), as: UTF8.self)
            escaped += scalar.map { escape($0) } ?? "\\x" + hex(first, digits: 2)
            rest = rest.dropFirst(scalar == nil ? 1 : length)
        }
        return escaped
    }

    /// Like `escape(bytes:)`, but keeps line feeds and tabs.
    static func escape(keepingLayout bytes: [UInt8]) -> [UInt8] {
        var escaped: [UInt8] = []
        var rest = bytes[...]
        while !rest.isEmpty {
            let run = rest.prefix { $0 != 0x0a && $0 != 0x09 }
            escaped += escape(bytes: Array(run)).utf8
            escaped += rest.dropFirst(run.count).prefix(1)
            rest = rest.dropFirst(run.count + 1)
        }
        return escaped
    }

    /// C0, DEL, C1, the line and paragraph separators, and the bidirectional controls.
    static func isControl(_ scalar: Unicode.Scalar) -> Bool {
        switch scalar.value {
        case 0..<0x20, 0x7f...0x9f, 0x61c, 0x200e, 0x200f, 0x2028...0x202e, 0x2066...0x2069: true
        default: false
        }
    }

    /// Lowercase, padded with zeros.
    package static func hex(_ number: some BinaryInteger, digits: Int) -> String {
        let text = String(number, radix: 16)
        return String(repeating: "0", count: max(0, digits - text.count)) + text
    }

    private static func escape(_ scalar: Unicode.Scalar) -> String {
        switch scalar {
        case "\n": "\\n"
        case "\r": "\\r"
        case "\t": "\\t"
        case _ where !isControl(scalar): String(scalar)
        case _ where scalar.isASCII: "\\x" + hex(scalar.value, digits: 2)
        default: "\\u" + hex(scalar.value, digits: 4)
        }
    }
}
