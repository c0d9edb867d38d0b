import ArgumentParser
import FoundationEssentials
import MartletAdminClient
import MartletCLISupport
import MartletHost

struct JoinTokens: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "token",
        abstract: "Manage the tokens with which machines join the cluster.",
        discussion: "Until it expires or is used up, a token gives full control of the cluster.",
        subcommands: [Create.self, List.self, Delete.self]
    )

    static let defaultLifetimeMilliseconds: Int64 = 3_600_000

    struct Create: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "create",
            abstract: "Create a token, and print the command that joins with it."
        )

        @Option(
            help: ArgumentHelp(
                "How long it is valid, up to 7d. (default: 1h)",
                valueName: "duration"
            ),
            transform: UnitArgument.milliseconds
        )
        var ttl = JoinTokens.defaultLifetimeMilliseconds

        @Option(help: ArgumentHelp("How many machines may join with it.", valueName: "count"))
        var uses = 1

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            try await http.withClient { client in
                let token = try await client.createJoinToken(lifetimeMilliseconds: ttl, uses: uses)
                output.show(token.value, message: token.command)
            }
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the tokens that have not expired, without their secrets."
        )

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            try await http.withClient { client in
                let tokens = try await client.joinTokens()
                let rows = tokens.map { [$0.id, $0.expiry, "\($0.usesLeft)"] }
                output.show(
                    .list(tokens.map(\.value)),
                    table: [["ID", "EXPIRES", "USES LEFT"]] + rows
                )
            }
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "delete",
            abstract: "Delete a token. The nodes that have joined with it stay."
        )

        @Argument(help: "The token's ID, which is its part before the first dot.")
        var id: String

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            let id = String(id.prefix { $0 != "." })
            try await http.withClient { client in
                try await client.deleteJoinToken(id)
                output.show(
                    ["id": .text(id), "deleted": .flag(true)],
                    message: "deleted token \(id)"
                )
            }
        }
    }
}

extension JoinTokenSummary {
    var expiry: String {
        Date(timeIntervalSince1970: Double(expiresMs / 1_000)).formatted(.iso8601)
    }

    var command: String {
        let host = Address(address ?? "").flatMap {
            $0.port == SettingsFile.adminPort ? $0.host : nil
        }
        return "sudo martlet join \(host ?? address ?? "HOST") --token \(token ?? "TOKEN")"
    }

    var fields: [OutputValue.Field] {
        var fields: [(String, OutputValue)] = [
            ("id", .text(id)), ("expires", .text(expiry)), ("uses_left", .number(Int64(usesLeft))),
        ]
        if let token { fields += [("token", .text(token)), ("join_command", .text(command))] }
        return fields.map { OutputValue.Field(name: $0, value: $1) }
    }

    var value: OutputValue { .fields(fields) }
}
