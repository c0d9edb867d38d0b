import ArgumentParser

/// The topic settings of `create` and `set`, given as arguments or with `--set`.
struct TopicSettingOptions: ParsableArguments {
    @Argument(help: ArgumentHelp("Topic settings.", valueName: "name=value"))
    var arguments: [SettingAssignment] = []

    @Option(
        name: [.customShort("c"), .customLong("set")],
        help: ArgumentHelp("A topic setting. Repeatable.", valueName: "name=value")
    )
    var options: [SettingAssignment] = []

    /// Each setting once, with its last value.
    var all: [SettingAssignment] {
        var seen: Set<String> = []
        return (arguments + options).reversed().filter { seen.insert($0.name).inserted }.reversed()
    }

    func warnOfDuplicates() {
        for setting in all where (arguments + options).count(where: { $0.name == setting.name }) > 1
        {
            Output.warn("\(setting.name) was given more than once; using '\(setting.value ?? "")'")
        }
    }
}

/// A `NAME=VALUE` argument, in which an empty value stands for the default.
struct SettingAssignment: ExpressibleByArgument {
    var name: String
    var value: String?

    init?(argument: String) {
        let parts = argument.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, !parts[0].isEmpty else { return nil }
        name = String(parts[0])
        value = parts[1].isEmpty ? nil : String(parts[1])
    }

    var mayDeleteRecords: Bool {
        name == "cleanup.policy" || name.hasPrefix("retention.") && value != "-1"
    }
}
