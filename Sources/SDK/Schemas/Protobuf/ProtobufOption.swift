internal import MartletModel

/// An option, with its name and value as .proto text.
struct ProtobufOption: Equatable, Sendable {
    var name: String
    var value: String

    init(_ name: String, _ value: String) {
        self.name = name
        self.value = value
    }

    /// Reads the `uninterpreted_option`s from the options in `field` of a descriptor.
    static func list(in descriptor: ProtobufFields, field: Int) throws -> [ProtobufOption] {
        try (descriptor.messages(field).last?.messages(999) ?? []).map { option in
            let parts = try option.messages(2).map { part in
                part.integer(2) == 1 ? "(\(part.string(1) ?? ""))" : part.string(1) ?? ""
            }
            return try ProtobufOption(parts.joined(separator: "."), value(of: option))
        }
    }

    /// Returns a string literal, with octal escapes for control characters and for invalid UTF-8.
    static func literal(_ bytes: ByteSlice) -> String {
        let isText = String(validating: bytes.array, as: UTF8.self) != nil
        var output: [UInt8] = []
        for byte in bytes.array {
            switch byte {
            case 0x09: output += "\\t".utf8
            case 0x0a: output += "\\n".utf8
            case 0x0d: output += "\\r".utf8
            case 0x22, 0x27, 0x5c: output += [0x5c, byte]
            case 0x20..<0x7f: output.append(byte)
            case 0x80... where isText: output.append(byte)
            default: output += "\\\(String(byte, radix: 8).zeroPadded(3))".utf8
            }
        }
        return "\"\(String(decoding: output, as: UTF8.self))\""
    }

    private static func value(of option: ProtobufFields) throws -> String {
        if let identifier = option.string(3) { return identifier }
        if let positive = option.integer(4) { return String(UInt(bitPattern: positive)) }
        if let negative = option.integer(5) { return String(negative) }
        if let string = option.slices(7).last { return literal(string) }
        for case (6, .fixed64(let bits)) in option.entries { return "\(Double(bitPattern: bits))" }
        return try MessageLiteral.format(option.slices(8).last?.array ?? [])
    }
}

/// Lays out a message in text format the way Confluent prints option values.
///
/// libprotobuf keeps such a value as tokens separated by spaces (`- 1`), which Java's clients cannot
/// parse. The nesting has been limited, and libprotobuf checks the syntax when it links the file.
private struct MessageLiteral {
    private var tokens: ArraySlice<String> = []

    static func format(_ text: [UInt8]) throws -> String {
        var literal = MessageLiteral(text)
        return try literal.message(depth: 0)
    }

    private init(_ text: [UInt8]) {
        let (space, backslash) = (UInt8(ascii: " "), UInt8(ascii: "\\"))
        let punctuation = Array("{}<>[]:,;".utf8)
        var start = 0
        while start < text.count {
            let first = text[start]
            var end = start + 1
            if first == UInt8(ascii: "\"") || first == UInt8(ascii: "'") {
                while end < text.count, text[end] != first { end += text[end] == backslash ? 2 : 1 }
                end = min(end + 1, text.count)
            } else if first != space, !punctuation.contains(first) {
                while end < text.count, text[end] != space, !punctuation.contains(text[end]) {
                    end += 1
                }
            }
            if first != space { tokens.append(String(decoding: text[start..<end], as: UTF8.self)) }
            start = end
        }
    }

    private mutating func message(depth: Int) throws -> String {
        // libprotobuf never parses the value of an unknown option, whose brackets need not match.
        guard depth <= SchemaLimits.nesting else {
            throw SchemaError("an option is nested more than \(SchemaLimits.nesting) levels deep")
        }
        var keys: [String] = []
        var values: [ByteSlice: [String]] = [:]
        while !take("}"), !take(">"), var key = tokens.popFirst() {
            if key.utf8.elementsEqual("[".utf8) {
                while key.utf8.last != UInt8(ascii: "]"), let part = tokens.popFirst() {
                    key += part
                }
            }
            if values[ByteSlice(key)] == nil { keys.append(key) }
            _ = take(":")
            var list: [String] = []
            if take("[") {
                while !tokens.isEmpty, !take("]") {
                    list.append(try value(depth: depth))
                    _ = take(",")
                }
            } else {
                list = [try value(depth: depth)]
            }
            values[ByteSlice(key), default: []] += list
            _ = take(",") || take(";")
        }
        let entries = keys.compactMap { key -> String? in
            guard let list = values[ByteSlice(key)], let first = list.first else { return nil }
            return "\(key): " + (list.count == 1 ? first : "[\n\(list.commaSeparatedLines)]")
        }
        return "{\n\(entries.commaSeparatedLines)}"
    }

    private mutating func value(depth: Int) throws -> String {
        if take("{") || take("<") { return try message(depth: depth + 1) }
        var text = (take("-") ? "-" : "") + (tokens.popFirst() ?? "")
        // Adjacent string literals are one value.
        while let next = tokens.first, next.utf8.first == 0x22 || next.utf8.first == 0x27 {
            text += " " + tokens.removeFirst()
        }
        return text
    }

    private mutating func take(_ token: String) -> Bool {
        tokens.first?.utf8.elementsEqual(token.utf8) == true && tokens.popFirst() != nil
    }
}

extension String {
    /// Each line indented by two spaces and ended by a newline.
    var indented: String {
        var output: [UInt8] = []
        for byte in utf8 {
            if output.isEmpty || output.last == 0x0a { output += [0x20, 0x20] }
            output.append(byte)
        }
        if !output.isEmpty, output.last != 0x0a { output.append(0x0a) }
        return String(decoding: output, as: UTF8.self)
    }
}

extension [String] {
    var commaSeparatedLines: String { joined(separator: ",\n").indented }
}
