internal import MartletBytes

/// A time in UTC, or a time of day, as which every text of a time is compared and converted.
///
/// Foundation's parsers take one format each, accept days such as February 30, and are too slow for a sort.
struct TimeValue {
    private static let minutesPerDay = 1_440
    private static let nanosecondsPerSecond = 1_000_000_000
    private static let zeroDates: [ByteSlice] = ["0000-00-00", "0000-00-00 00:00:00"]

    /// All zero for a time of day.
    private var (year, month, day) = (0, 0, 0)

    /// The minute of the day, and the nanosecond of that minute.
    private var (minute, nanosecond) = (0, 0)
    private var hasZone = false

    var hasDate: Bool { month > 0 }

    /// Reads an ISO 8601 calendar date with an optional time and zone, or `HH:MM[:SS[.F]]`.
    ///
    /// A space may replace the `T`. Digits alone are a number, and so no date.
    init?(_ text: ByteSlice) {
        var scanner = TimeScanner(text: text)
        guard text.count >= "00:00".utf8.count else { return nil }
        if text[2] == UInt8(ascii: ":") {
            guard readClock(&scanner, isBasic: false), scanner.isAtEnd else { return nil }
            return
        }
        guard let year = scanner.number(digits: 4, in: 0...9_999) else { return nil }
        let isBasic = !scanner.skip("-")
        guard let month = scanner.number(digits: 2, in: 1...12), isBasic || scanner.skip("-")
        else { return nil }
        (self.year, self.month) = (year, month)
        guard let day = scanner.number(digits: 2, in: 1...daysInMonth) else { return nil }
        self.day = day
        if !isBasic, scanner.isAtEnd { return }
        guard scanner.skip("T") || scanner.skip("t") || !isBasic && scanner.skip(" "),
            readClock(&scanner, isBasic: isBasic), readZone(&scanner), scanner.isAtEnd
        else { return nil }
        carryDay()
        guard (0...9_999).contains(self.year) else { return nil }
    }

    /// Rules out most other texts without a copy.
    static func hasSeparator(count: Int, _ byte: (Int) -> UInt8) -> Bool {
        count > 4 && (byte(2) == UInt8(ascii: ":") || byte(4) == UInt8(ascii: "-"))
            || count > 8 && byte(8) | 0x20 == UInt8(ascii: "t")
    }

    /// Whether the text is a usual placeholder for no time: empty, or MySQL's zero date.
    static func isMissing(_ text: ByteSlice) -> Bool { text.isEmpty || zeroDates.contains(text) }

    /// The format of the column `time`, with nine digits of fraction.
    var text: [UInt8] {
        var bytes = Array("0000-00-00 00:00:00.000000000".utf8)
        func write(_ number: Int, endingAt index: Int) {
            guard number > 0 else { return }
            bytes[index] += UInt8(number % 10)
            write(number / 10, endingAt: index - 1)
        }
        write(year, endingAt: 3)
        write(month, endingAt: 6)
        write(day, endingAt: 9)
        write(minute / 60, endingAt: 12)
        write(minute % 60, endingAt: 15)
        write(nanosecond / Self.nanosecondsPerSecond, endingAt: 18)
        write(nanosecond % Self.nanosecondsPerSecond, endingAt: 28)
        return hasDate ? bytes : Array(bytes[11...])
    }

    /// The argument for SQLite's functions, which round to milliseconds, even into the next day.
    var sqliteText: ByteSlice {
        var capped = self
        capped.nanosecond -= max(0, nanosecond % Self.nanosecondsPerSecond - 999_000_000)
        return ByteSlice(hasZone ? capped.text + "Z".utf8 : capped.text)
    }

    /// Returns a negative number, zero or a positive number.
    func order(against other: TimeValue) -> Int {
        let own = (year, month, day, minute, nanosecond)
        let others = (other.year, other.month, other.day, other.minute, other.nanosecond)
        return own == others ? 0 : own < others ? -1 : 1
    }

    private var daysInMonth: Int {
        switch month {
        case 2: year.isMultiple(of: year.isMultiple(of: 100) ? 400 : 4) ? 29 : 28
        case 4, 6, 9, 11: 30
        default: 31
        }
    }

    private mutating func readClock(_ scanner: inout TimeScanner, isBasic: Bool) -> Bool {
        guard let hours = scanner.number(digits: 2, in: 0...24) else { return false }
        minute = hours * 60
        guard isBasic ? scanner.isAtDigit : scanner.skip(":") else { return true }
        guard let minutes = scanner.number(digits: 2, in: 0...59) else { return false }
        minute += minutes
        if isBasic ? scanner.isAtDigit : scanner.skip(":") {
            guard let seconds = scanner.number(digits: 2, in: 0...59) else { return false }
            var unit = Self.nanosecondsPerSecond
            nanosecond = seconds * unit
            if scanner.skip(".") || scanner.skip(",") {
                while let digit = scanner.number(digits: 1, in: 0...9) {
                    unit /= 10
                    nanosecond += digit * unit
                }
            }
        }
        return (minute, nanosecond) <= (Self.minutesPerDay, 0)
    }

    private mutating func readZone(_ scanner: inout TimeScanner) -> Bool {
        _ = scanner.skip(" ")
        hasZone = !scanner.isAtEnd
        if !hasZone || scanner.skip("Z") || scanner.skip("z") { return true }
        if scanner.skip("U") { return scanner.skip("T") && scanner.skip("C") }
        let isEast = scanner.skip("+")
        guard isEast || scanner.skip("-"), let hours = scanner.number(digits: 2, in: 0...23),
            let minutes = scanner.skip(":") || scanner.isAtDigit
                ? scanner.number(digits: 2, in: 0...59) : 0
        else { return false }
        minute += (hours * 60 + minutes) * (isEast ? -1 : 1)
        return true
    }

    /// A zone, or the hour 24, moves a time by at most one day.
    private mutating func carryDay() {
        if minute < 0 {
            (day, minute) = (day - 1, minute + Self.minutesPerDay)
            guard day == 0 else { return }
            (year, month) = month == 1 ? (year - 1, 12) : (year, month - 1)
            day = daysInMonth
        } else if minute >= Self.minutesPerDay {
            (day, minute) = (day + 1, minute - Self.minutesPerDay)
            guard day > daysInMonth else { return }
            (year, month) = month == 12 ? (year + 1, 1) : (year, month + 1)
            day = 1
        }
    }
}

private struct TimeScanner {
    let text: ByteSlice
    var position = 0

    var isAtEnd: Bool { position == text.count }
    var isAtDigit: Bool { !isAtEnd && text[position].isDecimalDigit }

    mutating func skip(_ character: Unicode.Scalar) -> Bool {
        guard !isAtEnd, text[position] == UInt8(ascii: character) else { return false }
        position += 1
        return true
    }

    mutating func number(digits: Int, in range: ClosedRange<Int>) -> Int? {
        var number = 0
        for _ in 0..<digits {
            guard isAtDigit else { return nil }
            number = number * 10 + Int(text[position] - UInt8(ascii: "0"))
            position += 1
        }
        return range.contains(number) ? number : nil
    }
}

extension UInt8 {
    var isDecimalDigit: Bool { self &- UInt8(ascii: "0") < 10 }
}
