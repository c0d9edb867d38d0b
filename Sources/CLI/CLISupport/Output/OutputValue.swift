package import MartletModel

/// A result that can be printed as JSON or YAML.
///
/// Fields keep their order and decimals their number of places, which `JSONEncoder` cannot do.
package struct OutputValue: Equatable {
    package struct Field: Equatable {
        package var name: String
        package var value: OutputValue

        package init(name: String, value: OutputValue) {
            self.name = name
            self.value = value
        }
    }

    package let tree: JSONValue

    package init(_ tree: JSONValue) { self.tree = tree }

    package static var null: OutputValue { OutputValue(JSONValue.null) }

    package static func flag(_ flag: Bool) -> OutputValue { OutputValue(.bool(flag)) }

    package static func number(_ number: Int64) -> OutputValue { OutputValue(.integer(number)) }

    /// Null for a number that is not finite.
    package static func decimal(_ number: Double, places: Int = 3) -> OutputValue {
        guard number.isFinite else { return .null }
        let fitsInteger = (0..<places).reduce(abs(number)) { scaled, _ in scaled * 10 } < 9e18
        return OutputValue(.number(fitsInteger ? NumberText.decimal(number, places) : "\(number)"))
    }

    package static func text(_ text: String) -> OutputValue { OutputValue(.string(text)) }

    package static func list(_ values: [OutputValue]) -> OutputValue {
        OutputValue(.array(values.map(\.tree)))
    }

    package static func fields(_ fields: [Field]) -> OutputValue {
        OutputValue(.object([])).appending(fields)
    }

    package static func optional(_ text: String?) -> OutputValue { text.map { .text($0) } ?? .null }

    package static func texts(_ texts: [String]) -> OutputValue { .list(texts.map { .text($0) }) }

    package static func integer(_ number: (some BinaryInteger)?) -> OutputValue {
        number.map { .number(Int64(clamping: $0)) } ?? .null
    }

    /// Adds fields to an object.
    package func appending(_ more: [Field]) -> OutputValue {
        guard let members = tree.members else { preconditionFailure("not an object") }
        return OutputValue(.object(members + more.map { JSONValue.Member($0.name, $0.value.tree) }))
    }

    /// Prints the value as JSON or YAML, or else calls `table`.
    package func show(as format: OutputFormat, table: () -> Void) {
        Progress.erase()
        switch format {
        case .table: table()
        case .json: print(DryRunPlan.added(to: self).json)
        case .yaml: print(DryRunPlan.added(to: self).yaml)
        }
    }
}

extension OutputValue: ExpressibleByDictionaryLiteral {
    package init(dictionaryLiteral fields: (String, OutputValue)...) {
        self = .fields(fields.map { Field(name: $0, value: $1) })
    }
}

extension OutputValue: ExpressibleByArrayLiteral {
    package init(arrayLiteral values: OutputValue...) { self = .list(values) }
}

extension OutputValue {
    /// Compact, on one line.
    package var json: String { JSONWriter(alsoEscapes: Self.needsEscape).text(tree) }

    /// Whether JSON allows a scalar that a terminal would interpret or that YAML forbids.
    private static func needsEscape(_ scalar: Unicode.Scalar) -> Bool {
        TerminalText.isControl(scalar) || scalar.value == 0xfeff
            || (0xfffe...0xffff).contains(scalar.value)
    }

    /// Block style, except for lists of scalars.
    package var yaml: String { yamlLines.joined(separator: "\n") }

    private var yamlLines: [String] {
        switch tree {
        case .object(let members) where !members.isEmpty:
            return members.flatMap { member in
                let (name, value) = (Self.plain(member.key), OutputValue(member.value))
                guard !value.isOnOneLine else { return ["\(name): \(value.yaml)"] }
                return ["\(name):"] + value.yamlLines.map { "  " + $0 }
            }
        case .array(let items) where !isOnOneLine:
            return items.flatMap { item in
                OutputValue(item).yamlLines.enumerated().map { ($0 == 0 ? "- " : "  ") + $1 }
            }
        case .string(let text): return [Self.plain(text)]
        case .array(let items):
            return ["[\(items.map { OutputValue($0).yaml }.joined(separator: ", "))]"]
        case .null, .bool, .number, .object: return [json]
        }
    }

    private var isOnOneLine: Bool {
        switch tree {
        case .null, .bool, .number, .string: true
        case .array(let items): items.allSatisfy { $0.elements == nil && $0.members == nil }
        case .object(let members): members.isEmpty
        }
    }

    /// Omits the quotes where that is unambiguous.
    private static func plain(_ text: String) -> String {
        let isWord =
            text.utf8.first.map { isLetter($0) } ?? false
            && text.utf8.allSatisfy { isLetter($0) || isDigit($0) || "._-/".utf8.contains($0) }
        return isWord && !reserved.contains(text.lowercased()) ? text : Self.text(text).json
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
