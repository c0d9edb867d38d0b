import MartletCLISupport
import MartletNode
import ArgumentParser
import MartletNodeSettings

struct Config: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "config",
        abstract: "Inspect a node's settings.",
        discussion:
            "For the replicated settings of a running cluster, see 'martlet cluster config list'.",
        subcommands: [Show.self]
    )

    struct Show: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "show",
            abstract: "Print each setting that 'martlet start' would use, and where it comes from.",
            usage: "martlet config show [-o <output>] [<settings>]",
            discussion: """
                Takes the same flags, variables and file as 'martlet start', and starts nothing. \
                Exits with 64 if a value is invalid.
                """
        )

        @OptionGroup var output: OutputOptions
        @OptionGroup var settings: SettingsArguments

        func run() throws {
            let settings = try Output.usage(settings.load)
            show(settings.rows)
            do throws(CLIError) {
                warn(try settings.nodeConfiguration(available: .ofThisProcess()).warnings)
            } catch {
                warn(settings.warnings)
                // Looking up the defaults needs no complete configuration.
                guard error.kind != .missingSetting else {
                    return Output.note("a node would not start: \(error.failure)")
                }
                Output.printError(error)
                throw ExitCode.usage
            }
        }

        private func warn(_ warnings: [SettingWarning]) {
            for warning in warnings {
                Output.warn("\(warning.setting): \(warning.message)")
            }
        }

        private func show(_ rows: [Settings.Row]) {
            OutputValue.list(rows.map(Self.fields)).show(as: output.format) {
                let cells = rows.map { row in
                    [
                        row.name, row.value?.text ?? "-",
                        row.source + (row.isIgnored ? " (ignored)" : ""),
                    ]
                }
                Table.show([["SETTING", "VALUE", "ORIGIN"]] + cells)
            }
        }

        private static func fields(_ row: Settings.Row) -> OutputValue {
            [
                "name": .text(row.name), "value": row.value.map { .text($0.text) } ?? .null,
                "origin": .text(row.source), "ignored": .flag(row.isIgnored),
            ]
        }
    }
}
