internal import MartletKafkaWire

/// A change of one setting; `append` and `subtract` apply to lists.
public enum SettingEdit: Sendable {
    case set(String)
    case delete
    case append(String)
    case subtract(String)

    /// The new value of a setting whose effective value is `current`, or nil to restore its default.
    func result(
        for name: String,
        _ kind: SettingKind,
        current: String
    ) throws(AdminError) -> String? {
        let present = current.split(separator: ",")
        switch self {
        case .append(let value) where kind == .list:
            let given = kind.canonical(value).split(separator: ",")
            return (present + given).once.joined(separator: ",")
        case .subtract(let value) where kind == .list:
            let given = Set(kind.canonical(value).split(separator: ","))
            return present.filter { !given.contains($0) }.joined(separator: ",")
        default: return try scalarValue(of: name)
        }
    }

    /// The new value of a setting that is not a list, or nil to restore its default.
    public func scalarValue(of name: String) throws(AdminError) -> String? {
        switch self {
        case .set(let value): return value
        case .delete: return nil
        case .append, .subtract:
            throw AdminError(.invalidConfig, "'\(name)' is not a list: set it or delete it")
        }
    }
}
