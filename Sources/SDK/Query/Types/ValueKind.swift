internal import MartletModel

/// The type of a value, and for text its format.
enum ValueKind: Hashable {
    case time

    /// A time of day.
    case clock

    /// Text such as `2026-03`, which is a bound for times but equals none.
    case month
    case number

    /// A number that comes from a time: `timestamp`, `unixepoch()`, or one of another scale.
    case milliseconds, seconds, instant

    /// A number as text, with `count` digits before the point; 0 if it has a sign.
    case digits(count: Int)

    /// A number with a currency, a percent sign or commas, such as `$9.00` or `1,500`.
    case amount

    /// Text that is probably meant as a time, but is none.
    case invalid

    /// Text without digits, such as `n/a`.
    case word

    /// Text that sorts before or after times, such as `Z` or `9999-99-99`.
    case bound

    /// Any text, and such text that starts with a date.
    case text, dated

    /// A result of `->`, in which a time has quotes.
    case json
    case blob

    /// Fits every use.
    case unknown

    var isInstant: Bool { self == .milliseconds || self == .seconds || self == .instant }
    var isNumber: Bool { isInstant || self == .number }

    private var isText: Bool { !isNumber && self != .blob && self != .unknown }

    init(_ value: SQLValue) {
        switch value {
        case .null: self = .unknown
        case .integer, .real: self = .number
        case .text(let text) where text.count <= 40 && !text.startsAsJSON: self.init(text: text)
        case .text: self = .text
        case .blob: self = .blob
        }
    }

    /// Unlike a literal, data is neither a bound nor a misspelling; it can be a name such as `2026-03-02.log`.
    init(data value: SQLValue) {
        self.init(value)
        guard self == .bound || self == .invalid, let text = value.text else { return }
        if text.startsWithDate { self = .dated }
        if !text.array.contains(where: \.isDecimalDigit) { self = .word }
    }

    /// The kind of `strftime`'s results, which a sample shows.
    init(format: String) {
        let fields = [
            ("%Y", "2026"), ("%m", "11"), ("%d", "28"), ("%H", "19"), ("%M", "45"), ("%S", "45"),
            ("%f", "45.000"), ("%j", "332"), ("%w", "6"), ("%W", "47"), ("%s", "1795895145"),
        ]
        let sample = fields.reduce(String(format.prefix(50))) { $0.replacing($1.0, with: $1.1) }
        self = sample.contains("%") ? .text : ValueKind(.text(ByteSlice(sample)))
    }

    private init(text: ByteSlice) {
        guard text.array.contains(where: \.isDecimalDigit) else {
            let word = text.text.lowercased()
            // JSON's `true` is the number 1, so its text is not just any word.
            if ["true", "false", "null"].contains(word) {
                self = .text
            } else if ["now", "today", "yesterday"].contains(word) {
                self = .invalid
            } else {
                self = text.count <= 1 || text[0] >= UInt8(ascii: "z") ? .bound : .word
            }
            return
        }
        var length: Int { text.length(matching: TimeCollation.shape) }
        self =
            if TimeCollation.time(text) != nil {
                .time
            } else if SQLValue(number: text) != nil {
                .digits(count: text.array.prefix(while: \.isDecimalDigit).count)
            } else if text.isAmount {
                .amount
            } else if text.count >= 5, text.length(matching: TimeCollation.clockShape) == text.count
            {
                .clock
            } else if length >= 4, ["0000", "9999"].contains(text[0..<4]) {
                .bound
            } else if length == text.count, [5, 7, 8].contains(length),
                TimeValue(text.completed(to: "0000-01-01")) != nil
            {
                .month
            } else if text.count <= 12, text.startsWithDate {
                // A bound after all of a day's texts, such as `2026-03-02~`.
                .bound
            } else {
                .invalid
            }
    }

    /// SQLite calculates with the digits that a text starts with, or else with 0.
    var mistakeAsNumber: Mistake? {
        if case .digits = self { return nil }
        return self == .time ? .arithmetic : isNumber || self == .unknown ? nil : .notANumber
    }

