/// The unit of a topic, cluster or group setting, which Kafka makes the last part of its name.
///
/// Values such as `7d` and `10GiB` are stored as plain numbers, which is all that Kafka clients and older
/// nodes can read.
public enum SettingUnit {
    case bytes
    case time(Interval.Unit)

    private init?(of name: String) {
        switch name.split(separator: ".").last {
        case "bytes": self = .bytes
        case "size" where name == "sasl.server.max.receive.size": self = .bytes
        case "ms": self = .time(.milliseconds)
        case "minutes": self = .time(.minutes)
        case "hours": self = .time(.hours)
        default: return nil
        }
    }

    /// Converts a duration or size to the setting's unit, and leaves any other value to its validator.
    public static func plain(_ value: String, of name: String) -> String {
        let text = value.trimmed
        guard Int(text) == nil, let unit = Self(of: name) else { return value }
        let number =
            switch unit {
            case .bytes: ByteSize.bytes(in: text)
            case .time(let unit): Interval.count(of: unit, in: text)
            }
        return number?.description ?? value
    }

    /// Continues "expected a number ..." for a value that is none; empty if the setting has no unit.
    public static func hint(for value: String, of name: String) -> String {
        guard Int(value) == nil, let unit = Self(of: name) else { return "" }
        switch unit {
        case .bytes: return ", or a size such as 512MiB"
        case .time(let unit): return ", or a duration in whole \(unit) such as 12h or 7d"
        }
    }
}
