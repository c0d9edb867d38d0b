internal import MartletBytes

/// Fails a query whose operators mix times with other values, for which SQLite returns wrong rows.
///
/// SQLite evaluates the two sides of a comparison at different times, so each side collects the kinds of
/// its values, and `verify` compares them.
final class OperandChecks {
    /// `martlet_operand(VALUE, SIDE)` records a value and returns it; `martlet_seen` returns true instead.
    static let operand = "martlet_operand"
    static let seen = "martlet_seen"

    /// `martlet_number(VALUE)` returns the value, unless it is a time.
    static let number = "martlet_number"

    /// Also allows a time of day, which a cast turns into its hour.
    static let castSource = "martlet_cast_source"

    struct Kinds: OptionSet {
        let rawValue: UInt8

        static let number = Kinds(rawValue: 1)
        static let time = Kinds(rawValue: 2)
        static let timeOfDay = Kinds(rawValue: 4)

        /// Text such as `2026-03`.
        static let month = Kinds(rawValue: 8)

        /// Digits that `strftime` has returned.
        static let field = Kinds(rawValue: 16)
        static let text = Kinds(rawValue: 32)

        /// Often stands for a missing time and is before every time.
        static let zero = Kinds(rawValue: 64)

        /// A time as JSON, from `->`.
        static let quotedTime = Kinds(rawValue: 128)
    }

    /// One side of a comparison; sides `2n` and `2n + 1` belong together.
    struct Side {
        let isEquality: Bool

        /// Whether an operand looks like a time as a number.
        let hasTimeNumber: Bool

        /// Whether digits become a number.
        let isNumeric: Bool

        /// Whether it has only literals and parameters, which may be bounds for any text.
        var isConstant = true

        /// Whether SQLite converts the other side's digits to a number.
        var hasNumericAffinity = false
        var kinds: Kinds = []

        /// The first text that would be a mistake opposite times, and opposite times of day.
        var invalidTime: ByteSlice?
        var invalidClock: ByteSlice?
    }

    private static let relativeWords: [ByteSlice] = ["now", "today", "yesterday", "tomorrow"]

    /// Longer text is no time and no number, and only its start is kept for an error.
    private static let textBytesMax = 64

    var sides: [Side] = []
    private var fields: Set<ByteSlice> = []

    func install(in database: Database) throws {
        for name in [Self.operand, Self.seen] {
            let returnsValue = name == Self.operand
            try database.defineCheck(name) { [self] value, side in
                guard sides.indices.contains(side) else {
                    throw QueryError(.invalidQuery, "no such function: \(name)")
                }
                let number = record(value, on: side)
                return returnsValue ? number : .integer(1)
            }
        }
        for name in [Self.number, Self.castSource] {
            try database.defineCheck(name) { value, _ in
                guard case .text(let text) = value, let time = TimeValue(text),
                    time.hasDate || name == Self.number
                else { return nil }
                throw QueryError.timeAsNumber(text)
            }
        }
    }

    /// Remembers a result of `strftime`.
    func noteField(_ text: ByteSlice) {
        if let key = Self.fieldKey(text) { fields.insert(key) }
    }

    /// Returns the number to compare instead of the value, if any.
    @discardableResult
    func record(_ value: SQLValue, on side: Int) -> SQLValue? {
        switch value {
        case .null, .blob: break
        case .integer(0) where !sides[side].hasTimeNumber: sides[side].kinds.insert(.zero)
        case .integer, .real: sides[side].kinds.insert(.number)
        case .text(let text):
            if sides[side].isNumeric, let real = Double(text.text), real.isFinite {
                sides[side].kinds.insert(.number)
                return Int64(text.text).map(SQLValue.integer) ?? .real(real)
            }
            guard !TimeValue.isMissing(text) else { break }
            let kind = kind(of: text)
            sides[side].kinds.insert(kind)
            if kind != .time, kind != .timeOfDay { Self.noteMistake(text, on: &sides[side]) }
        }
        return nil
    }

