/// Writes values and strings as JSON.
///
/// JSON has several escapes for one character. Hashes and stored texts depend on the choice, so each
/// format states its own.
public struct JSONWriter: Sendable {
    /// Whether members get a line each; arrays of up to four scalars stay on one.
    public var isIndented = false

    /// Selects the characters from U+007F on that are escaped, although JSON does not require it.
    public var alsoEscapes: (@Sendable (Unicode.Scalar) -> Bool)?

    private let shortEscapes: String
    private let isHexUppercase: Bool

    /// `shortEscapes` lists the letters that are used as in `\n`; other escapes are hexadecimal.
    public init(
        shortEscapes: String = "btnfr",
        isHexUppercase: Bool = false,
        alsoEscapes: (@Sendable (Unicode.Scalar) -> Bool)? = nil
    ) {
        self.shortEscapes = shortEscapes
        self.isHexUppercase = isHexUppercase
        self.alsoEscapes = alsoEscapes
    }

    public func text(_ value: JSONValue) -> String { String(decoding: bytes(value), as: UTF8.self) }

    public func bytes(_ value: JSONValue) -> [UInt8] {
        var output: [UInt8] = []
        append(value, level: 0, to: &output)
        return output
    }

    /// Appends a string in quotes.
    public func append(_ text: String, to output: inout [UInt8]) {
        let plainMax: UInt8 = alsoEscapes == nil ? 0xff : 0x7e
        output.append(UInt8(ascii: "\""))
        if text.utf8.allSatisfy({ $0 >= 0x20 && $0 <= plainMax && $0 != 0x22 && $0 != 0x5c }) {
            output += text.utf8
        } else {
            for scalar in text.unicodeScalars { append(scalar: scalar, to: &output) }
        }
        output.append(UInt8(ascii: "\""))
    }

    private func append(scalar: Unicode.Scalar, to output: inout [UInt8]) {
        guard scalar.value < 0x20 || scalar.value >= 0x7f && alsoEscapes?(scalar) == true else {
            if scalar == "\"" || scalar == "\\" { output.append(UInt8(ascii: "\\")) }
            return UTF8.encode(scalar) { output.append($0) }
        }
        let letter: Unicode.Scalar? =
            switch scalar {
            case "\u{8}": "b"
            case "\t": "t"
            case "\n": "n"
            case "\u{c}": "f"
            case "\r": "r"
            default: nil
            }
        if let letter, shortEscapes.unicodeScalars.contains(letter) {
            return output += [UInt8(ascii: "\\"), UInt8(ascii: letter)]
        }
        for unit in scalar.utf16 {
            output += "\\u".utf8
            output += String(0x10000 + Int(unit), radix: 16, uppercase: isHexUppercase).utf8
                .dropFirst()
        }
    }

    private func append(_ value: JSONValue, level: Int, to output: inout [UInt8]) {
        switch value {
        case .null: output += "null".utf8
        case .bool(let flag): output += String(flag).utf8
        case .number(let text): output += text.utf8
        case .string(let text): append(text, to: &output)
        case .array(let items):
            let isShort =
                isIndented && items.count <= 4
                && items.allSatisfy { $0.elements == nil && $0.members == nil }
            output.append(UInt8(ascii: "["))
            for index in items.indices {
                if index > 0 { output += (isShort ? ", " : ",").utf8 }
                if !isShort { breakLine(level + 1, in: &output) }
                append(items[index], level: level + 1, to: &output)
            }
            if !isShort { breakLine(level, in: &output) }
            output.append(UInt8(ascii: "]"))
        case .object(let members):
            output.append(UInt8(ascii: "{"))
            for index in members.indices {
                if index > 0 { output.append(UInt8(ascii: ",")) }
                breakLine(level + 1, in: &output)
                append(members[index].key, to: &output)
                output += (isIndented ? ": " : ":").utf8
                append(members[index].value, level: level + 1, to: &output)
            }
            if !members.isEmpty { breakLine(level, in: &output) }
            output.append(UInt8(ascii: "}"))
        }
    }

    private func breakLine(_ level: Int, in output: inout [UInt8]) {
        guard isIndented else { return }
        output.append(0x0a)
        output += repeatElement(0x20, count: 2 * level)
    }
}
