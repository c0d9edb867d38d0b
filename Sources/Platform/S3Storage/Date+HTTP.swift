internal import FoundationEssentials

extension Date {
    /// Parses an ISO 8601 time, with or without fractional seconds.
    init?(iso8601 text: String) {
        let precise = try? ISO8601FormatStyle(includingFractionalSeconds: true).parse(text)
        guard let date = precise ?? (try? ISO8601FormatStyle().parse(text)) else { return nil }
        self = date
    }

    /// Parses an HTTP date such as `Sun, 06 Nov 1994 08:49:37 GMT` (RFC 9110, section 5.6.7).
    init?(httpDate: String) {
        let months = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(separator: " ")
        let fields = httpDate.split(separator: " ")
        guard fields.count == 6, let index = months.firstIndex(of: fields[2]) else { return nil }
        let month = (index < 9 ? "0" : "") + String(index + 1)
        let text = "\(fields[3])-\(month)-\(fields[1])T\(fields[4])Z"
        guard let date = try? Date.ISO8601FormatStyle().parse(text) else { return nil }
        self = date
    }

    var milliseconds: Int64 { Int64(exactly: (timeIntervalSince1970 * 1_000).rounded()) ?? .max }
}
