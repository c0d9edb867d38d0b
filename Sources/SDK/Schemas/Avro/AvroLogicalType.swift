internal import MartletModel

/// A logical type of the Avro 1.12 specification, and its representation in JSON.
enum AvroLogicalType: Equatable {
    case decimal(scale: Int32)
    case bigDecimal
    case uuid
    case date
    case time(fractionDigits: Int)
    case timestamp(fractionDigits: Int, isLocal: Bool)
    case duration

    /// Returns nil for an unknown or invalid annotation, which the specification says to ignore.
    init?(_ json: JSONValue, on kind: AvroSchema.Kind) {
        guard let name = json["logicalType"]?.string else { return nil }
        switch (name, kind) {
        case ("decimal", .primitive(.bytes)), ("decimal", .fixed):
            guard let precision = json["precision"]?.integer, precision > 0,
                let scale = Int32(exactly: json["scale"]?.integer ?? 0), scale >= 0,
                scale <= precision
            else { return nil }
            self = .decimal(scale: scale)
        case ("big-decimal", .primitive(.bytes)): self = .bigDecimal
        case ("uuid", .primitive(.string)), ("uuid", .fixed(16)): self = .uuid
        case ("date", .primitive(.int)): self = .date
        case ("time-millis", .primitive(.int)): self = .time(fractionDigits: 3)
        case ("time-micros", .primitive(.long)): self = .time(fractionDigits: 6)
        case ("duration", .fixed(12)): self = .duration
        case (_, .primitive(.long)):
            let isLocal = name.hasPrefix("local-")
            let digits = ["timestamp-millis": 3, "timestamp-micros": 6, "timestamp-nanos": 9]
            guard let count = digits[String(name.dropFirst(isLocal ? 6 : 0))] else { return nil }
            self = .timestamp(fractionDigits: count, isLocal: isLocal)
        default: return nil
        }
    }

    /// Converts an int or a long, or returns nil if it is out of range.
    func json(_ value: Int64) -> JSONValue? {
        let text: String? =
            switch self {
            case .date: JSONValue.date(days: value)
            case .time(let digits): format(value, digits, JSONValue.time)
            case .timestamp(let digits, let isLocal):
                format(value, digits, JSONValue.dateTime).map { isLocal ? $0 : $0 + "Z" }
            case .decimal, .bigDecimal, .uuid, .duration: nil
            }
        return text.map { .string($0) }
    }

    /// Converts bytes or a fixed value, or returns nil if it is invalid.
    func json(_ bytes: ByteSlice) -> JSONValue? {
        var reader = ByteReader(bytes)
        switch self {
        case .decimal(let scale): return JSONValue(decimal: bytes.array, scale: scale)
        case .bigDecimal:
            guard let count = try? reader.varint(),
                let unscaled = try? reader.slice(Int(Int64(zigZag: count))),
                let bits = try? reader.varint(), let scale = Int32(exactly: Int64(zigZag: bits))
            else { return nil }
            return JSONValue(decimal: unscaled.array, scale: scale)
        case .uuid:
            let parts = bytes.array.enumerated().map { index, byte in
                ([4, 6, 8, 10].contains(index) ? "-" : "") + String(byte, radix: 16).zeroPadded(2)
            }
            return .string(parts.joined())
        case .duration:
            return .object(
                ["months", "days", "milliseconds"].map {
                    .init($0, JSONValue.integer((try? reader.integer(UInt32.self)) ?? 0))
                }
            )
        case .date, .time, .timestamp: return nil
        }
    }

    private func format(_ value: Int64, _ digits: Int, _ whole: (Int64) -> String?) -> String? {
        let unitsPerSecond = (0..<digits).reduce(Int64(1)) { units, _ in units * 10 }
        let (seconds, fraction) = value.flooredDivision(by: unitsPerSecond)
        return whole(seconds).map { "\($0).\(String(fraction).zeroPadded(digits))" }
    }
}
