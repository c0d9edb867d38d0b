extension JSONReader {
    /// Whether a name or string, once unescaped, satisfies `predicate`.
    ///
    /// The search ends at a syntax error or at the default depth limit. It accepts every extension, so
    /// a parser with that limit reads no string that the search has not seen.
    public static func containsString(
        in bytes: some Sequence<UInt8>,
        where predicate: (String) -> Bool
    ) -> Bool {
        var options = BoundedDecoder().options
        options.allowsComments = true
        options.allowsLoneSurrogates = true
        options.allowsControlCharacters = true
        guard let utf8 = try? BoundedDecoder.utf8(of: Array(bytes)) else { return false }
        var reader = JSONReader(utf8, options: options)
        while let token = try? reader.nextToken() {
            if case .string(let text) = token, predicate(String(decoding: text, as: UTF8.self)) {
                return true
            }
            var name: [UInt8]?
            guard (try? reader.advance(above: 0) { name = $0 }) == true else { break }
            if let name, predicate(String(decoding: name, as: UTF8.self)) { return true }
        }
        return false
    }
}
