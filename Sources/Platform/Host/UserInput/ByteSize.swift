/// Parses sizes such as `1048576`, `1MiB` and `1MB`.
public enum ByteSize {
    private static let units: [String: Int] = [
        "": 1, "b": 1, "kb": 1_000, "mb": 1_000_000, "gb": 1_000_000_000, "tb": 1_000_000_000_000,
        "ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30, "ti": 1 << 40,
        "kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40,
    ]

    /// Returns nil if the text is not a size or overflows.
    ///
    /// A bare `M` is rejected because tools disagree on it.
    public static func bytes(in text: String) -> Int? {
        let digits = text.prefix { $0.isNumber || $0 == "-" || $0 == "+" }
        let name = text.dropFirst(digits.count).trimmed.lowercased()
        guard let number = Int(digits), let unit = units[name],
            case (let bytes, false) = number.multipliedReportingOverflow(by: unit)
        else { return nil }
        return bytes
    }
}
