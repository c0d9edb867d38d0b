import Configuration
import ArgumentParser
import Bytes
import Client
import KafkaWire

struct ConsumerGroups: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "group",
        abstract: "See consumer groups, have them go on elsewhere, delete them.",
        discussion: """
            Examples:
              martlet group describe billing
              martlet group reset billing --topic orders --to 1h --dry-run
              martlet group list -o json
            """,
        subcommands: [List.self, Describe.self, Reset.self, Delete.self]
    )

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Each group and its state.")

        @Option(name: .shortAndLong, help: "How it is written: table, json or yaml.")
        var output = OutputFormat.table

        @OptionGroup var brokers: Brokers

        func run() async throws {
            try await brokers.withClient { client in
                let groups = try await client.groups()
                let value = OutputValue.list(
                    groups.map { group in
                        [
                            "name": .text(group.groupID.text), "state": .text(group.groupState),
                            "protocol": .text(group.groupType),
                        ]
                    }
                )
                value.show(as: output) {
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
            abstract: "Delete a group without members, with all that it has committed."
        )

        @Argument(help: "Its name.")
        var name: String

        @Option(name: .shortAndLong, help: "How it is written: table, json or yaml.")
        var output = OutputFormat.table

        @OptionGroup var deletion: Deletion
        @OptionGroup var brokers: Brokers

        func run() async throws {
            try await brokers.withClient { client in
                guard !deletion.dryRun else {
                    let offsets = try await client.committedOffsets(of: name)
                    let value: OutputValue = [
                        "name": .text(name), "deleted": .flag(false),
                        "partitions": .number(Int64(offsets.count)),
                    ]
                    return value.show(as: output) {
                        let partitions = Count.of(offsets.count, "partition")
                        print("would delete group \(name): committed in \(partitions)")
                    }
                }
                try deletion.confirm("group", name)
                try await client.deleteGroup(name)
                let value: OutputValue = ["name": .text(name), "deleted": .flag(true)]
                value.show(as: output) { print("deleted group \(name)") }
            }
        }
    }

    struct Reset: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Have a group go on from another place; it must have no members.",
            discussion: "--to takes \(RecordPlace.words).",
            aliases: ["reset-offsets"]
        )

        @Argument(help: "The group's name.")
        var name: String

        @Option(help: "The topic of which it is to read on.")
        var topic: String

        @Option(help: "Only this partition; may be given repeatedly.")
        var partition: [Int32] = []

        @Option(parsing: .unconditional, help: "From where.")
        var to: RecordPlace

        @Flag(help: "Only show what would change.")
        var dryRun = false

        @Option(name: .shortAndLong, help: "How it is written: table, json or yaml.")
        var output = OutputFormat.table

        @OptionGroup var brokers: Brokers

        func run() async throws {
            try await brokers.withClient { client in
                try await checkIsIdle(client)
                let present = try await client.committedOffsets(of: name)
                    .filter { $0.topic == topic }
                let wanted = try await to.offsets(
                    in: topic,
                    partitions: partition,
                    of: client
                ).sorted { $0.key < $1.key }
                if !dryRun {
                    let offsets = wanted.map {
                        CommittedOffset(topic: topic, partition: $0.key, offset: $0.value)
                    }
                    try await client.commit(offsets, of: name)
                }
                let rows = wanted.map { partition, offset in
                    let before = present.first { $0.partition == partition }?.offset
                    return (partition, before, offset)
                }
                show(rows)
            }
        }

        /// Members go on from where they are, whatever is committed beside them.
        private func checkIsIdle(_ client: KafkaClient) async throws {
            let members = try await client.group(name)?.members ?? []
            guard !members.isEmpty else { return }
            Output.printError(
                CLIError(
                    failure: "group '\(name)' has \(Count.of(members.count, "member"))",
                    cause: "only a group whose members are stopped can go on from another place",
                    fix: "stop them first: martlet group describe \(name)"
                )
            )
            throw ExitCode.failure
        }

        private func show(_ rows: [(partition: Int32, before: Int64?, offset: Int64)]) {
            let value: OutputValue = [
                "group": .text(name), "topic": .text(topic), "changed": .flag(!dryRun),
                "partitions": .list(
                    rows.map { row in
                        [
                            "partition": .number(Int64(row.partition)),
                            "before": row.before.map { .number($0) } ?? .null,
                            "offset": .number(row.offset),
                        ]
                    }
                ),
            ]
            value.show(as: output) {
                Table.show(
                    [["PARTITION", "BEFORE", dryRun ? "WOULD BE" : "NOW"]]
                        + rows.map {
                            ["\($0.partition)", $0.before.map { "\($0)" } ?? "-", "\($0.offset)"]
                        }
                )
            }
        }
    }
}
