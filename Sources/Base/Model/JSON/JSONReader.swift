/// Reads JSON (RFC 8259) token by token, in one pass and without recursion.
///
/// Numbers are never converted here. A reader that has thrown an error must not be used again.
public struct JSONReader {
    /// A scalar, or the opening of a container.
    public enum Token: Equatable {
        case null
        case bool(Bool)

        /// The literal as it was written.
        case number(String)

        /// The unescaped bytes, which `text(_:)` checks for valid UTF-8.
        case string([UInt8])
        case array
        case object
    }

    private enum Container { case array, object }

    let options: JSONOptions
    private let bytes: [UInt8]
    private var position = 0
    private var tokenStart = 0
    private var valueCount = 0

    /// The open containers, outermost first, and whether the innermost has had no value yet.
    private var open: [Container] = []
    private var isFirst = false

    public init(_ bytes: [UInt8], options: JSONOptions = JSONOptions()) {
        self.bytes = bytes
        self.options = options
    }

    /// The number of open containers.
    public var depth: Int { open.count }

    /// Whether anything but whitespace is left.
    public var hasMore: Bool {
        mutating get {
            skipWhitespace()
            return current != nil
        }
    }

    /// The offsets of the token that `nextToken()` has just returned.
    var tokenRange: Range<Int> { tokenStart..<position }

    /// Reads the start of a value.
    public mutating func nextToken() throws(JSONError) -> Token {
        skipWhitespace()
        tokenStart = position
        valueCount += 1
        guard depth <= options.depthMax else {
            let message = "values are nested more than \(options.depthMax) levels deep"
            throw failure(message, at: position, kind: .tooLarge)
        }
        guard valueCount <= options.valuesMax else {
            throw failure(
                "there are more than \(options.valuesMax) values",
                at: position,
                kind: .tooLarge
            )
        }
        isFirst = take("{") || take("[")
        if isFirst {
            let isObject = bytes[tokenStart] == UInt8(ascii: "{")
            open.append(isObject ? .object : .array)
            return isObject ? .object : .array
        }
        if take("\"") { return .string(try string()) }
        if take(word: "null") { return .null }
        if take(word: "true") { return .bool(true) }
        if take(word: "false") { return .bool(false) }
        return .number(try number())
    }

    /// Whether the open array has another element, which the caller must then read.
    public mutating func hasElement() throws(JSONError) -> Bool { try continues(until: "]") }

    /// The name of the open object's next member, whose value the caller must then read; nil at its end.
    public mutating func nextName() throws(JSONError) -> [UInt8]? {
        guard try continues(until: "}") else { return nil }
        guard take(delimiter: "\"") else { throw expected("a name in double quotes") }
        tokenStart = position - 1
        let name = try string()
        guard take(delimiter: ":") else { throw expected("':'") }
        return name
    }

    /// Reads a whole value and discards it.
    public mutating func skipValue() throws(JSONError) {
        let outer = depth
        repeat { _ = try nextToken() } while try advance(above: outer)
    }

    /// Checks that nothing follows the top-level value.
    public mutating func finish() throws(JSONError) {
        guard !hasMore else { throw expected("the end of the text") }
    }

    /// Converts the last string or name.
    public func text(_ utf8: [UInt8]) throws(JSONError) -> String {
        guard let text = String(validating: utf8, as: UTF8.self) else {
            throw failure("the string is not UTF-8")
        }
        return text
    }

    /// An error that points to the last token or name.
    public func failure(_ message: String) -> JSONError { failure(message, at: tokenStart) }

    /// Moves past names and closing brackets to the next value; false once only `outer` containers are open.
    mutating func advance(
        above outer: Int,
        onName: ([UInt8]) -> Void = { _ in }
    ) throws(JSONError) -> Bool {
        while depth > outer {
            if open.last == .array {
                if try hasElement() { return true }
            } else if let name = try nextName() {
                onName(name)
                return true
            }
        }
        return false
    }

