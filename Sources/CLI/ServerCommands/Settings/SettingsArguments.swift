import ArgumentParser
import MartletCLISupport
import MartletNodeSettings
import FoundationEssentials

/// The settings flags of `start`, `recover` and `config show`.
///
/// They follow Go's syntax for etcd's sake, which ArgumentParser cannot read. So `forward` hides them
/// behind `--`, and `Settings` parses them.
struct SettingsArguments: ParsableArguments {
    @OptionGroup(title: "Settings") private var declared: SettingsHelp

    @Argument(help: .private) private var words: [String] = []

    func load() throws(CLIError) -> Settings {
        try Settings(flags: words, environment: ProcessInfo.processInfo.environment)
    }

    /// The commands that take settings, each with its own options and flags.
    private static let commands: [(name: [String], options: [Substring], flags: [String])] = [
        (["start"], [], []),
        (["config", "show"], ["-o", "--output"], []),
        (["recover"], ["-o", "--output", "--from", "--accept"], ["-y", "--yes", "--dry-run"]),
    ]

    /// Returns the command line with the settings flags, if it has any, moved behind `--`.
    static func forward(_ words: [String]) -> [String] {
        guard let (name, options, flags) = commands.first(where: { words.starts(with: $0.name) }),
            !words.contains(
                where: ["-h", "-help", "--help", "--help-hidden", "--version"].contains
            ),
            !words.contains("--experimental-dump-help")
        else { return words }
        var command = name
        var rest = words.dropFirst(command.count)
        var settings: [String] = []
        while let word = rest.popFirst() {
            let isOption = options.contains(word.prefix { $0 != "=" })
            guard isOption || flags.contains(word) else {
                settings.append(word)
                continue
            }
            command.append(word)
            if isOption, !word.contains("="), let value = rest.popFirst() { command.append(value) }
        }
        return command + ["--"] + settings
    }
}

/// Declares `Setting.all` to ArgumentParser, for help text, completions and the man page.
private struct SettingsHelp: ParsableArguments, CustomReflectable {
    init() {}

    init(from decoder: any Decoder) throws { _ = try decoder.container(keyedBy: OptionKey.self) }

    /// ArgumentParser finds a type's flags by reflection.
    var customMirror: Mirror {
        Mirror(self, children: Setting.all.map { (label: $0.name, value: Self.declaration($0)) })
    }

    private static func declaration(_ setting: Setting) -> Any {
        let name = NameSpecification.customLong(setting.name)
        guard setting.arity != .boolean else {
            return Flag<Bool>(wrappedValue: false, name: name, help: ArgumentHelp(setting.help))
        }
        let help = ArgumentHelp(
            setting.help + (setting.defaultText.map { " (default: \($0))" } ?? ""),
            valueName: setting.valueName
        )
        let completions: [String: CompletionKind] = ["file": .file(), "directory": .directory]
        return Option<String?>(name: name, help: help, completion: completions[setting.valueName])
    }
}
