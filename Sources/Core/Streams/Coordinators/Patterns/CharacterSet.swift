/// A bit set of ASCII characters, which covers all valid topic names.
struct CharacterSet: Sendable, Hashable {
    private var low: UInt64 = 0
    private var high: UInt64 = 0

    static let none = CharacterSet()
    static let all = none.inverted
    static let digits = CharacterSet("0"..."9")
    static let lowercase = CharacterSet("a"..."z")
    static let uppercase = CharacterSet("A"..."Z")
    static let letters = lowercase.union(uppercase)
    static let ofWords = letters.union(digits).union(CharacterSet("_"))
    static let spaces = CharacterSet("\t"..."\n").union(CharacterSet("\u{c}"..."\r"))
        .union(CharacterSet(" "))

    init() {}

    /// Creates the set of the ASCII characters in `range`.
    init(_ range: ClosedRange<Unicode.Scalar>) {
        guard range.lowerBound.value < 128 else { return }
        for value in range.lowerBound.value...min(range.upperBound.value, 127) {
            if value < 64 { low |= 1 << value } else { high |= 1 << (value - 64) }
        }
    }

    init(_ character: Unicode.Scalar) { self.init(character...character) }

    func contains(_ byte: UInt8) -> Bool {
        byte < 64 ? low >> byte & 1 == 1 : byte < 128 && high >> (byte - 64) & 1 == 1
    }

    var inverted: CharacterSet {
        var inverted = self
        inverted.low = ~low
        inverted.high = ~high
        return inverted
    }

    func union(_ other: CharacterSet) -> CharacterSet {
        var union = self
        union.low |= other.low
        union.high |= other.high
        return union
    }

    var withBothCases: CharacterSet {
        var both = self
        let letters = high & 0x07ff_fffe_07ff_fffe
        both.high |= letters << 32 | letters >> 32
        return both
    }
}
