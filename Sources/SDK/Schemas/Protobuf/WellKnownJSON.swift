internal import MartletModel

/// The special JSON forms of Google's well-known types and of Confluent's decimal.
enum WellKnownJSON {
    /// Converts a message that was decoded field by field; returns nil if it has no special form.
    static func convert(_ object: JSONValue, of fullName: String) -> JSONValue? {
        let prefix = ".google.protobuf."
        if fullName == ".confluent.type.Decimal" { return decimal(object) }
        guard fullName.hasPrefix(prefix) else { return nil }
        switch fullName.dropFirst(prefix.count) {
        case "Timestamp": return timestamp(object)
        case "Duration": return duration(object)
        case "Struct": return object["fields"]
        case "ListValue": return object["values"]
        case "Value": return object.members?.first?.value ?? .null
        case "FieldMask": return object["paths"]?.strings.map { .string($0.joined(separator: ",")) }
        case "BoolValue", "BytesValue", "DoubleValue", "FloatValue", "Int32Value", "Int64Value",
            "StringValue", "UInt32Value", "UInt64Value":
            return object["value"]
        default: return nil
        }
    }

    private static func timestamp(_ object: JSONValue) -> JSONValue? {
        guard let whole = object["seconds"]?.integer.flatMap(JSONValue.dateTime),
            let nanos = object["nanos"]?.integer, nanos >= 0,
            let fraction = fraction(nanos.magnitude)
        else { return nil }
        return .string("\(whole)\(fraction)Z")
    }

    private static func duration(_ object: JSONValue) -> JSONValue? {
        guard let seconds = object["seconds"]?.integer, let nanos = object["nanos"]?.integer,
            seconds.signum() * nanos.signum() >= 0, let fraction = fraction(nanos.magnitude)
        else { return nil }
        return .string("\(seconds < 0 || nanos < 0 ? "-" : "")\(seconds.magnitude)\(fraction)s")
    }

    /// Formats nanoseconds with 0, 3, 6 or 9 digits.
    private static func fraction(_ nanos: UInt64) -> String? {
        guard nanos < 1_000_000_000 else { return nil }
        var digits = String(nanos).zeroPadded(9)
        while digits.hasSuffix("000") { digits.removeLast(3) }
        return digits.isEmpty ? "" : ".\(digits)"
    }

    private static func decimal(_ object: JSONValue) -> JSONValue? {
        guard let unscaled = object["value"]?.string.flatMap({ Base64.decode(Array($0.utf8)) }),
            let scale = object["scale"]?.integer.flatMap({ Int32(exactly: $0) })
        else { return nil }
        return JSONValue(decimal: unscaled, scale: scale)
    }
}
