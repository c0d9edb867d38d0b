internal import MartletModel

/// Splits SQL into quoted texts, comments, words, parameters and single other characters.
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
            if let (open, close) = enclosures.first(where: { rest.starts(with: $0.open.utf8) }) {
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

    static func isInWord(_ byte: UInt8) -> Bool {
        byte >= 0x80 || (0x61...0x7a).contains(byte | 0x20) || "0123456789_$".utf8.contains(byte)
    }
}
