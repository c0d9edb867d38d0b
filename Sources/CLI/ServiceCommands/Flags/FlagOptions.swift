import ArgumentParser
import MartletCLISupport
import MartletClient
import MartletServiceModel

/// The option that selects a flag set.
struct FlagSetOption: ParsableArguments {
    @Option(
        name: [.customShort("s"), .customLong("set")],
        help: ArgumentHelp("The flag set.", valueName: "name")
    )
    var name = "default"

    func validate() throws {
        if let problem = FlagSet.problem(withName: name) { throw ValidationError(problem) }
    }
}

/// The options of the commands that add a version to a flag set.
struct FlagChangeOptions: ParsableArguments {
    @OptionGroup var set: FlagSetOption

    @Option(
        help: ArgumentHelp(
            "Fail unless the set has this version; 0 means that it must not exist.",
            valueName: "n"
        )
    )
    var ifVersion: Int64?

    @Option(
        name: [.customShort("m"), .long],
        help: ArgumentHelp("The reason, for the history.", valueName: "text")
    )
    var comment: String?

    @Flag(help: "Show what would change, and change nothing.")
    var dryRun = false

    @OptionGroup var output: OutputOptions

    /// Makes a change and reports its outcome.
    ///
    /// `http` is not a member, because each level of option groups multiplies the time to parse them.
    func run(
        on http: HTTPOptions,
        _ change: (FlagsClient, _ set: String, FlagsClient.ChangeOptions) async throws ->
            FlagsClient.Change
    ) async throws {
        let options = FlagsClient.ChangeOptions(
            ifVersion: ifVersion,
            comment: comment,
            isDryRun: dryRun
        )
        let result = try await http.withServices { try await change($0.flags, set.name, options) }
        let version = result.version
        let state =
            result.isChanged
            ? "\(dryRun ? "would be" : "is now") at version \(version.number): \(version.changes)"
            : "is unchanged at version \(version.number)"
        output.show(
            version.output.appending([
                .init(name: "changed", value: .flag(result.isChanged)),
                .init(name: "dry_run", value: .flag(dryRun)),
            ]),
            message: "flag set \(set.name) \(state)"
        )
    }
}
