internal import MartletModel

/// The values by which a join finds a row, reduced so that no affinity or collation tells equal ones apart.
struct JoinKey {
    /// The values among which equal ones have equal hashes.
    enum Family {
        case integer, real, numeral, word, clock, text, blob

        /// A value that could not be computed, whose error SQLite reports unless a condition skips the row.
        case unknown

        /// Whether different hashes prove that two values are unequal, and that comparing them is no mistake.
        func isDecidedByHash(against other: Family) -> Bool {
            switch (self, other) {
            case (.unknown, _), (_, .unknown): false
            case (.blob, _), (_, .blob), (.clock, _), (_, .clock): self == other
            case (.text, .integer), (.integer, .text), (.text, .real), (.real, .text): false
            // The conversions between them round.
            case (.real, .numeral), (.numeral, .real): false
            default: true
            }
        }
    }

    let hash: Int64
    let families: [Family]

    /// Takes nil for a value that could not be computed; fails if one is `NULL`, which equals nothing.
    init?(_ values: [SQLValue?]) {
        guard !values.contains(.null) else { return nil }
        var hasher = Hasher()
        families = values.map { value in
            guard let value else { return .unknown }
            let (family, canonical) = Self.reduce(value)
            hasher.combine(canonical)
            return family
        }
        hash = Int64(hasher.finalize())
    }

    private static func reduce(_ value: SQLValue) -> (Family, SQLValue) {
        switch value {
        case .integer: (.integer, value)
        case .real(let number): (.real, Int64(exactly: number).map(SQLValue.integer) ?? value)
        case .text(let text): reduce(text: text)
        case .blob, .null: (.blob, value)
        }
    }

    private static func reduce(text: ByteSlice) -> (Family, SQLValue) {
        // `NOCASE` ignores the case of ASCII letters, and a conversion to a number any space around it.
        let isSpace = { (byte: UInt8) in byte == 0x20 || (0x09...0x0d).contains(byte) }
        var bytes = text.array.drop(while: isSpace).map {
            (0x61...0x7a).contains($0) ? $0 - 0x20 : $0
        }
        while bytes.last.map(isSpace) == true { bytes.removeLast() }
        let folded = ByteSlice(bytes)
        if let number = SQLValue(number: folded) { return (.numeral, reduce(number).1) }
        if let time = TimeCollation.time(folded) { return (.text, .text(ByteSlice(time.text))) }
        return switch ValueKind(data: .text(folded)) {
        case .clock: (.clock, .text(folded.completed(to: TimeCollation.clockShape)))
        case .word: (.word, .text(folded))
        default: (.text, .text(folded))
        }
    }
}