    private mutating func continues(until bracket: Unicode.Scalar) throws(JSONError) -> Bool {
        if !take(delimiter: bracket) {
            guard isFirst || take(",") else { throw expected("',' or '\(bracket)'") }
            guard options.allowsTrailingCommas, take(delimiter: bracket) else { return true }
        }
        open.removeLast()
        isFirst = false
        return false
    }

    private mutating func number() throws(JSONError) -> String {
        let isNegative = take("-")
        guard take("0") || takeDigits() else { throw expected(isNegative ? "a digit" : "a value") }
        if take("."), !takeDigits() { throw expected("a digit") }
        if take("e") || take("E") {
            _ = take("+") || take("-")
            guard takeDigits() else { throw expected("a digit") }
        }
        return String(decoding: bytes[tokenStart..<position], as: UTF8.self)
    }

    /// Reads a string after its opening quote.
    private mutating func string() throws(JSONError) -> [UInt8] {
        var text: [UInt8] = []
        var start = position
        while current != UInt8(ascii: "\"") {
            guard let byte = current, byte >= 0x20 || options.allowsControlCharacters else {
                throw expected("the end of the string")
            }
            position += 1
            guard byte == UInt8(ascii: "\\") else { continue }
            text += bytes[start..<position - 1]
            text += try escape().utf8
            start = position
        }
        text += bytes[start..<position]
        position += 1
        return text
    }

    private mutating func escape() throws(JSONError) -> Unicode.Scalar {
        if take("\"") { return "\"" }
        if take("\\") { return "\\" }
        if take("/") { return "/" }
        if take("n") { return "\n" }
        if take("t") { return "\t" }
        if take("r") { return "\r" }
        if take("b") { return "\u{8}" }
        if take("f") { return "\u{c}" }
        guard take("u") else { throw expected("an escape such as \\n or \\u00e9") }
        var code = try codeUnit()
        if (0xd800..<0xdc00).contains(code), take(word: "\\u") {
            let low = try codeUnit()
            if (0xdc00..<0xe000).contains(low) {
                code = 0x10000 + (code - 0xd800) << 10 + (low - 0xdc00)
            } else {
                position -= 6
            }
        }
        if let scalar = Unicode.Scalar(code) { return scalar }
        guard options.allowsLoneSurrogates else {
            throw failure("a surrogate is not paired", at: position)
        }
        return "\u{fffd}"
    }

    private mutating func codeUnit() throws(JSONError) -> UInt32 {
        var code: UInt32 = 0
        for _ in 0..<4 {
            guard let byte = current, let digit = Character(Unicode.Scalar(byte)).hexDigitValue
            else { throw expected("four hexadecimal digits") }
            code = code << 4 | UInt32(digit)
            position += 1
        }
        return code
    }

    private var current: UInt8? { position < bytes.count ? bytes[position] : nil }

    private mutating func skipWhitespace() {
        while let byte = current {
            if byte == 0x20 || byte == 0x0a || byte == 0x0d || byte == 0x09 {
                position += 1
            } else if options.allowsComments, take(word: "//") {
                while current != nil, !take("\n") { position += 1 }
            } else if options.allowsComments, take(word: "/*") {
                while current != nil, !take(word: "*/") { position += 1 }
            } else {
                return
            }
        }
    }

    private mutating func take(delimiter: Unicode.Scalar) -> Bool {
        skipWhitespace()
        return take(delimiter)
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

    private func expected(_ what: String) -> JSONError {
        if current == 0 {
            return failure("expected \(what), but found NUL; the text must be UTF-8", at: position)
        }
        guard current == nil else { return failure("expected \(what)", at: position) }
        return failure("expected \(what), but the text ends", at: position, kind: .truncated)
    }

    private func failure(
        _ message: String,
        at position: Int,
        kind: JSONError.Kind = .malformed
    ) -> JSONError {
        let before = bytes[..<position]
        let line = before.count { $0 == 0x0a } + 1
        let lineStart = before.lastIndex(of: 0x0a).map { $0 + 1 } ?? 0
        let column = before[lineStart...].count { !UTF8.isContinuation($0) } + 1
        return JSONError(kind: kind, location: "line \(line), column \(column)", message: message)
    }
}
