import ArgumentParser
import MartletCLISupport
import MartletModel
import MartletResources

/// The topic settings of `create` and `set`, given as arguments, with `--set` or by a shorthand.
struct TopicSettingOptions: ParsableArguments {
    @Argument(help: ArgumentHelp("Topic settings.", valueName: "name=value"))
    var arguments: [SettingAssignment] = []

    @Option(
        name: [.customShort("c"), .customLong("set")],
        help: ArgumentHelp("A topic setting. Repeatable.", valueName: "name=value")
    )
    var options: [SettingAssignment] = []

    @OptionGroup var location: FieldOptions<Location>

    /// A topic is pinned to regions with the options of a keyspace.
    enum Location: OptionFields {
        static let fields = KeyspaceResource.fields.filter {
            ["regions", "leader_region"].contains($0.name)
        }
    }

    private var shorthands: [SettingAssignment] {
        [
            (TopicResource.regionsSetting, location.names("regions").joined(separator: ",")),
            (TopicResource.leaderRegionSetting, location.values["leader_region"]?.string ?? ""),
        ].filter { !$0.1.isEmpty }.map { SettingAssignment(name: $0.0, value: $0.1) }
    }

    func validate() throws {
        for setting in shorthands { try checkNotAssigned(setting.name) }
    }

    /// Rejects a setting that is given by name although an option sets it too.
    func checkNotAssigned(_ name: String) throws {
        guard (arguments + options).contains(where: { $0.name == name }) else { return }
        throw ValidationError("\(name) was given both as a setting and as an option.")
    }

    /// Each setting once, with its last value.
    var all: [SettingAssignment] {
        var seen: Set<String> = []
        return (arguments + options + shorthands).reversed().filter {
            seen.insert($0.name).inserted
        }.reversed()
    }

    func warnOfDuplicates() {
        for setting in all where (arguments + options).count(where: { $0.name == setting.name }) > 1
        {
            Output.warn("\(setting.name) was given more than once; using '\(setting.value ?? "")'")
        }
    }
}
