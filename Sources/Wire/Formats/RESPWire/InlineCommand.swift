/// Splits a line that was typed into a terminal, with the quoting rules of Redis's inline commands.
enum InlineCommand {
    private static let backslash = UInt8(ascii: "\\")
    private static let doubleQuote = UInt8(ascii: "\"")
    private static let singleQuote = UInt8(ascii: "'")
    private static let unbalanced = ProtocolError("unbalanced quotes in request")

    static func words(in line: [UInt8]) throws(ProtocolError) -> [[UInt8]] {
        var words: [[UInt8]] = []
        var rest = line.drop(while: isSpace)
        while !rest.isEmpty {
            var word: [UInt8] = []
            while let byte = rest.popFirst(), !isSpace(byte) {
                guard byte == doubleQuote || byte == singleQuote else {
                    word.append(byte)
                    continue
                }
                word += try quoted(by: byte, in: &rest)
                guard rest.first.map(isSpace) ?? true else { throw unbalanced }
            }
            words.append(word)
            rest = rest.drop(while: isSpace)
        }
        return words
    }

    /// Reads up to and including the closing quote.
    private static func quoted(
        by quote: UInt8,
        in rest: inout ArraySlice<UInt8>
    ) throws(ProtocolError) -> [UInt8] {
        var text: [UInt8] = []
        while let byte = rest.popFirst() {
            if byte == quote { return text }
            guard byte == backslash, let next = rest.first, quote == doubleQuote || next == quote
            else {
                text.append(byte)
                continue
            }
            rest.removeFirst()
            text.append(unescaped(next, in: &rest))
        }
        throw unbalanced
    }

    private static func unescaped(_ letter: UInt8, in rest: inout ArraySlice<UInt8>) -> UInt8 {
        switch Unicode.Scalar(letter) {
        case "n": return .lineFeed
        case "r": return .carriageReturn
        case "t": return 9
        case "b": return 8
        case "a": return 7
        case "x":
            let digits = rest.prefix(2).compactMap { Character(Unicode.Scalar($0)).hexDigitValue }
            guard digits.count == 2 else { return letter }
            rest.removeFirst(2)
            return UInt8(digits[0] << 4 | digits[1])
        default: return letter
        }
    }

    private static func isSpace(_ byte: UInt8) -> Bool { byte == 32 || (9...13).contains(byte) }
}
