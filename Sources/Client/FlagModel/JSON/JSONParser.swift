/// Parses JSON (RFC 8259) into a `FlagValue`.
///
/// `JSONDecoder` cannot tell `1.0` from `1`, which OpenFeature's providers treat as different types, and
/// silently drops one of two flags with the same key.
struct JSONParser {
    private let bytes: [UInt8]
    private let depthMax: Int
    private var position = 0

    static func parse(_ bytes: [UInt8], depthMax: Int) throws(FlagFormatError) -> FlagValue {
        let byteOrderMark: [UInt8] = [0xef, 0xbb, 0xbf]
        let text = bytes.starts(with: byteOrderMark) ? Array(bytes.dropFirst(3)) : bytes
        var parser = JSONParser(bytes: text, depthMax: depthMax)
        let value = try parser.value(depth: 0)
        guard parser.nextToken() == nil else { throw parser.expected("the end of the text") }
        return value
    }

    private init(bytes: [UInt8], depthMax: Int) {
        self.bytes = bytes
        self.depthMax = depthMax
    }

    private var next: Unicode.Scalar? {
        position < bytes.count ? Unicode.Scalar(bytes[position]) : nil
    }

    private mutating func nextToken() -> Unicode.Scalar? {
        while next == " " || next == "\n" || next == "\r" || next == "\t" { position += 1 }
        return next
    }

    private mutating func take(_ character: Unicode.Scalar) -> Bool {
        guard next == character else { return false }
        position += 1
        return true
    }

    private mutating func takeToken(_ character: Unicode.Scalar) -> Bool {
        nextToken() == character && take(character)
    }

    private mutating func take(word: String) -> Bool {
        guard bytes[position...].starts(with: word.utf8) else { return false }
        position += word.utf8.count
        return true
    }

    private mutating func value(depth: Int) throws(FlagFormatError) -> FlagValue {
        guard let first = nextToken() else { throw expected("a value") }
        if first == "{" || first == "[" {
            guard depth < depthMax else {
                throw fault("values are nested more than \(depthMax) deep")
            }
            position += 1
            return first == "{" ? try object(depth: depth + 1) : try array(depth: depth + 1)
        }
        if take("\"") { return .string(try string()) }
        if first == "-" || ("0"..."9").contains(first) { return try number() }
        if take(word: "true") { return .bool(true) }
        if take(word: "false") { return .bool(false) }
        if take(word: "null") { return .null }
        throw expected("a value")
    }

    private mutating func object(depth: Int) throws(FlagFormatError) -> FlagValue {
        var fields: [String: FlagValue] = [:]
        if takeToken("}") { return .object(fields) }
        repeat {
            guard takeToken("\"") else { throw expected("a name in double quotes") }
            let start = position - 1
            let name = try string()
            guard fields[name] == nil else {
                position = start
                throw fault("the name \(name.quoted) appears twice in this object")
            }
            guard takeToken(":") else { throw expected("':'") }
            fields[name] = try value(depth: depth)
        } while takeToken(",")
        guard takeToken("}") else { throw expected("',' or '}'") }
        return .object(fields)
    }

    private mutating func array(depth: Int) throws(FlagFormatError) -> FlagValue {
        var items: [FlagValue] = []
        if takeToken("]") { return .array(items) }
        repeat { items.append(try value(depth: depth)) } while takeToken(",")
        guard takeToken("]") else { throw expected("',' or ']'") }
        return .array(items)
    }

    private mutating func number() throws(FlagFormatError) -> FlagValue {
        let start = position
        _ = take("-")
        if !take("0") { try digits() }
        if take(".") { try digits() }
        if take("e") || take("E") {
            _ = take("+") || take("-")
            try digits()
        }
        let text = String(decoding: bytes[start..<position], as: UTF8.self)
        if let integer = Int64(text) { return .integer(integer) }
        guard let double = Double(text), double.isFinite else {
            position = start
            throw fault("the number is out of range")
        }
        return .double(double)
    }

    private mutating func digits() throws(FlagFormatError) {
        let start = position
        while let next, ("0"..."9").contains(next) { position += 1 }
        guard position > start else { throw expected("a digit") }
    }

    /// Reads a string after its opening quote.
    private mutating func string() throws(FlagFormatError) -> String {
        var utf8: [UInt8] = []
        while !take("\"") {
            guard let next, next >= " " else { throw expected("the end of the string") }
            position += 1
            if next == "\\" {
                utf8 += String(try escape()).utf8
            } else {
                utf8.append(UInt8(next.value))
            }
        }
        guard let text = String(validating: utf8, as: UTF8.self) else {
            throw fault("the string is not UTF-8")
        }
        return text
    }

    private mutating func escape() throws(FlagFormatError) -> Unicode.Scalar {
        for (letter, scalar) in zip(
            "\"\\/bfnrt".unicodeScalars,
            "\"\\/\u{8}\u{c}\n\r\t".unicodeScalars
        ) where take(letter) {
            return scalar
        }
        guard take("u") else { throw expected("an escape such as \\n or \\u00e9") }
        var code = try codeUnit()
        if (0xd800..<0xdc00).contains(code), take(word: "\\u") {
            let low = try codeUnit()
            if (0xdc00..<0xe000).contains(low) {
                code = 0x10000 + (code - 0xd800) << 10 + low - 0xdc00
            }
        }
        guard let scalar = Unicode.Scalar(code) else { throw fault("a surrogate is not paired") }
        return scalar
    }

    private mutating func codeUnit() throws(FlagFormatError) -> UInt32 {
        var code: UInt32 = 0
        for _ in 0..<4 {
            guard let next, let digit = Character(next).hexDigitValue else {
                throw expected("four hexadecimal digits")
            }
            code = code << 4 | UInt32(digit)
            position += 1
        }
        return code
    }

    private func expected(_ what: String) -> FlagFormatError {
        fault("expected \(what)" + (next == nil ? ", but the text ends" : ""))
    }

    private func fault(_ message: String) -> FlagFormatError {
        let before = bytes[..<position]
        let line = before.count(where: { $0 == 0x0a }) + 1
        let lineStart = before.lastIndex(of: 0x0a).map { $0 + 1 } ?? 0
        let column = before[lineStart...].count(where: { !UTF8.isContinuation($0) }) + 1
        return FlagFormatError(at: "line \(line), column \(column)", message)
    }
}

extension FlagValue {
    package init(parsing json: [UInt8], depthMax: Int = FlagLimits.depthMax) throws(FlagFormatError)
    {
        self = try JSONParser.parse(json, depthMax: depthMax)
    }
}
