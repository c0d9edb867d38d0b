extension String {
    /// Decodes `%XX` escapes (RFC 3986, section 2.1).
    ///
    /// Returns nil for an invalid escape, invalid UTF-8 or a long run of combining marks.
    public init?(percentDecoding text: some StringProtocol) {
        var bytes: [UInt8] = []
        var rest = Array(text.utf8)[...]
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "%") else {
                bytes.append(byte)
                continue
            }
            let digits = rest.prefix(2).compactMap { Character(Unicode.Scalar($0)).hexDigitValue }
            guard digits.count == 2 else { return nil }
            bytes.append(UInt8(digits[0] << 4 | digits[1]))
            rest = rest.dropFirst(2)
        }
        self.init(validating: bytes, as: UTF8.self)
        if hasLongCombiningRun { return nil }
    }
}
