internal import FoundationEssentials
public import MartletModel

/// The JSON form of reports, and of what is derived from them: field names are in snake case.
public enum ReportJSON {
    public enum Style {
        /// The fastest, with fields in any order.
        case compact

        /// One line, with sorted fields.
        case sorted
        case indented
    }

    public static func encode(_ value: some Encodable, style: Style = .compact) -> ByteSlice {
        let encoder = JSONEncoder()
        encoder.keyEncodingStrategy = .convertToSnakeCase
        encoder.nonConformingFloatEncodingStrategy = .convertToString(
            positiveInfinity: "Infinity",
            negativeInfinity: "-Infinity",
            nan: "NaN"
        )
        encoder.outputFormatting = .withoutEscapingSlashes
        if style != .compact { encoder.outputFormatting.insert(.sortedKeys) }
        if style == .indented { encoder.outputFormatting.insert(.prettyPrinted) }
        guard let data = try? encoder.encode(value) else {
            preconditionFailure("\(type(of: value)) cannot be encoded as JSON")
        }
        return ByteSlice([UInt8](data))
    }

    /// Returns nil if the bytes are not a report.
    public static func report(from bytes: ByteSlice) -> NodeReport? {
        let decoder = BoundedDecoder(keys: .snakeCase)
        return try? decoder.decode(NodeReport.self, from: bytes.array)
    }
}
