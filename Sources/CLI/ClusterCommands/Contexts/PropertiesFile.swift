import MartletHost

/// The entries of a Java properties file or a librdkafka configuration file.
///
/// The last entry of a name counts. No error shows a value, which may be a secret.
struct PropertiesFile {
    struct Entry {
        let name: String
        let value: String

        /// `FILE:LINE`.
        let place: String

        func rejected(_ cause: String, fix: String) -> CLIError {
            CLIError(failure: "\(place): cannot apply \(name)", cause: cause, fix: fix)
        }
    }

    /// Only librdkafka has these, and its files have no escapes.
    private static let literalNames: Set = [
        "sasl.username", "sasl.password", "ssl.ca.location", "ssl.certificate.location",
        "ssl.key.location",
    ]

    private static let escapes: [Unicode.Scalar: Unicode.Scalar] = [
        "n": "\n", "r": "\r", "t": "\t", "f": "\u{c}",
    ]

    /// The entries that have not been taken.
    private(set) var entries: [String: Entry] = [:]

    init(path: String) throws(CLIError) { try self.init(TextFile.bytes(path), path: path) }

    init(_ bytes: [UInt8], path: String) throws(CLIError) {
        var text = TextFile.decode(bytes)
        // Java's own encoding for these files is ISO 8859-1.
        if text.unicodeScalars.contains("\u{fffd}") {
            text = String(decoding: bytes.map { UInt16($0) }, as: UTF16.self)
        }
        let endings: [Character] = ["\n", "\r", "\r\n"]
        var lines = text.split(omittingEmptySubsequences: false) { endings.contains($0) }[...]
        while let line = lines.popFirst()?.trimmed {
            guard let first = line.first, !"#!;".contains(first) else { continue }
            let place = "\(path):\(lines.startIndex)"
            let name = String(line.prefix { $0 != "=" && $0 != ":" && !$0.isWhitespace })
            var value = line.dropFirst(name.count).trimmed
            guard !value.isEmpty, !name.isEmpty,
                name.allSatisfy({ $0.isLetter || $0.isNumber || "._-".contains($0) })
            else { throw Self.invalid(place, "expected name=value") }
            if value.first == "=" || value.first == ":" { value = value.dropFirst().trimmed }
            if !Self.literalNames.contains(name) {
                while value.reversed().prefix(while: { $0 == "\\" }).count % 2 == 1 {
                    value.removeLast()
                    value += lines.popFirst()?.trimmed ?? ""
                }
                value = try Self.unescaped(value, at: place).trimmed
            }
            entries[name] = Entry(name: name, value: value, place: place)
        }
    }

    /// Removes a setting that has several spellings, and returns it unless it is absent or empty.
    @discardableResult
    mutating func take(_ names: String...) throws(CLIError) -> Entry? {
        let found = names.compactMap { entries.removeValue(forKey: $0) }.filter {
            !$0.value.isEmpty
        }
        guard let first = found.first else { return nil }
        if let other = found.first(where: { $0.value != first.value }) {
            throw other.rejected(
                "it differs from \(first.name)",
                fix: "add --ignore-property \(other.name)"
            )
        }
        return first
    }

    /// A value as Java reads it in any encoding.
    static func escaped(_ value: String) -> String {
        value.utf16.map { unit in
            if unit == UInt8(ascii: "\\") { return "\\\\" }
            let digits = String(Int(unit) + 0x10000, radix: 16).dropFirst()
            return (0x20..<0x7f).contains(unit)
                ? String(decoding: [unit], as: UTF16.self) : "\\u\(digits)"
        }.joined()
    }

    private static func unescaped(_ text: String, at place: String) throws(CLIError) -> String {
        var units: [UInt16] = []
        var rest = text.unicodeScalars[...]
        while let scalar = rest.popFirst() {
            guard scalar == "\\", let escape = rest.popFirst() else {
                units += scalar.utf16
                continue
            }
            guard escape == "u" else {
                units += (escapes[escape] ?? escape).utf16
                continue
            }
            let digits = String(rest.prefix(4))
            guard digits.utf8.count == 4, let unit = UInt16(digits, radix: 16) else {
                throw invalid(
                    place,
                    "\\u needs four hexadecimal digits; a backslash is written \\\\"
                )
            }
            units.append(unit)
            rest.removeFirst(4)
        }
        return String(decoding: units, as: UTF16.self)
    }

    private static func invalid(_ place: String, _ cause: String) -> CLIError {
        CLIError(
            failure: "\(place): invalid property",
            cause: cause,
            fix: "correct the line; a value continues only after a line that ends with \\"
        )
    }
}
