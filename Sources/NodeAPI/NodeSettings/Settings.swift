/// A node's settings, merged from all sources but not yet validated.
///
/// Priority, highest first: flags, `MARTLET_*` variables, `ETCD_*` variables, the file, defaults.
public struct Settings {
    /// Which conventions decide the defaults.
    enum Style {
        case development
        case cluster

        /// etcd's defaults: only the etcd API is served unless more is asked for.
        case etcd
    }

    let style: Style
    private let layer: SettingsLayer
    private let home: String?

    /// Merges the sources; `readFile` is called if one of them names a settings file.
    ///
    /// An unknown flag or key, invalid file syntax and an unsupported etcd setting are errors.
    public init(
        flags words: [String],
        environment: [String: String] = [:],
        readFile: (String) throws(CLIError) -> String = TextFile.read
    ) throws(CLIError) {
        let home = environment["HOME"]
        func file(namedBy layer: SettingsLayer) throws(CLIError) -> SettingsLayer {
            guard let name = layer.values[.config]?.first else { return SettingsLayer() }
            try name.checkIsNotEmpty()
            let path = try Self.expand(name.text, home: home)
            return try FileSource.read(try readFile(path), path: path)
        }
        let explicit = try FlagSource.read(words).over(EnvironmentSource.martlet.read(environment))
        let explicitFile = try file(namedBy: explicit)
        var layer = explicit.over(explicitFile)
        if layer.definesMembership {
            layer.warnings += try EnvironmentSource.etcd.ignore(environment)
        } else {
            let upper = explicit.over(try EnvironmentSource.etcd.read(environment))
            layer = upper.over(
                explicit.values[.config] == nil ? try file(namedBy: upper) : explicitFile
            )
        }
        if try layer.values[.dev]?.first?.boolean() == true {
            style = .development
        } else {
            style = layer.usesEtcdNames && !layer.definesMembership ? .etcd : .cluster
        }
        try SecuritySettings.checkNoneIsEmpty(in: layer, isEtcd: style == .etcd)
        if style == .etcd {
            // To etcd any other empty value is an unset one.
            layer.values = layer.values.mapValues { $0.filter { !$0.text.isEmpty } }
                .filter { !$0.value.isEmpty }
        }
        self.layer = layer
        self.home = home
    }

    /// The value that a source gave, without defaults.
    subscript(setting: Setting) -> SettingValue? { layer.values[setting]?.first }

    /// The value of one of etcd's settings, for which empty means unset.
    func nonEmpty(_ setting: Setting) -> SettingValue? {
        values(setting).first { !$0.text.isEmpty }
    }

    /// All values of a repeatable setting, each as it was given.
    func values(_ setting: Setting) -> [SettingValue] { layer.values[setting] ?? [] }

    /// The comma-separated items of all values of a repeatable setting, or else of its default.
    func items(_ setting: Setting) -> [SettingValue] {
        (layer.values[setting] ?? defaultValue(setting).map { [$0] } ?? []).flatMap(\.items)
    }

    func defaultValue(_ setting: Setting) -> SettingValue? {
        defaultText(setting).map {
            SettingValue(text: $0, spelling: setting.flag, origin: .builtIn)
        }
    }

    private func defaultText(_ setting: Setting) -> String? {
        switch (setting, style) {
        case (.name, .development): return "n1"
        case (.adminAPI, .development): return AdminAPISettings.Mode.anonymous.rawValue
        case (.name, .etcd): return "default"
        case (.dataDirectory, .development): return "martlet-data"
        case (.dataDirectory, .etcd): return (self[.name]?.text ?? "default") + ".etcd"
        case (.resp, .development):
            // Only one node of a host can have etcd's default port, so nodes never compete for this one.
            let hasDefaultPorts = self[.etcd] == nil && defaultText(.etcd) != nil
            return hasDefaultPorts && !isReplacedByListener(setting) ? "127.0.0.1:6379" : nil
        case (.etcd, _), (.kafka, _), (.http, _):
            let isUnwanted =
                self[EtcdSettings.listenClients] != nil || style == .etcd && setting != .etcd
            return isReplacedByListener(setting) || isUnwanted ? nil : setting.defaultText
        default: return setting.defaultText
        }
    }

    private func isReplacedByListener(_ port: Setting) -> Bool {
        values(.listener).contains { listener in
            listener.items.contains { $0.text.filter { $0 != " " } == "protocol=\(port.name)" }
        }
    }

    /// Returns the path that a value names.
    ///
    /// The last release read some paths literally. If data was stored under that reading, it still applies.
    func path(_ value: SettingValue) throws(CLIError) -> String {
        guard !value.text.isEmpty else {
            throw CLIError(
                failure: "\(value.label) is empty",
                cause: "it takes a path; perhaps a shell variable was not set",
                fix: "give a path, or remove the setting"
            )
        }
        if let released = value.releasedText, try TextFile.isReachable(released + "/node.json") {
            return released
        }
        return try Self.expand(value.text, home: home)
    }

    /// Expands `~/`, which the shell leaves alone in files and after `--flag=`.
    private static func expand(_ path: String, home: String?) throws(CLIError) -> String {
        guard let home, path.hasPrefix("~/"), try !TextFile.isReachable(path) else { return path }
        return home + path.dropFirst()
    }

    /// One warning for each ignored, unknown or overridden setting.
    public var warnings: [SettingWarning] {
        layer.warnings
            + layer.ignored.sorted { $0.key < $1.key }.map {
                SettingWarning(
                    setting: $0.value.label,
                    message: "etcd setting has no effect in Martlet"
                )
            }
    }

    /// A line of `martlet config show`.
    public struct Row: Equatable, Sendable {
        public var name: String

        /// Nil if the setting is unset and has no default.
        public var value: SettingValue?
        public var isIgnored = false
    }

    /// Every Martlet setting, then the etcd settings that were given.
    ///
    /// A repeated one has a row per value.
    public var rows: [Row] {
        let own = (Setting.all + EtcdSettings.translated).flatMap { setting -> [Row] in
            if let values = layer.values[setting] {
                return values.map {
                    Row(name: setting.name, value: $0.redacted)
                }
            }
            guard Setting.all.contains(setting) else { return [] }
            return [Row(name: setting.name, value: defaultValue(setting))]
        }
        return own
            + layer.ignored.sorted { $0.key < $1.key }
            .map { Row(name: $0.key, value: $0.value.redacted, isIgnored: true) }
    }
}
