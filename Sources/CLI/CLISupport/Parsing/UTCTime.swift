import FoundationEssentials
import MartletClientCore

/// Converts between RFC 3339 and milliseconds since 1970.
package enum UTCTime {
    /// The first second of the year 100,000.
    ///
    /// Foundation cannot format arbitrarily late dates.
    private static let secondsMax: Int64 = 3_093_527_980_800

    package static var now: Int64 { Date().milliseconds }

    /// Parses RFC 3339.
    ///
    /// The time of day, the seconds and the offset are optional; the default is UTC.
    package static func milliseconds(_ text: String) -> Int64? {
        let shape =
            #/
            (\d{4}-\d\d-\d\d)
            (?:[Tt\ ](\d\d):(\d\d)(?::(\d\d)(?:[.,](\d+))?)?
                (?:[Zz]|([+\-])([01]\d|2[0-3])(?::?([0-5]\d))?)?
            )?
            /#
        guard let found = text.wholeMatch(of: shape.asciiOnlyDigits())?.output else { return nil }
        let (_, day, hour, minute, second, fraction, sign, offsetHours, offsetMinutes) = found
        let local = "\(day)T\(hour ?? "00"):\(minute ?? "00"):\(second ?? "00")Z"
        // The parser turns February 31 into a day in March, so the date must format as it was given.
        guard let date = try? Date(local, strategy: .iso8601), date.formatted(.iso8601) == local
        else { return nil }
        func number(_ part: Substring?) -> Int64 { part.flatMap { Int64($0) } ?? 0 }
        let offset = number(offsetHours) * 3_600 + number(offsetMinutes) * 60
        let seconds = Int64(date.timeIntervalSince1970) + (sign == "-" ? offset : -offset)
        return seconds * 1_000 + number(fraction.map { ($0 + "00").prefix(3) })
    }

    /// Formats RFC 3339 with milliseconds, or "-" for a missing or absurdly late time.
    package static func text(_ milliseconds: Int64) -> String {
        guard milliseconds >= 0, milliseconds / 1_000 < secondsMax else { return "-" }
        // A `Date` cannot hold most milliseconds exactly, so they are appended as an integer.
        let whole = Date(timeIntervalSince1970: Double(milliseconds / 1_000)).formatted(.iso8601)
        return "\(whole.dropLast()).\(String(1_000 + milliseconds % 1_000).dropFirst())Z"
    }
}
