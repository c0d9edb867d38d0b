import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletController
import MartletHost
import MartletKafkaWire
import MartletModel
import MartletResources

struct ConsumerGroups: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "group",
        abstract: "Inspect, reset and delete consumer groups.",
        discussion: """
            Examples:
              martlet group describe billing
              martlet group reset billing --topic orders --to 1h --dry-run
              martlet group list -o json
            """,
        subcommands: [List.self, Describe.self, Reset.self, Delete.self]
    )

    /// Active members keep their own positions, and would overwrite or recreate the offsets.
    private static func requireEmpty(
        _ name: String,
        _ client: KafkaClient,
        mustExist: Bool
    ) async throws {
        let group = try await client.groups.describe(name)
        guard group != nil || !mustExist else {
            throw KafkaClientError.refused(.groupIDNotFound, "there is no group '\(name)'")
        }
        guard let members = group?.members, !members.isEmpty else { return }
        throw CommandFailure(
            failure: "group '\(name)' has \(Count.of(members.count, "member"))",
            cause: "only an empty group can be reset or deleted",
            fix: "stop them first: martlet group describe \(name)"
        )
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the consumer groups."
        )

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var kafka: KafkaOptions

        func run() async throws {
            try await kafka.withClient { client in
                let groups = try await client.groups.list()
                let value = OutputValue.list(
                    groups.map { group in
                        [
                            "name": .text(group.groupID.text), "state": .text(group.groupState),
                            "protocol": .text(group.groupType),
                        ]
                    }
                )
                value.show(as: output.format) {
                    Table.show(
                        [["GROUP", "STATE", "PROTOCOL"]]
                            + groups.map { [$0.groupID.text, $0.groupState, $0.groupType] }
                    )
                }
            }
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "delete",
            abstract: "Delete an empty group and its committed offsets."
        )

        @Argument(help: "The group's name.")
        var name: String

        @OptionGroup var output: OutputOptions
        @OptionGroup var confirmation: Confirmation
        @OptionGroup(title: "Connection") var kafka: KafkaOptions

        func run() async throws {
            try await kafka.withClient { client in
                if confirmation.previews {
                    try await client.permissions.require(.delete, onGroup: name)
                }
                var offsets: [CommittedOffset] = []
                let isApproved = try await confirmation.approve(typing: name) {
                    try await ConsumerGroups.requireEmpty(name, client, mustExist: true)
                    offsets = try await client.groups.committedOffsets(of: name)
                    return LossPlan(deletingGroup: name, offsets: offsets)
                }
                guard isApproved else {
                    let value: OutputValue = [
                        "name": .text(name), "deleted": .flag(false),
                        "partitions": .number(Int64(offsets.count)),
                    ]
                    return value.show(as: output.format) {
                        let partitions = Count.of(offsets.count, "partition")
                        Output.message("would delete group \(name): offsets of \(partitions)")
                    }
                }
                try await client.groups.delete(name)
                let value: OutputValue = ["name": .text(name), "deleted": .flag(true)]
                value.show(as: output.format) { Output.message("deleted group \(name)") }
            }
        }
    }

    struct Reset: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "reset",
            abstract: "Reset the committed offsets of an empty group.",
            discussion: "--to takes \(RecordPosition.syntax).",
            aliases: ["reset-offsets"]
        )

        @Argument(help: "The group's name.")
        var name: String

        @Option(name: .shortAndLong, help: "The topic whose offsets are reset.", completion: .topic)
        var topic: String

        @Option(name: .shortAndLong, help: "Reset only this partition. Repeatable.")
        var partition: [Int32] = []

        @Option(
            parsing: .unconditional,
            help: "The new position: start, end, an offset, -10, 15m or an RFC 3339 time."
        )
        var to: RecordPosition

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var kafka: KafkaOptions

        private var dryRun: Bool { confirmation.dryRun }

        func run() async throws {
            try await kafka.withClient(topics: [topic]) { client in
                try await ConsumerGroups.requireEmpty(name, client, mustExist: false)
                if confirmation.previews {
                    try await client.permissions.requireReset(of: name, in: topic)
                }
                let reset = try await OffsetReset(
                    of: "group \(name)",
                    in: topic,
                    partitions: partition,
                    from: client.groups.committedOffsets(of: name, in: topic),
                    to: to,
                    client
                )
                try await reset.requireNoJump(before: to, in: topic, client)
                if try confirmation.approve(reset.plan) {
                    try await client.groups.commit(reset.offsets(client), of: name)
                }
                ResetReport(
                    owner: ("group", name),
                    topic: topic,
                    isDryRun: dryRun,
                    rows: reset.moves
                )
                .show(as: output.format)
            }
        }
    }
}
