internal import MartletModel

/// An instant, which is how every text of a time is compared and converted.
///
/// Foundation's parsers take one format each, accept days such as February 30, and are too slow for a sort.
struct TimeValue {
    /// The year, month, day, minute of the day and nanosecond of the minute, in UTC.
    private(set) var fields = (year: 0, month: 0, day: 0, minute: 0, nanosecond: 0)
    private(set) var hasZone = false

    /// Reads an ISO 8601 calendar date with an optional time and zone; a space may replace the `T`.
    init?(_ text: ByteSlice) {
        guard (10...64).contains(text.count), text[0].isDecimalDigit else { return nil }
        var scanner = Scanner(text: text.array)
        guard let year = scanner.number(digits: 4, max: 9_999) else { return nil }
        let isBasic = !scanner.skip("-")
        guard let month = scanner.number(digits: 2, max: 12), isBasic || scanner.skip("-"),
            let day = scanner.number(digits: 2, max: 31)
        else { return nil }
        fields = (year, month, day, 0, 0)
        guard month > 0, (1...daysInMonth).contains(day) else { return nil }
        // Digits alone are a number.
        if !isBasic, scanner.isAtEnd { return }
        guard scanner.skip("T") || scanner.skip("t") || !isBasic && scanner.skip(" "),
            let minute = scanner.minutes(), let nanosecond = scanner.nanoseconds(),
            (minute, nanosecond) <= (1_440, 0)
        else { return nil }
        hasZone = !scanner.isAtEnd
        guard let offset = hasZone ? scanner.zone() : 0, scanner.isAtEnd else { return nil }
        (fields.minute, fields.nanosecond) = (minute - offset, nanosecond)
        while !(0..<1_440).contains(fields.minute) { carry(days: fields.minute.signum()) }
        guard (0...9_999).contains(fields.year) else { return nil }
    }

    /// The format of the column `time`, with nine digits of fraction.
    var text: [UInt8] {
        var bytes = Array("0000-00-00 00:00:00.000000000".utf8)
        let (year, month, day, minute, nanosecond) = fields
        for var (number, index) in [
            (year, 3), (month, 6), (day, 9), (minute / 60, 12), (minute % 60, 15),
            (nanosecond / 1_000_000_000, 18), (nanosecond % 1_000_000_000, 28),
        ] {
            while number > 0 {
                bytes[index] += UInt8(number % 10)
                (number, index) = (number / 10, index - 1)
            }
        }
        return bytes
    }

    private var daysInMonth: Int {
        guard fields.month == 2 else { return 30 + (fields.month + fields.month / 8) % 2 }
        return fields.year.isMultiple(of: fields.year.isMultiple(of: 100) ? 400 : 4) ? 29 : 28
    }

    /// Moves one day, forward or back, from the minutes to the date.
    private mutating func carry(days: Int) {
        (fields.day, fields.minute) = (fields.day + days, fields.minute - days * 1_440)
        guard !(1...daysInMonth).contains(fields.day) else { return }
        let month = fields.month + days
        if month == 0 || month == 13 { fields.year += days }
        fields.month = (month + 11) % 12 + 1
        fields.day = days > 0 ? 1 : daysInMonth
    }
}

private struct Scanner {
    let text: [UInt8]
    var position = 0

    var isAtEnd: Bool { position == text.count }
    private var isAtDigit: Bool { !isAtEnd && text[position].isDecimalDigit }

    mutating func skip(_ character: Unicode.Scalar) -> Bool {
        guard !isAtEnd, text[position] == UInt8(ascii: character) else { return false }
        position += 1
        return true
    }

    mutating func number(digits: Int, max: Int) -> Int? {
        var number = 0
        for _ in 0..<digits {
            guard isAtDigit else { return nil }
            (number, position) = (number * 10 + Int(text[position] & 15), position + 1)
        }
        return number <= max ? number : nil
    }

    /// Reads `HH[[:]MM]`.
    mutating func minutes() -> Int? {
        guard let hours = number(digits: 2, max: 24) else { return nil }
        return (skip(":") || isAtDigit ? number(digits: 2, max: 59) : 0).map { hours * 60 + $0 }
    }

    /// Reads `[[:]SS[.F]]`.
    mutating func nanoseconds() -> Int? {
        guard skip(":") || isAtDigit else { return 0 }
        var unit = 1_000_000_000
        guard var total = number(digits: 2, max: 59).map({ $0 * unit }) else { return nil }
        guard skip(".") || skip(",") else { return total }
        while let digit = number(digits: 1, max: 9) {
            unit /= 10
            total += digit * unit
        }
        return total
    }

    /// Returns the minutes east of UTC.
    mutating func zone() -> Int? {
        _ = skip(" ")
        if skip("Z") || skip("z") || skip("U") && skip("T") && skip("C") { return 0 }
        return skip("+") ? minutes() : skip("-") ? minutes().map { -$0 } : nil
    }
}

extension UInt8 {
    var isDecimalDigit: Bool { self &- UInt8(ascii: "0") < 10 }
}
