internal import FoundationEssentials

extension Date {
    private static let months = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(
        separator: " "
    )

    /// Parses an ISO 8601 time, with or without fractional seconds.
    init?(iso8601 text: String) {
        let precise = try? ISO8601FormatStyle(includingFractionalSeconds: true).parse(text)
        guard let date = precise ?? (try? ISO8601FormatStyle().parse(text)) else { return nil }
        self = date
    }

    /// Parses an HTTP date such as `Sun, 06 Nov 1994 08:49:37 GMT` (RFC 9110, section 5.6.7).
    init?(httpDate: String) {
        let fields = httpDate.split(separator: " ")
        guard fields.count == 6, let index = Self.months.firstIndex(of: fields[2]) else {
            return nil
        }
        let month = (index < 9 ? "0" : "") + String(index + 1)
        let text = "\(fields[3])-\(month)-\(fields[1])T\(fields[4])Z"
        guard let date = try? Date.ISO8601FormatStyle().parse(text) else { return nil }
        self = date
    }

    /// The format that `init(httpDate:)` parses, for a time since 1970.
    var httpDate: String {
        let fields = ISO8601FormatStyle().format(self).split { "-TZ".contains($0) }
        let days = Int(max(0, timeIntervalSince1970) / 86_400)
        let weekday = ["Thu", "Fri", "Sat", "Sun", "Mon", "Tue", "Wed"][days % 7]
        let month = Self.months[(Int(fields[1]) ?? 1) - 1]
        return "\(weekday), \(fields[2]) \(month) \(fields[0]) \(fields[3]) GMT"
    }

    var milliseconds: Int64 { Int64(exactly: (timeIntervalSince1970 * 1_000).rounded()) ?? .max }
}