    /// SQLite orders numbers before texts and texts before blobs; one of the two orders has the rule.
    func mistake(withType other: ValueKind, isOrdered: Bool, _ affinity: Affinity) -> Mistake? {
        if self == .blob { return other.isText || other.isNumber ? .blob : nil }
        guard isText, other.isNumber else { return nil }
        switch self {
        case .time, .month, .clock, .dated: return .timeAndNumber
        case .json: return .json
        case .digits where affinity == .numeric: return nil
        case .word where !isOrdered, .bound where !isOrdered: return nil
        case .invalid where other.isInstant, .word where other.isInstant: return .otherText
        default: return isOrdered || affinity == .none ? .textAndNumber : nil
        }
    }

    /// Why comparing a time with this other text is meaningless.
    func mistake(withFormat other: ValueKind, isOrdered: Bool) -> Mistake? {
        switch (self, other) {
        case (.time, .digits(let count)): count > "2026".count ? .timeAndNumber : nil
        case (.time, .json): .json
        case (.time, .clock): .timeAndClock
        case (.time, .invalid), (.clock, .invalid), (.clock, .digits(count: 1)): .otherText
        case (.time, .amount), (.clock, .amount): .otherText
        case (.time, .month): isOrdered ? nil : .timeAndMonth
        case (.time, .word), (.clock, .word): isOrdered ? .otherText : nil
        default: nil
        }
    }
}

/// The type to which a comparison first converts its operands, because one is a column or a `CAST`.
enum Affinity {
    case none, text, numeric

    /// Reads one of SQLite's `SQLITE_AFF_` codes.
    init(_ code: Int) { self = code > 0x42 ? .numeric : code == 0x42 ? .text : .none }
}

extension ByteSlice {
    fileprivate var startsAsJSON: Bool { count > 0 && "\"[{".utf8.contains(self[0]) }

    /// Versions, addresses and lists are not amounts: their inner groups do not have three digits, or no comma.
    fileprivate var isAmount: Bool {
        guard array.allSatisfy({ $0 < UInt8(ascii: "A") || $0 >= 0x80 }) else { return false }
        let isUnit: (Character) -> Bool = { $0.isCurrencySymbol || $0 == "%" }
        let isAffix: (Character) -> Bool = { isUnit($0) || $0.isWhitespace || "+-()".contains($0) }
        let whole: String = text
        var number: Substring = whole.drop(while: isAffix)
        while number.last.map(isAffix) == true { number.removeLast() }
        let groups = number.split(omittingEmptySubsequences: false) {
            $0 == "," || $0 == "." || $0.isWhitespace
        }
        return (whole.contains(where: isUnit) || number.contains(","))
            && groups.allSatisfy { !$0.isEmpty && $0.utf8.allSatisfy(\.isDecimalDigit) }
            && groups.dropFirst().dropLast().allSatisfy { $0.count == 3 }
    }
}

extension SQLValue {
    /// Reads a decimal number, with nothing but spaces around it.
    init?(number text: ByteSlice) {
        guard text.array.allSatisfy({ $0.isDecimalDigit || "+-.eE ".utf8.contains($0) }),
            case let parts = text.text.split(separator: " "), parts.count == 1,
            let real = Double(parts[0])
        else { return nil }
        self = Int64(parts[0]).map(Self.integer) ?? .real(real)
    }

    /// The operand of a sum or of a `CAST` to a number; a time of day casts to its hour.
    func asNumber(isInteger: Bool) throws(QueryError) -> SQLValue {
        var number = self
        if case .text = self, isInteger, ValueKind(self) == .clock { return self }
        if !ValueKind(self).isNumber, let text {
            guard let parsed = SQLValue(number: text) else {
                throw (ValueKind(self).mistakeAsNumber ?? .notANumber).error(excerpt)
            }
            number = parsed
        }
        guard isInteger, case .real(let real) = number, abs(real) >= 0x1p63 else { return number }
        throw QueryError(.failed, "\(excerpt) does not fit in a signed 64-bit integer")
    }
}
