import ArgumentParser
import MartletCLISupport

/// The topic settings of `create` and `set`, given as arguments, with `--set` or by a shorthand.
struct TopicSettingOptions: ParsableArguments {
    @Argument(help: ArgumentHelp("Topic settings.", valueName: "name=value"))
    var arguments: [SettingAssignment] = []

    @Option(
        name: [.customShort("c"), .customLong("set")],
        help: ArgumentHelp("A topic setting. Repeatable.", valueName: "name=value")
    )
    var options: [SettingAssignment] = []

    @OptionGroup var location: RegionOptions

    static let replicasName = "replication.factor"
    static let regionsName = "placement.regions"
    static let leaderRegionName = "placement.leader.region"

    private var shorthands: [SettingAssignment] {
        [
            SettingAssignment(
                name: Self.regionsName,
                value: location.regions?.joined(separator: ",")
            ),
            SettingAssignment(name: Self.leaderRegionName, value: location.leaderRegion),
        ].filter { $0.value != nil }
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
