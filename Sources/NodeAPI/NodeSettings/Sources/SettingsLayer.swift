/// A problem with the settings that does not prevent a start.
public struct SettingWarning: Sendable, Equatable {
    /// The flag, variable or key concerned.
    public var setting: String
    public var message: String

    public init(setting: String, message: String) {
        self.setting = setting
        self.message = message
    }
}

/// The settings from one source: the flags, one family of variables, or a file.
struct SettingsLayer {
    var values: [Setting: [SettingValue]] = [:]

    /// etcd settings that have no effect, by name.
    var ignored: [String: SettingValue] = [:]
    var warnings: [SettingWarning] = []

    /// Whether a name was used that only etcd has.
    var usesEtcdNames = false

    mutating func add(_ value: SettingValue, as name: SettingName) throws(CLIError) {
        switch name {
        case .own(let setting):
            try add(value, to: setting)
        case .etcd(let setting):
            usesEtcdNames = true
            try add(value, to: setting)
        case .ignored(let name, _):
            usesEtcdNames = true
            if !value.text.isEmpty { ignored[name] = value }
        case .unsupported(let rule):
            usesEtcdNames = true
            guard !rule.accepts(value.text) else {
                // To etcd, `*` admits every web site.
                if value.text == "*" {
                    warnings.append(SettingWarning(setting: value.label, message: rule.cause))
                }
                return
            }
            throw CLIError(
                failure: "unsupported etcd setting \(value.label)",
                cause: rule.cause,
                fix: rule.fix
            )
        }
    }

    private mutating func add(_ value: SettingValue, to setting: Setting) throws(CLIError) {
        // A password may contain a comma, so an error about one item of a list could quote a part of it.
        let hasAddresses =
            setting.valueName.contains("host:port") || setting.name.hasSuffix("-urls")
            || setting == EtcdSettings.initialCluster
        // Only a member's name, which ends at '=', may contain '@'.
        if hasAddresses, value.text.contains(/@(?![^,:]*=)/) {
            throw Address.hasCredentials(in: value.label)
        }
        // Shorter text is no key or token.
        if value.text.utf8.count >= 16, setting.name.contains(/(key|token|secret|password)-file$/) {
            try TextFile.checkSecretPath(value.text, of: value.label)
        }
        guard setting.arity != .list, let earlier = values[setting]?.first else {
            return values[setting, default: []].append(value)
        }
        // Scripts append flags to override earlier ones, as both etcd and the last release allow.
        guard value.origin == .flag else {
            throw CLIError(
                failure: "\(setting.name) is set twice: \(earlier.label) and \(value.label)",
                cause: "this setting takes one value",
                fix: "remove one of them"
            )
        }
        if earlier.text != value.text {
            let message =
                "flag is repeated: using '\(value.redacted.text)' instead of '\(earlier.redacted.text)'"
            warnings.append(SettingWarning(setting: value.label, message: message))
        }
        values[setting] = [value]
    }

    /// Fills in what this layer does not set from one of lower priority.
    func over(_ lower: SettingsLayer) -> SettingsLayer {
        var inherited = lower.values
        for (own, etcd) in EtcdSettings.counterparts {
            if values[own] != nil { inherited[etcd] = nil }
            if values[etcd] != nil { inherited[own] = nil }
        }
        return SettingsLayer(
            values: values.merging(inherited) { upper, _ in upper },
            ignored: ignored.merging(lower.ignored) { upper, _ in upper },
            warnings: warnings + lower.warnings,
            usesEtcdNames: usesEtcdNames || lower.usesEtcdNames
        )
    }

    /// Whether the membership is given by Martlet's own settings rather than etcd's.
    var definesMembership: Bool {
        values[.cluster] != nil || values[.join] != nil
            || values[.dev]?.first.flatMap { SettingValue.boolean($0.text) } == true
    }
}
