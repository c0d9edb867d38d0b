import ArgumentParser
import MartletCLISupport
import MartletClient
import MartletHost
import MartletServiceModel

struct FlagCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "flag",
        abstract: "Manage and evaluate feature flags.",
        discussion: """
            Flags are defined in flagd's format, in named flag sets. These commands use the admin API on the HTTP port.

            A file:
              {"flags": {"new-cart": {
                "state": "ENABLED", "variants": {"on": true, "off": false}, "defaultVariant": "off",
                "targeting": {"fractional": [["on", 10], ["off", 90]]}}}}
            """,
        subcommands: [
            Apply.self, Validate.self, FlagList.self, FlagGet.self, FlagEvaluate.self, Enable.self,
            Disable.self,
            FlagHistory.self, Rollback.self, FlagWatch.self, Delete.self,
        ]
    )

    struct FileOption: ParsableArguments {
        @Option(
            name: [.customShort("f"), .customLong("file")],
            help: ArgumentHelp(
                "A JSON or YAML file, or - for JSON on standard input.",
                valueName: "file"
            ),
            completion: .file()
        )
        var path: String
    }

    struct Apply: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "apply",
            abstract: "Create a flag set from a file, or replace all its flags."
        )

        @OptionGroup var file: FileOption
        @OptionGroup var change: FlagChangeOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            let definition = try FlagFile.read(file.path)
            try await change.run(on: http) { try await $0.apply(definition, to: $1, options: $2) }
        }
    }

    struct Validate: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "validate",
            abstract: "Check a file as 'apply' does, without a cluster."
        )

        @OptionGroup var file: FileOption
        @OptionGroup var output: OutputOptions

        func run() throws {
            let keys = try FlagFile.read(file.path).keys
            output.show(
                ["flags": .texts(keys)],
                message: "the definition is valid and has \(Count.of(keys.count, "flag"))"
            )
        }
    }

    struct Enable: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "enable",
            abstract: "Enable a flag."
        )

        @Argument(help: "The flag's key.") var flag: String
        @OptionGroup var change: FlagChangeOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            try await change.run(on: http) {
                try await $0.setEnabled(true, flag: flag, in: $1, options: $2)
            }
        }
    }

    struct Disable: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "disable",
            abstract: "Disable a flag, so that applications use their own default."
        )

        @Argument(help: "The flag's key.") var flag: String
        @OptionGroup var change: FlagChangeOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            try await change.run(on: http) {
                try await $0.setEnabled(false, flag: flag, in: $1, options: $2)
            }
        }
    }

    struct Rollback: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rollback",
            abstract: "Add a version with the definition of an earlier one."
        )

        @Argument(
            help: ArgumentHelp("The version, from 'martlet flag history'.", valueName: "version")
        )
        var target: Int64

        @OptionGroup var change: FlagChangeOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            try await change.run(on: http) { try await $0.rollBack($1, to: target, options: $2) }
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "delete",
            abstract: "Delete a flag set and its history.",
            discussion: "To delete one flag, apply a file without it."
        )

        @Option(
            name: [.customShort("s"), .customLong("set")],
            help: ArgumentHelp("The flag set.", valueName: "name")
        )
        var name: String

        @Option(help: ArgumentHelp("Fail unless the set has this version.", valueName: "n"))
        var ifVersion: Int64?

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            try await http.withServices { client in
                let request = try client.flags.deletion(of: name, ifVersion: ifVersion)
                if try await confirmation.approve(request, with: client, typing: name) {
                    try await client.send(request)
                }
            }
            output.show(
                ["name": .text(name), "dry_run": .flag(confirmation.dryRun)],
                message:
                    "\(confirmation.dryRun ? "would delete" : "deleted") flag set \(name) and its history"
            )
        }
    }
}
