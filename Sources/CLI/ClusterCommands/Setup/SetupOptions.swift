import ArgumentParser
import MartletCLISupport

/// The options that `martlet init` and `martlet join` share.
struct SetupOptions: ParsableArguments {
    @Option(help: "This node's name, which cannot change later. (default: the host's name)")
    var name: String?

    @Option(
        name: .customLong("host"),
        help: ArgumentHelp(
            "A name or address of this machine. Nodes and clients are given the first. Repeatable. "
                + "(default: its addresses and names)",
            valueName: "host"
        )
    )
    var hosts: [String] = []

    @Option(
        help: ArgumentHelp("The settings file to write; the CAs go beside it.", valueName: "file"),
        completion: .file()
    )
    var config = SystemService.settingsFile

    @Option(
        name: .customLong("data-dir"),
        help: ArgumentHelp("The data directory.", valueName: "directory"),
        completion: .directory
    )
    var dataDirectory = SystemService.dataDirectory

    @Option(
        name: .customLong("set"),
        help: ArgumentHelp(
            "A further setting of 'martlet start', such as rack=a. Repeatable.",
            valueName: "name=value"
        )
    )
    var settings: [String] = []

    @Flag(name: .customLong("no-service"), help: "Only write the files, and start nothing.")
    var skipsService = false

    @OptionGroup var output: OutputOptions

    func validate() throws {
        if config.isEmpty || dataDirectory.isEmpty {
            throw ValidationError("--config and --data-dir cannot be empty.")
        }
        let isName = name?.allSatisfy {
            $0.isASCII && ($0.isLetter || $0.isNumber || "-_.".contains($0))
        }
        if name == "" || isName == false {
            throw ValidationError("--name takes letters, digits, dots, hyphens and underscores.")
        }
        if !settings.allSatisfy({ $0.dropFirst().contains("=") }) {
            throw ValidationError("--set takes NAME=VALUE.")
        }
    }
}
