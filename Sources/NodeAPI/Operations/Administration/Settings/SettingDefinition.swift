internal import MartletController
internal import MartletHost
internal import MartletKafkaWire

/// A row in the table of topic, cluster or group settings, which Kafka's config APIs describe and alter.
///
/// `Effect` is what a valid value changes, and tells the tables apart.
public struct SettingDefinition<Effect: Sendable>: Sendable {
    /// Returns the reason why a canonical value is invalid, or nil if it is valid.
    public typealias Rule = @Sendable (String) -> String?

    public let name: String
    public let kind: SettingKind

    /// The built-in default; nil if there is none, or if it depends on the cluster.
    public let defaultValue: String?
    let documentation: String
    public let rule: Rule
    public let effect: Effect
    var bytesMax = AdminLimits.settingBytesMax

    /// Rejects the valid values that are not applied, unless their promise is kept anyway.
    ///
    /// Earlier releases stored such values, so `rule` still admits them.
    public var inherentRule: Rule?

    public init(
        name: String,
        kind: SettingKind,
        defaultValue: String?,
        documentation: String,
        rule: @escaping Rule,
        effect: Effect
    ) {
        self.name = name
        self.kind = kind
        self.defaultValue = defaultValue
        self.documentation = documentation
        self.rule = rule
        self.effect = effect
    }

    /// Returns the setting to store, or throws INVALID_CONFIG.
    func validated(_ text: String) throws(AdminError) -> TopicSetting {
        let value = kind.canonical(text, of: name)
        guard value.utf8.count <= bytesMax else {
            throw AdminError(
                .invalidConfig,
                "the value of \(name) is longer than \(bytesMax) bytes"
            )
        }
        if let reason = rule(value) {
            throw AdminError.invalid(name, value, reason + SettingUnit.hint(for: value, of: name))
        }
        return TopicSetting(name: name, value: value)
    }

    /// Throws INVALID_CONFIG if a valid value would be ignored.
    ///
    /// The `current` value passes, because tools write back what they have read.
    public func requireEffect(of value: String, current: String?) throws(AdminError) {
        guard value != current, let reason = inherentRule?(value) else { return }
        throw AdminError.invalid(name, value, reason)
    }

    /// Describes the effective value; `synonyms` are in order of precedence.
    public func entry(value: String?, synonyms: [ConfigEntry.Synonym]) -> ConfigEntry {
        ConfigEntry(
            name: name,
            kind: kind,
            value: value,
            source: synonyms.first?.source ?? .byDefault,
            synonyms: synonyms,
            documentation: documentation
        )
    }

    static func oneOf(_ values: String...) -> Rule {
        { values.contains($0) ? nil : "expected one of \(values.joined(separator: ", "))" }
    }

    public static func number(_ range: ClosedRange<Int64>) -> Rule {
        { text in
            guard let number = Int64(text), range.contains(number) else {
                return "expected a number from \(range.lowerBound) to \(range.upperBound)"
            }
            return nil
        }
    }
}

/// Kafka's numbers for kinds of values in DescribeConfigs.
public enum SettingKind: Int8, Sendable {
    case boolean = 1
    case string = 2
    case int = 3
    case long = 5
    case double = 6
    case list = 7

    /// The form in which a value is stored: Kafka ignores whitespace around values and list items.
    public func canonical(_ value: String) -> String {
        switch self {
        case .boolean: value.trimmed.lowercased()
        case .list:
            value.split(separator: ",", omittingEmptySubsequences: false)
                .map(\.trimmed).joined(separator: ",")
        case .string, .int, .long, .double: value.trimmed
        }
    }

    /// Also converts a duration or size to the unit of the setting `name`.
    public func canonical(_ value: String, of name: String) -> String {
        SettingUnit.plain(canonical(value), of: name)
    }
}
