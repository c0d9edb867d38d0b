extension String {
    /// Whether the text has more than 128 combining marks in a row, which no language needs.
    ///
    /// Comparing or hashing a `String` sorts each such run in quadratic time, which takes seconds for
    /// 32 KB. Text from a client must pass this check, or a small limit on its length, before either.
    public var hasLongCombiningRun: Bool {
        let runMax = 128
        guard utf8.count > 2 * runMax else { return false }
        var run = 0
        for scalar in unicodeScalars {
            // Three Tibetan vowels in this range have class 0, but decompose into marks.
            let isMark =
                scalar.value >= 0x300
                && (scalar.properties.canonicalCombiningClass != .notReordered
                    || (0xf73...0xf81).contains(scalar.value))
            run = isMark ? run + 1 : 0
            if run > runMax { return true }
        }
        return false
    }
}

extension ByteSlice {
    /// Whether any UTF-8 among the bytes has such a run; see `String.hasLongCombiningRun`.
    public var hasLongCombiningRun: Bool { count > 256 && text.hasLongCombiningRun }

    /// The text for a look-up that only ASCII can match: U+FFFD replaces one with a long combining run.
    public var screenedText: String { hasLongCombiningRun ? "\u{fffd}" : text }
}
