/// Reads JSON (RFC 8259) token by token, for parsers that need more than `JSONDecoder` preserves.
///
/// The caller builds the values, and so decides about numbers, repeated names and nesting.
package struct JSONScanner<Failure: Error> {
    /// A scalar, or the opening of a container.
    package enum Token {
        case null
        case bool(Bool)

        /// As it was written.
        case number(String)
        case string(String)
        case array
        case object
    }

    /// Creates an error from a location, such as `line 2, column 3`, and a message.
    package typealias FailureMaker = (_ location: String, _ message: String) -> Failure

    private let bytes: [UInt8]
    private let allowsComments: Bool
    private let allowsLoneSurrogates: Bool
    private let makeFailure: FailureMaker
    private var position = 0
    private var tokenStart = 0

    /// If allowed, comments are those of C and C++, and a lone surrogate becomes U+FFFD.
    package init(
        _ bytes: [UInt8],
        allowsComments: Bool = false,
        allowsLoneSurrogates: Bool = false,
        makeFailure: @escaping FailureMaker
    ) {
        self.bytes = bytes
        self.allowsComments = allowsComments
        self.allowsLoneSurrogates = allowsLoneSurrogates
        self.makeFailure = makeFailure
    }

    /// Reads the start of a value.
    package mutating func nextToken() throws(Failure) -> Token {
        skipWhitespace()
        tokenStart = position
        if take("{") { return .object }
        if take("[") { return .array }
        if take("\"") { return .string(try string()) }
        if take(word: "null") { return .null }
        if take(word: "true") { return .bool(true) }
        if take(word: "false") { return .bool(false) }
        return .number(try number())
    }

    /// Whether an array has another element, which the caller must then read.
    package mutating func hasElement(isFirst: Bool) throws(Failure) -> Bool {
        if take(delimiter: "]") { return false }
        guard isFirst || take(",") else { throw expected("',' or ']'") }
        return true
    }

    /// The name of an object's next member, whose value the caller must then read; nil at its end.
    package mutating func nextName(isFirst: Bool) throws(Failure) -> String? {
        if take(delimiter: "}") { return nil }
        guard isFirst || take(",") else { throw expected("',' or '}'") }
        guard take(delimiter: "\"") else { throw expected("a name in double quotes") }
        tokenStart = position - 1
        let name = try string()
        guard take(delimiter: ":") else { throw expected("':'") }
        return name
    }

    /// Checks that nothing follows the top-level value.
    package mutating func finish() throws(Failure) {
        skipWhitespace()
        guard current == nil else { throw expected("the end of the text") }
    }

    /// An error that points to the last token or name.
    package func failure(_ message: String) -> Failure { failure(message, at: tokenStart) }

    private mutating func number() throws(Failure) -> String {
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
    private mutating func string() throws(Failure) -> String {
        var text: [UInt8] = []
        var start = position
        while current != UInt8(ascii: "\"") {
            guard let byte = current, byte >= 0x20 else { throw expected("the end of the string") }
            position += 1
            guard byte == UInt8(ascii: "\\") else { continue }
            text += bytes[start..<position - 1]
            text += try escape().utf8
            start = position
        }
        text += bytes[start..<position]
        position += 1
        guard let string = String(validating: text, as: UTF8.self) else {
            throw failure("the string is not UTF-8")
        }
        return string
    }

    private mutating func escape() throws(Failure) -> Unicode.Scalar {
        let (letters, scalars) = ("\"\\/bfnrt", "\"\\/\u{8}\u{c}\n\r\t")
        for (letter, scalar) in zip(letters.unicodeScalars, scalars.unicodeScalars)
        where take(letter) {
            return scalar
        }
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
        guard allowsLoneSurrogates else { throw failure("a surrogate is not paired", at: position) }
        return "\u{fffd}"
    }

    private mutating func codeUnit() throws(Failure) -> UInt32 {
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
            } else if allowsComments, take(word: "//") {
                while current != nil, !take("\n") { position += 1 }
            } else if allowsComments, take(word: "/*") {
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

    private func expected(_ what: String) -> Failure {
        failure("expected \(what)" + (current == nil ? ", but the text ends" : ""), at: position)
    }

    private func failure(_ message: String, at position: Int) -> Failure {
        let before = bytes[..<position]
        let line = before.count { $0 == 0x0a } + 1
        let lineStart = before.lastIndex(of: 0x0a).map { $0 + 1 } ?? 0
        let column = before[lineStart...].count { !UTF8.isContinuation($0) } + 1
        return makeFailure("line \(line), column \(column)", message)
    }
}