    private static func noteMistake(_ text: ByteSlice, on side: inout Side) {
        guard side.invalidTime == nil || side.invalidClock == nil,
            !side.isEquality || isMeantAsTime(text)
        else { return }
        let start = text[0..<min(text.count, textBytesMax)]
        if side.invalidTime == nil, side.isEquality || !TimeCollation.isStartOfDate(text) {
            side.invalidTime = start.compacted
        }
        // An hour such as `09`, and minutes and seconds such as `45:30`, sort correctly.
        let sortsAsClock =
            TimeCollation.matchingLength(text) == 2
            && (text.count == 2 || text[2] == UInt8(ascii: ":"))
        if side.invalidClock == nil, !sortsAsClock { side.invalidClock = start.compacted }
    }

    /// Throws if the values so far show a comparison that cannot be right.
    func verify() throws(QueryError) {
        for (index, side) in sides.enumerated() {
            let other = sides[index ^ 1]
            if side.hasTimeNumber, other.kinds == .number {
                if side.kinds.contains(.time) { throw .timeAndNumber }
                if side.isConstant, !side.isEquality, let text = side.invalidTime,
                    Double(text.text) == nil
                {
                    throw .invalidTime(text)
                }
            }
            if side.kinds.contains(.quotedTime), other.kinds == .time { throw .quotedTime }
            // Looking for a value among values of many types is no mistake.
            if side.isEquality, !side.kinds.isDisjoint(with: other.kinds),
                !(other.isConstant && side.kinds == .time)
            {
                continue
            }
            let kinds = side.kinds.subtracting(side.isEquality ? [.zero] : [.zero, .text])
            guard !kinds.isEmpty else { continue }
            if side.kinds == .field, !other.kinds.isDisjoint(with: [.number, .zero]),
                !other.hasNumericAffinity
            {
                throw .fieldAndNumber
            }
            guard kinds.isSubset(of: [.time, .timeOfDay, .month]) else { continue }
            if other.kinds.contains(.number), !(side.isEquality && other.kinds.contains(.text)) {
                throw .timeAndNumber
            }
            if kinds == .time, other.kinds == .timeOfDay { throw .timeAndClock }
            guard !side.isConstant, !kinds.contains(.month),
                let text = kinds == .timeOfDay ? other.invalidClock : other.invalidTime
            else { continue }
            // Among other texts, only a constant that starts like a date is meant as one.
            if !side.kinds.contains(.text)
                || other.isConstant && TimeCollation.matchingLength(text) > 4
            {
                throw .invalidTime(text)
            }
        }
    }

    private func kind(of text: ByteSlice) -> Kinds {
        if text[0] == UInt8(ascii: "\""), text.count > 2, TimeValue(text[1..<text.count - 1]) != nil
        {
            return .quotedTime
        }
        guard text[0].isDecimalDigit else { return .text }
        if let time = TimeCollation.time(text) { return time.hasDate ? .time : .timeOfDay }
        if text.count > 4, TimeCollation.isStartOfDate(text) { return .month }
        return !fields.isEmpty && Self.fieldKey(text).map(fields.contains) == true ? .field : .text
    }

    /// Unlike a placeholder, such as `n/a` or `0`.
    private static func isMeantAsTime(_ text: ByteSlice) -> Bool {
        text.count > 1 && (text[0].isDecimalDigit || text[text.count - 1].isDecimalDigit)
            || relativeWords.contains(text)
    }

    /// Nil unless the text is a number. Beyond four digits only the length counts, which bounds `fields`.
    private static func fieldKey(_ text: ByteSlice) -> ByteSlice? {
        guard text.count <= textBytesMax,
            (0..<text.count).allSatisfy({ text[$0].isDecimalDigit || text[$0] == UInt8(ascii: ".") }
            )
        else { return nil }
        return text.count <= 4 ? text : ByteSlice([0, UInt8(text.count)])
    }
}
