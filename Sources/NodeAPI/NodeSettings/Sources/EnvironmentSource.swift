/// Reads settings from `MARTLET_*` or `ETCD_*` variables.
///
/// An empty setting counts as unset, unless it is one of the ``SecuritySettings``.
struct EnvironmentSource {
    let prefix: String

    /// Variables with this prefix that belong to clients and tools, without the prefix.
    private let unrelated: Set<String>

    static let martlet = EnvironmentSource(
        prefix: "MARTLET_",
        unrelated: [
            "PASSWORD", "PASSWORD_FILE", "USER", "ENDPOINTS", "CONTEXT", "CONTEXTS", "MODULES",
            "VERSION", "USE_PROXY", "SOURCE_PASSWORD", "TARGET_PASSWORD", "HTTP_ENDPOINTS",
            "TOKEN", "ALLOCATOR", "OPERATOR", "PROGRAMS", "PROVIDER", "CA_FILE",
        ]
    )
    static let etcd = EnvironmentSource(
        prefix: "ETCD_",
        unrelated: ["VERSION", "VER", "ENDPOINTS", "UNSUPPORTED_ARCH"]
    )

    private var isEtcd: Bool { prefix == Self.etcd.prefix }

    /// The variables that are meant for a node, sorted by name.
    private func variables(in environment: [String: String]) -> [String] {
        environment.compactMap { variable, text in
            let suffix = variable.dropFirst(prefix.count)
            guard variable.hasPrefix(prefix), !suffix.hasPrefix("TEST_") else { return nil }
            let key = SettingName.name(ofVariable: suffix)
            let mayBeEmpty = SettingName(key) == nil ? isEtcd : !SecuritySettings.contains(key)
            if text.isEmpty, mayBeEmpty { return nil }
            return unrelated.contains(String(suffix)) || Self.isServiceLink(suffix) ? nil : variable
        }
        .sorted()
    }

    /// Warns of each variable, because shells often export them for clients; a security setting is an error.
    func ignore(_ environment: [String: String]) throws(CLIError) -> [SettingWarning] {
        let reason = "\(prefix)* variables are ignored with --dev, --cluster or --join"
        return try variables(in: environment).map { variable throws(CLIError) in
            let suffix = variable.dropFirst(prefix.count)
            guard SecuritySettings.contains(SettingName.name(ofVariable: suffix)) else {
                return SettingWarning(setting: variable, message: reason + "; use MARTLET_*")
            }
            throw CLIError(
                failure: "the security setting \(variable) would not apply",
                cause: reason,
                fix: "rename it to MARTLET_\(suffix), or unset it"
            )
        }
    }

    func read(_ environment: [String: String]) throws(CLIError) -> SettingsLayer {
        var layer = SettingsLayer()
        for variable in variables(in: environment) {
            let key = SettingName.name(ofVariable: variable.dropFirst(prefix.count))
            guard let name = SettingName(key) else {
                layer.warnings.append(try unknown(variable, key: key))
                continue
            }
            let text = environment[variable, default: ""].trimmed
            // Decoding the environment has replaced invalid bytes with U+FFFD.
            let isAltered = text.unicodeScalars.contains("\u{fffd}")
            if isAltered, key == Setting.dataDirectory.name {
                // The node rejects it like any other path that it cannot use, with exit code 1.
                let message = "the value of \(variable) is not valid UTF-8"
                layer.warnings.append(SettingWarning(setting: variable, message: message))
            } else if isAltered {
                throw CLIError(
                    failure: "the value of \(variable) is not valid UTF-8",
                    cause: "it would be read as '\(text)'",
                    fix: "convert it with iconv, or keep that value with --\(key)"
                )
            }
            // A variable cannot be repeated, and a listener's own fields are separated by commas.
            let texts =
                key == Setting.listener.name ? text.split(separator: ";").map(\.trimmed) : [text]
            for text in texts.isEmpty ? [""] : texts {
                try layer.add(
                    SettingValue(text: text, spelling: variable, origin: .environment),
                    as: name
                )
            }
            if isEtcd { layer.usesEtcdNames = true }
        }
        return layer
    }

    /// Kubernetes and Docker set these in every container for a service named `martlet` or `etcd`.
    private static func isServiceLink(_ suffix: Substring) -> Bool {
        let words = suffix.split(separator: "_")
        return words.contains("PORT") && suffix != "SOCKET_REUSE_PORT"
            || suffix.hasSuffix("SERVICE_HOST")
    }

    /// An unknown variable is an error, like an unknown flag; etcd only warns about its own.
    private func unknown(_ variable: String, key: String) throws(CLIError) -> SettingWarning {
        let hint = SettingName.suggestion(for: key).map { name in
            "did you mean \(prefix)\(String(name.uppercased().map { $0 == "-" ? "_" : $0 }))?"
        }
        guard isEtcd else {
            throw CLIError(
                failure: "unknown variable \(variable)",
                cause: "it names no setting, so it would not apply",
                fix: hint ?? "unset it, or see 'martlet start --help'"
            )
        }
        return SettingWarning(
            setting: variable,
            message: "unknown variable is ignored" + (hint.map { "; " + $0 } ?? "")
        )
    }
}
