#if canImport(Glibc)
import Glibc
#endif

/// Converts between RFC 3339 and milliseconds since 1970.
enum UTCTime {
    static var now: Int64 {
        var time = timespec()
        clock_gettime(CLOCK_REALTIME, &time)
        return Int64(time.tv_sec) * 1_000 + Int64(time.tv_nsec) / 1_000_000
    }

    /// Parses RFC 3339.
    ///
    /// The time of day, the seconds and the offset are optional; the default is UTC.
    static func milliseconds(_ text: String) -> Int64? {
        let shape =
            #/
            (\d{4})-(\d\d)-(\d\d)
            (?:[Tt\ ](\d\d):(\d\d)(?::(\d\d)(?:[.,](\d+))?)?
                (?:[Zz]|([+\-])([01]\d|2[0-3])(?::?([0-5]\d))?)?
            )?
            /#
        guard let found = text.wholeMatch(of: shape.asciiOnlyDigits())?.output else { return nil }
        func number(_ part: Substring?) -> Int32 { part.flatMap { Int32($0) } ?? 0 }
        var parts = tm()
        parts.tm_year = number(found.1) - 1_900
        parts.tm_mon = number(found.2) - 1
        parts.tm_mday = number(found.3)
        parts.tm_hour = number(found.4)
        parts.tm_min = number(found.5)
        parts.tm_sec = number(found.6)
        let given = (parts.tm_mon, parts.tm_mday, parts.tm_hour, parts.tm_min)
        let seconds = Int64(timegm(&parts))
        // timegm turns February 31 into a day in March.
        guard (parts.tm_mon, parts.tm_mday, parts.tm_hour, parts.tm_min) == given else {
            return nil
        }
        let offset = Int64(number(found.9) * 3_600 + number(found.10) * 60)
        let fraction = Int64(number(found.7.map { ($0 + "00").prefix(3) }))
        return (found.8 == "-" ? seconds + offset : seconds - offset) * 1_000 + fraction
    }

    /// RFC 3339 with milliseconds.
    static func text(_ milliseconds: Int64) -> String {
        var seconds = time_t(milliseconds / 1_000)
        var parts = tm()
        guard milliseconds >= 0, gmtime_r(&seconds, &parts) != nil else { return "-" }
        var buffer = [CChar](repeating: 0, count: 32)
        let count = strftime(&buffer, buffer.count, "%Y-%m-%dT%H:%M:%S", &parts)
        let whole = String(
            decoding: buffer.prefix(count).map { UInt8(bitPattern: $0) },
            as: UTF8.self
        )
        let rest = "\(milliseconds % 1_000)"
        return "\(whole).\(String(repeating: "0", count: 3 - rest.count))\(rest)Z"
    }
}
