/// A recursive descent parser for JSON (RFC 8259) with limits on nesting and memory.
struct JSONParser {
    private let bytes: [UInt8]
    private let allowsComments: Bool
    private var position = 0
    private var budget = DecodingBudget()

    /// Parses a whole document; `allowsComments` accepts C and C++ comments, as Apache Avro does.
    static func parse(_ bytes: [UInt8], allowsComments: Bool) throws(SchemaError) -> OrderedJSON {
        var parser = JSONParser(bytes: bytes, allowsComments: allowsComments)
        let value = try parser.value(depth: 0)
        guard parser.peek() == nil else { throw parser.expected("the end of the text") }
        return value
    }

    private init(bytes: [UInt8], allowsComments: Bool) {
        self.bytes = bytes
        self.allowsComments = allowsComments
    }

    private var current: UInt8? { position < bytes.count ? bytes[position] : nil }

    private mutating func value(depth: Int) throws(SchemaError) -> OrderedJSON {
        try budget.charge(depth: depth)
        switch peek() {
        case UInt8(ascii: "{"): return try object(depth: depth + 1)
        case UInt8(ascii: "["): return try array(depth: depth + 1)
        case UInt8(ascii: "\""): return .string(try string())
        default: return try literal()
        }
    }

    private mutating func array(depth: Int) throws(SchemaError) -> OrderedJSON {
        position += 1
        var items: [OrderedJSON] = []
        if takeToken("]") { return .array(items) }
        repeat { items.append(try value(depth: depth)) } while takeToken(",")
        guard takeToken("]") else { throw expected("',' or ']'") }
        return .array(items)
    }

    private mutating func object(depth: Int) throws(SchemaError) -> OrderedJSON {
        position += 1
        var members: [OrderedJSON.Member] = []
        var indexes: [String: Int] = [:]
        if takeToken("}") { return .object(members) }
        repeat {
            guard peek() == UInt8(ascii: "\"") else { throw expected("a key in double quotes") }
            let key = try string()
            guard takeToken(":") else { throw expected("':'") }
            let value = try value(depth: depth)
            // Swift's strings are equal if they are canonically equivalent, but JSON's keys are not.
            if let index = indexes[key], members[index].key.utf8.elementsEqual(key.utf8) {
                members[index].value = value
            } else {
                indexes[key] = members.count
                members.append(.init(key, value))
            }
        } while takeToken(",")
        guard takeToken("}") else { throw expected("',' or '}'") }
        return .object(members)
    }

    private mutating func literal() throws(SchemaError) -> OrderedJSON {
        if take(word: "null") { return .null }
        if take(word: "true") { return .bool(true) }
        if take(word: "false") { return .bool(false) }
        let start = position
        _ = take("-")
        guard take("0") || takeDigits() else { throw expected("a value") }
        if take("."), !takeDigits() { throw expected("a digit") }
        if take("e") || take("E") {
            _ = take("+") || take("-")
            guard takeDigits() else { throw expected("a digit") }
        }
        return .number(String(decoding: bytes[start..<position], as: UTF8.self))
    }

    private mutating func string() throws(SchemaError) -> String {
        position += 1
        var text: [UInt8] = []
        var start = position
        while current != UInt8(ascii: "\"") {
            guard let byte = current, byte >= 0x20 else { throw expected("a closing quote") }
            position += 1
            guard byte == UInt8(ascii: "\\") else { continue }
            text += bytes[start..<position - 1]
            text += try escape().utf8
            start = position
        }
        text += bytes[start..<position]
        position += 1
        guard let string = String(validating: text, as: UTF8.self) else {
            throw expected("UTF-8 in the preceding string")
        }
        return string
    }

    private mutating func escape() throws(SchemaError) -> Unicode.Scalar {
        for (letter, scalar) in Self.escapes where take(letter) { return scalar }
        guard take("u") else { throw expected("an escape sequence") }
        var code = try codeUnit()
        if (0xd800..<0xdc00).contains(code), bytes[position...].starts(with: "\\u".utf8) {
            position += 2
            let low = try codeUnit()
            if (0xdc00..<0xe000).contains(low) {
                code = 0x10000 + (code - 0xd800) << 10 + (low - 0xdc00)
            } else {
                position -= 6
            }
        }
        return Unicode.Scalar(code) ?? "\u{fffd}"
    }

    private static let escapes: [(Unicode.Scalar, Unicode.Scalar)] = [
        ("\"", "\""), ("n", "\n"), ("\\", "\\"), ("/", "/"), ("t", "\t"), ("r", "\r"),
        ("b", "\u{8}"), ("f", "\u{c}"),
    ]

    private mutating func codeUnit() throws(SchemaError) -> UInt32 {
        var code: UInt32 = 0
        for _ in 0..<4 {
            guard let byte = current, let digit = Character(Unicode.Scalar(byte)).hexDigitValue
            else { throw expected("a hexadecimal digit") }
            code = code << 4 | UInt32(digit)
            position += 1
        }
        return code
    }

    /// Skips whitespace and comments, and returns the next byte.
    private mutating func peek() -> UInt8? {
        while let byte = current {
            if byte == 0x20 || byte == 0x0a || byte == 0x0d || byte == 0x09 {
                position += 1
            } else if byte != UInt8(ascii: "/") || !allowsComments {
                return byte
            } else if take(word: "//") {
                while current != nil, !take("\n") { position += 1 }
            } else if take(word: "/*") {
                while current != nil, !take(word: "*/") { position += 1 }
            } else {
                return byte
            }
        }
        return nil
    }

    private mutating func takeToken(_ character: Unicode.Scalar) -> Bool {
        peek() != nil && take(character)
    }

    private mutating func take(_ character: Unicode.Scalar) -> Bool {
        guard current == UInt8(ascii: character) else { return false }
        position += 1
        return true
    }

    private mutating func take(word: String) -> Bool {
        guard current == word.utf8.first, bytes[position...].starts(with: word.utf8) else {
            return false
        }
        position += word.utf8.count
        return true
    }

    private mutating func takeDigits() -> Bool {
        let start = position
        while let byte = current, byte >= 0x30, byte <= 0x39 { position += 1 }
        return position > start
    }

    private func expected(_ what: String) -> SchemaError {
        let read = bytes[..<position]
        let line = read.count { $0 == 0x0a } + 1
        let column = position - (read.lastIndex(of: 0x0a) ?? -1)
        return SchemaError("invalid JSON at line \(line), column \(column): expected \(what)")
    }
}
