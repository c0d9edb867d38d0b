/// Reads a settings file.
///
/// Its content, not its name, decides between YAML and `key = value` lines.
enum FileSource {
    static func read(_ text: String, path: String) throws(CLIError) -> SettingsLayer {
        guard !text.utf8.contains(0) else {
            throw CLIError(
                failure: "\(path) is not a text file",
                cause: "it contains NUL bytes: it is binary, or UTF-16 without a byte order mark",
                fix: "save the settings as UTF-8"
            )
        }
        let lines = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
        let first = lines.lazy.map(\.trimmed).first { !$0.isEmpty && !$0.hasPrefix("#") } ?? ""
        let isYAML =
            first.first { $0 == "=" || $0 == ":" } == ":" && !first.hasPrefix(";")
            || ["---", "%YAML", "{"].contains(where: first.hasPrefix)
        let entries =
            isYAML
            ? try YAMLSettings.entries(in: text, path: path)
            : try KeyValueSettings.entries(in: lines, path: path)
        var layer = SettingsLayer()
        for entry in entries {
            let name = try name(of: entry)
            // A null value is unset, as in etcd's sample file, but for a security setting it is empty.
            guard entry.value != nil || SecuritySettings.contains(entry.key) else { continue }
            let value =
                entry.value ?? SettingValue(text: "", spelling: entry.key, origin: entry.origin)
            try checkCharacters(of: value)
            try layer.add(value, as: name)
            layer.warnings +=
                entry.warning.map { [SettingWarning(setting: value.label, message: $0)] } ?? []
        }
        return layer
    }

    struct Entry {
        var key: String
        var origin: SettingOrigin
        var value: SettingValue?
        var warning: String?
    }

    private static func name(of entry: Entry) throws(CLIError) -> SettingName {
        let name = SettingName(entry.key)
        switch name {
        case .own(.config), .etcd(.config):
            throw CLIError(
                failure: "\(entry.origin): a settings file cannot name another",
                cause: "only one file is read",
                fix: "remove '\(entry.key)' and merge the files"
            )
        case let name?:
            return name
        case nil:
            // A key in base64 reads as a name in mixed case, followed by '='.
            let isName = [entry.key.lowercased(), entry.key.uppercased()].contains(entry.key)
            throw CLIError(
                failure: "\(entry.origin): unknown key" + (isName ? " '\(entry.key)'" : ""),
                cause: "keys are the names of the flags in 'martlet start --help'",
                fix: SettingName.suggestion(for: entry.key).map { "did you mean '\($0)'?" }
                    ?? (entry.key.contains(".")
                        ? "remove it; for Kafka's broker settings, see 'martlet cluster config list'"
                        : "remove the key")
            )
        }
    }

    private static func checkCharacters(of value: SettingValue) throws(CLIError) {
        if value.text.unicodeScalars.contains("\u{fffd}") {
            throw CLIError(
                failure: "the value of \(value.label) is not valid UTF-8",
                cause: "the file was saved in another encoding",
                fix: "save the settings as UTF-8"
            )
        }
        if let first = value.text.first, "“”„‘’".contains(first) {
            throw CLIError(
                failure: "the value of \(value.label) is in typographic quotes: \(value.text)",
                cause: "a word processor or web page replaced the straight quotes",
                fix: "use straight quotes (\") or none"
            )
        }
    }
}
