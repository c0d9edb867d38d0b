internal import MartletBytes

/// What a value is, as far as its use with times can be a mistake.
enum TimeKind: Hashable {
    case time

    /// A time of day.
    case clock

    /// Text such as `2026-03`, which is a bound for times but equals none.
    case month
    case number

    /// A number that comes from a time: `timestamp`, `unixepoch()`, or one of another scale.
    case milliseconds, seconds, instant

    /// A number as text, which SQLite orders after every number.
    case digits(count: Int)

    /// Text that is probably meant as a time, but is none.
    case invalid

    /// Text without digits, such as `n/a`.
    case word

    /// Text that a statement computes, and such text that starts with a date.
    case text, dated

    /// A result of `->`, in which a time has quotes.
    case json

    /// Fits every use.
    case unknown

    var isInstant: Bool { self == .milliseconds || self == .seconds || self == .instant }
    var isNumber: Bool { isInstant || self == .number }

    init(_ value: SQLValue) {
        switch value {
        case .integer, .real: self = .number
        case .text(let text) where (1...40).contains(text.count): self.init(text: text)
        default: self = .unknown
        }
    }

    /// The kind of `strftime`'s results, which a sample shows.
    init(format: String) {
        let fields = [
            ("%Y", "2026"), ("%m", "11"), ("%d", "28"), ("%H", "19"), ("%M", "45"), ("%S", "45"),
            ("%f", "45.000"), ("%j", "332"), ("%w", "6"), ("%W", "47"), ("%s", "1795895145"),
        ]
        let sample = fields.reduce(String(format.prefix(50))) { $0.replacing($1.0, with: $1.1) }
        self = sample.contains("%") ? .text : TimeKind(.text(ByteSlice(sample)))
    }

    private init(text: ByteSlice) {
        guard text.array.contains(where: \.isDecimalDigit) else {
            let isRelative = ["now", "today", "yesterday"].contains(text)
            // Texts such as `Z` and `zzz` serve as upper bounds.
            let isBound = text.count == 1 || text[0] >= UInt8(ascii: "z")
            self = isRelative ? .invalid : isBound ? .unknown : .word
            return
        }
        var length: Int { text.length(matching: TimeCollation.shape) }
        self =
            if TimeCollation.time(text) != nil {
                .time
            } else if text[0] > UInt8(ascii: "9") {
                .invalid
            } else if Double(text.text) != nil {
                .digits(count: text.count)
            } else if text.count >= 5, text.length(matching: TimeCollation.clockShape) == text.count
            {
                .clock
            } else if length >= 4, ["0000", "9999"].contains(text[0..<4]) {
                .unknown
            } else if length == text.count, [5, 7, 8].contains(length),
                TimeValue(text.completed(to: "0000-01-01")) != nil
            {
                .month
            } else if text.count <= 12, text.startsWithDate {
                // A bound after all of a day's texts, such as `2026-03-02~`.
                .unknown
            } else {
                .invalid
            }
    }

    /// Why SQLite's comparison of this kind with another is meaningless; one of the two orders has the rule.
    func mistake(with other: TimeKind, isOrdered: Bool) -> TimeMistake? {
        switch (self, other) {
        case (.time, _) where other.isNumber, (.month, _) where other.isNumber,
            (.clock, _) where other.isNumber, (.dated, _) where other.isInstant:
            .timeAndNumber
        case (.time, .digits(let count)): count > "2026".count ? .timeAndNumber : nil
        case (.time, .json): .json
        case (_, .json) where isInstant: .json
        case (.time, .clock): .timeAndClock
        case (.time, .invalid), (.clock, .invalid), (.clock, .digits(count: 1)): .otherText
        case (.time, .month): isOrdered ? nil : .timeAndMonth
        case (.time, .word), (.clock, .word): isOrdered ? .otherText : nil
        case (_, .word) where isInstant, (_, .invalid) where isInstant: isOrdered ? .otherText : nil
        case (.milliseconds, .seconds): .units
        default: nil
        }
    }
}
