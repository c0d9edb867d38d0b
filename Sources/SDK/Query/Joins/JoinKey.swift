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

    /// A place in an index, which is a hash for equalities and the number itself for bounds.
    enum Place {
        case at(SQLValue), atLeast(SQLValue), atMost(SQLValue), between(SQLValue, SQLValue)

        /// The first is where a row with this key is stored.
        var values: [SQLValue] {
            switch self {
            case .at(let value), .atLeast(let value), .atMost(let value): [value]
            case .between(let lower, let upper): [lower, upper]
            }
        }
    }

    let place: Place
    let families: [Family]

    /// Takes nil for a value that could not be computed; fails if one is `NULL`, which matches nothing.
    init?(_ values: [SQLValue?], _ relations: [Relation]) {
        guard !values.contains(.null) else { return nil }
        self = relations.contains(.equal) ? Self(hashing: values) : Self(bounds: values, relations)
    }

    /// Only numbers have an order that no collation changes, so all other values are candidates.
    private init(bounds values: [SQLValue?], _ relations: [Relation]) {
        let numbers = values.compactMap { value -> SQLValue? in
            switch value {
            case .integer, .real: value
            default: nil
            }
        }
        guard numbers.count == values.count else {
            (place, families) = (.at(.null), [.unknown])
            return
        }
        families = [.real]
        place =
            switch (relations.firstIndex(of: .atLeast), relations.firstIndex(of: .atMost)) {
            case (let lower?, let upper?): .between(numbers[lower], numbers[upper])
            case (_?, nil): .atLeast(numbers[0])
            case (nil, _): .atMost(numbers[0])
            }
    }

    private init(hashing values: [SQLValue?]) {
        var hasher = Hasher()
        families = values.map { value in
            guard let value else { return .unknown }
            let (family, canonical) = Self.reduce(value)
            hasher.combine(canonical)
            return family
        }
        place = .at(.integer(Int64(hasher.finalize())))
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
