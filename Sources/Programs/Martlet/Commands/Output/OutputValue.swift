import FoundationEssentials

/// A result that can be printed as JSON or YAML.
///
/// Fields keep their order and decimals their number of places, which `JSONEncoder` cannot do.
indirect enum OutputValue: Equatable {
    case null
    case flag(Bool)
    case number(Int64)
    case decimal(Double, places: Int = 3)

    /// A number as JSON writes it.
    case literal(String)
    case text(String)
    case list([OutputValue])
    case fields([Field])

    struct Field: Equatable {
        var name: String
        var value: OutputValue
    }

    static func optional(_ text: String?) -> OutputValue { text.map { .text($0) } ?? .null }

    static func texts(_ texts: [String]) -> OutputValue { .list(texts.map { .text($0) }) }

    static func integer(_ number: (some BinaryInteger)?) -> OutputValue {
        number.map { .number(Int64(clamping: $0)) } ?? .null
    }

    /// Adds fields to an object.
    func appending(_ more: [Field]) -> OutputValue {
        guard case .fields(let fields) = self else { preconditionFailure("not an object") }
        return .fields(fields + more)
    }

    /// Prints the value as JSON or YAML, or else calls `table`.
    func show(as format: OutputFormat, table: () -> Void) {
        Progress.erase()
        switch format {
        case .table: table()
        case .json: print(json)
        case .yaml: print(yaml)
        }
    }
}

extension OutputValue: ExpressibleByDictionaryLiteral {
    init(dictionaryLiteral fields: (String, OutputValue)...) {
        self = .fields(fields.map { Field(name: $0, value: $1) })
    }
}

extension OutputValue: ExpressibleByArrayLiteral {
    init(arrayLiteral values: OutputValue...) { self = .list(values) }
}

extension OutputValue {
    /// Compact, on one line.
    var json: String {
        switch self {
        case .null: "null"
        case .flag(let flag): "\(flag)"
        case .number(let number): "\(number)"
        case .decimal(let number, let places): BenchReport.decimal(number, places)
        case .literal(let text): text
        case .text(let text): Self.quoted(text)
        case .list(let values): "[" + values.map(\.json).joined(separator: ",") + "]"
        case .fields(let fields):
            "{"
                + fields.map { "\(Self.quoted($0.name)):\($0.value.json)" }.joined(separator: ",")
                + "}"
        }
    }

    /// Returns a JSON string that is also valid YAML and safe to print on a terminal.
    private static func quoted(_ text: String) -> String {
        // `consume` prints several strings per record, and most need no escaping.
        if text.utf8.allSatisfy({ (0x20..<0x7f).contains($0) && $0 != 0x22 && $0 != 0x5c }) {
            return "\"\(text)\""
        }
        let encoder = JSONEncoder()
        encoder.outputFormatting = .withoutEscapingSlashes
        guard let data = try? encoder.encode(text) else {
            preconditionFailure("every string can be encoded as JSON")
        }
        let json = String(decoding: data, as: UTF8.self)
        guard json.unicodeScalars.contains(where: needsEscape) else { return json }
        return json.unicodeScalars
            .map { needsEscape($0) ? "\\u" + TerminalText.hex($0.value, digits: 4) : String($0) }
            .joined()
    }

    /// Whether JSON allows a scalar that a terminal would interpret or that YAML forbids.
    private static func needsEscape(_ scalar: Unicode.Scalar) -> Bool {
        TerminalText.isControl(scalar) || scalar.value == 0xfeff
            || (0xfffe...0xffff).contains(scalar.value)
    }

    /// Block style, except for lists of scalars.
    var yaml: String { yamlLines.joined(separator: "\n") }

    private var yamlLines: [String] {
        switch self {
        case .fields(let fields) where !fields.isEmpty:
            return fields.flatMap { field in
                let name = Self.plain(field.name)
                guard !field.value.isOnOneLine else { return ["\(name): \(field.value.yaml)"] }
                return ["\(name):"] + field.value.yamlLines.map { "  " + $0 }
            }
        case .list(let values) where !isOnOneLine:
            return values.flatMap { value in
                value.yamlLines.enumerated().map { ($0 == 0 ? "- " : "  ") + $1 }
            }
        case .text(let text): return [Self.plain(text)]
        case .list(let values): return ["[" + values.map(\.yaml).joined(separator: ", ") + "]"]
        case .null, .flag, .number, .decimal, .literal, .fields: return [json]
        }
    }

    private var isOnOneLine: Bool {
        switch self {
        case .null, .flag, .number, .decimal, .literal, .text: true
        case .list(let values): values.allSatisfy { !$0.hasParts }
        case .fields(let fields): fields.isEmpty
        }
    }

    private var hasParts: Bool {
        switch self {
        case .null, .flag, .number, .decimal, .literal, .text: false
        case .list, .fields: true
        }
    }

    /// Omits the quotes where that is unambiguous.
    private static func plain(_ text: String) -> String {
        let isWord =
            text.utf8.first.map { isLetter($0) } ?? false
            && text.utf8.allSatisfy { isLetter($0) || isDigit($0) || "._-/".utf8.contains($0) }
        return isWord && !reserved.contains(text.lowercased()) ? text : quoted(text)
    }

    /// Words that YAML 1.1 reads as booleans or null.
    private static let reserved: Set = [
        "true", "false", "null", "yes", "no", "on", "off", "y", "n",
    ]

    private static func isLetter(_ byte: UInt8) -> Bool {
        (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte | 0x20)
    }

    private static func isDigit(_ byte: UInt8) -> Bool {
        (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte)
    }
}
