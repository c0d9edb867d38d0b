internal import FoundationEssentials
internal import MartletUserInput
internal import MartletXML

extension XMLTree {
    /// The element's text as an ISO 8601 time, with or without fractional seconds.
    var date: Date? {
        let text = text.trimmed
        return (try? Date.ISO8601FormatStyle(includingFractionalSeconds: true).parse(text))
            ?? (try? Date.ISO8601FormatStyle().parse(text))
    }

    /// Whether this listing is followed by another page.
    var isTruncated: Bool { self["IsTruncated"]?.text.trimmed == "true" }
}
