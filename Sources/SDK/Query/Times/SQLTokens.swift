internal import MartletBytes

/// Splits SQL into quoted texts, comments, numbers, words, parameters and single other characters.
enum SQLTokens {
    private static let enclosures: [(open: String, close: String)] = [
        ("'", "'"), ("\"", "\""), ("`", "`"), ("[", "]"), ("--", "\n"), ("/*", "*/"),
    ]

    /// No token is empty, and together they are the whole text.
    static func split(_ sql: String) -> [ByteSlice] {
        let whole = ByteSlice(sql)
        var rest = whole.array[...]
        var tokens: [ByteSlice] = []
        while let first = rest.first {
            let start = rest.startIndex
            if first | 0x20 == UInt8(ascii: "x"), rest.dropFirst().first == UInt8(ascii: "'") {
                rest = rest.dropFirst(2).drop(while: isInWord).dropFirst()
            } else if rest.dropFirst(first == UInt8(ascii: ".") ? 1 : 0).first?.isDecimalDigit
                == true
            {
                rest = rest.drop { $0.isDecimalDigit || $0 == UInt8(ascii: ".") }
                // An exponent may have a sign.
                if rest.first.map("eE".utf8.contains) == true { rest = rest.dropFirst(2) }
                rest = rest.drop(while: isInWord)
            } else if let (open, close) = enclosures.first(where: {
                rest.starts(with: $0.open.utf8)
            }) {
                // A doubled quote continues the text.
                repeat {
                    rest.removeFirst(open.utf8.count)
                    while !rest.isEmpty, !rest.starts(with: close.utf8) { rest.removeFirst() }
                    rest = rest.dropFirst(close.utf8.count)
                } while open == close && rest.first == first
            } else {
                rest.removeFirst()
                if isInWord(first) || "?:@".utf8.contains(first) {
                    rest = rest.drop(while: isInWord)
                }
            }
            tokens.append(whole[start..<rest.startIndex])
        }
        return tokens
    }

    private static func isInWord(_ byte: UInt8) -> Bool {
        byte >= 0x80 || (0x61...0x7a).contains(byte | 0x20) || "0123456789_$".utf8.contains(byte)
    }
}

extension ByteSlice {
    /// The contents of a token that is a text literal.
    var literal: ByteSlice? {
        count >= 2 && self[0] == UInt8(ascii: "'") ? self[1..<count - 1] : nil
    }
}
