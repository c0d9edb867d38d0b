/// Reads settings from command-line flags.
///
/// The syntax is Go's, so that etcd's command lines work unchanged: one or two dashes, and a value
/// after `=` or in the next word. A boolean flag takes a value only after `=`.
enum FlagSource {
    static func read(_ words: [String]) throws(CLIError) -> SettingsLayer {
        var layer = SettingsLayer()
        var words = words[...]
        while let word = words.popFirst() {
            if word == "--", words.isEmpty { break }
            guard word.hasPrefix("-") else { throw unexpected(word) }
            let flag = word.prefix { $0 != "=" }
            let key = String(flag.dropFirst(flag.hasPrefix("--") ? 2 : 1))
            guard let name = SettingName(key) else { throw unknown(flag, key: key) }
            let text: String
            if flag.count < word.count {
                text = String(word.dropFirst(flag.count + 1))
            } else if name.isBoolean {
                text = "true"
            } else if let next = words.popFirst(), !next.hasPrefix("--") {
                text = next
            } else {
                throw CLIError(
                    failure: "missing value for \(flag)",
                    cause: "this flag takes a value",
                    fix: "--\(key) VALUE   (see: martlet start --help)"
                )
            }
            try layer.add(SettingValue(text: text, spelling: "--\(key)", origin: .flag), as: name)
        }
        return layer
    }

    private static func unknown(_ flag: Substring, key: String) -> CLIError {
        CLIError(
            failure: "unknown flag \(flag)",
            cause: "it is neither a Martlet setting nor an etcd setting",
            fix: SettingName.suggestion(for: key).map { "did you mean '--\($0)'?" }
                ?? "martlet start --help"
        )
    }

    private static func unexpected(_ word: String) -> CLIError {
        CLIError(
            failure: "unexpected argument '\(word)'",
            cause: "settings are given as flags",
            fix: SettingValue.boolean(word) == nil
                ? "quote values that contain spaces; name a settings file with --config FILE"
                : "attach the value of a boolean flag with '=', as in --client-cert-auth=\(word)"
        )
    }
}
