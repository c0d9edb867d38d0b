import Configuration
import ArgumentParser
import Bytes
import Client
import KafkaWire

struct Topics: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "topic",
        abstract: "Create, see, change and delete topics.",
        discussion: """
            Examples:
              martlet topic create orders --partitions 12 --set retention.ms=86400000
              martlet topic describe orders
              martlet topic set orders retention.ms= --partitions 24
              martlet topic list -o json
            """,
        subcommands: [Create.self, List.self, Describe.self, Change.self, Delete.self]
    )

    struct Create: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Create a topic.")

        @Argument(help: "Its name: 1 to 249 of a-z A-Z 0-9 . _ -")
        var name: String

        @Option(help: "How many partitions; the cluster's default if it is not said.")
        var partitions: Int32 = -1

        @Option(help: "On how many nodes each partition is; the cluster's default, 3 at most.")
        var replicas: Int16 = -1

        @OptionGroup var settings: TopicSettingWords

        @Flag(help: "Only say whether it could be.")
        var dryRun = false

        @Option(name: .shortAndLong, help: "How it is written: table, json or yaml.")
        var output = OutputFormat.table

        @OptionGroup var brokers: Brokers

        func run() async throws {
            try await brokers.withClient { client in
                let created = try await client.createTopic(
                    name,
                    partitions: partitions,
                    replicas: replicas,
                    settings: settings.all.map { ($0.name, $0.value ?? "") },
                    isDryRun: dryRun
                )
                let value: OutputValue = [
                    "name": .text(name), "created": .flag(!dryRun),
                    "partitions": .number(Int64(created.numPartitions)),
                    "replicas": .number(Int64(created.replicationFactor)),
                ]
                value.show(as: output) {
                    guard !dryRun else { return print("topic \(name) could be created") }
                    let partitions = Count.of(Int(created.numPartitions), "partition")
                    let nodes = Count.of(Int(created.replicationFactor), "node")
                    print("created topic \(name): \(partitions) on \(nodes) each")
                }
            }
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Each topic: its partitions, on how many nodes they are, who leads none."
        )

        @Option(name: .shortAndLong, help: "How it is written: table, json or yaml.")
        var output = OutputFormat.table

        @OptionGroup var brokers: Brokers

        func run() async throws {
            try await brokers.withClient { client in
                let topics = try await client.metadata(of: nil).topics
                    .sorted { ($0.name ?? "") < ($1.name ?? "") }
                OutputValue.list(topics.map(\.summary)).show(as: output) {
                    Table.show(
                        [["TOPIC", "PARTITIONS", "REPLICAS", "WITHOUT LEADER"]]
                            + topics.map {
                                [
                                    $0.name?.text ?? "-", "\($0.partitions.count)",
                                    "\($0.replicas)", "\($0.leaderless)",
                                ]
                            }
                    )
                }
            }
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Delete a topic with all its records, for good."
        )

        @Argument(help: "Its name.")
        var name: String

        @Option(name: .shortAndLong, help: "How it is written: table, json or yaml.")
        var output = OutputFormat.table

        @OptionGroup var deletion: Deletion
        @OptionGroup var brokers: Brokers

        func run() async throws {
            try await brokers.withClient { client in
                let partitions = try await client.topic(name).partitions
                guard !deletion.dryRun else {
                    let ends = try await client.offsets(of: .end, in: name)
                    let starts = try await client.offsets(of: .start, in: name)
                    let records = ends.reduce(0) { $0 + $1.value - (starts[$1.key] ?? 0) }
                    let value: OutputValue = [
                        "name": .text(name), "deleted": .flag(false),
                        "partitions": .number(Int64(partitions.count)), "records": .number(records),
                    ]
                    return value.show(as: output) {
                        print(
                            "would delete topic \(name): \(Count.of(partitions.count, "partition")),"
                                + " \(Count.of(Int(records), "record"))"
                        )
                    }
                }
                try deletion.confirm("topic", name)
                try await client.deleteTopic(name)
                let value: OutputValue = ["name": .text(name), "deleted": .flag(true)]
                value.show(as: output) { print("deleted topic \(name)") }
            }
        }
    }

    struct Change: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set",
            abstract: "Change a topic's settings, or give it more partitions.",
            discussion: "NAME= without a value gives a setting its default again.",
            aliases: ["alter"]
        )

        @Argument(help: "The topic's name.")
        var name: String

        @OptionGroup var settings: TopicSettingWords

        @Option(help: "How many partitions it is to have; never fewer.")
        var partitions: Int32?

        @Flag(help: "Only say whether it could be.")
        var dryRun = false

        @Option(name: .shortAndLong, help: "How it is written: table, json or yaml.")
        var output = OutputFormat.table

        @OptionGroup var brokers: Brokers

        func validate() throws {
            guard !settings.all.isEmpty || partitions != nil else {
                throw ValidationError(
                    "Nothing is to be changed: give NAME=VALUE, or --partitions N."
                )
            }
        }

        func run() async throws {
            try await brokers.withClient { client in
                if !settings.all.isEmpty {
                    let settings = settings.all.map { ($0.name, $0.value) }
                    try await client.setTopic(name, settings, isDryRun: dryRun)
                }
                if let partitions {
                    try await client.growTopic(name, to: partitions, isDryRun: dryRun)
                }
                let value: OutputValue = ["name": .text(name), "changed": .flag(!dryRun)]
                value.show(as: output) {
                    print(dryRun ? "topic \(name) could be changed" : "changed topic \(name)")
                }
            }
        }
    }
}

/// Settings as `create` and `set` both take them, with `--set` or without.
struct TopicSettingWords: ParsableArguments {
    @Argument(help: ArgumentHelp("Settings, NAME=VALUE.", valueName: "settings"))
    var bare: [TopicSettingWord] = []

    @Option(name: .customLong("set"), help: "A setting, NAME=VALUE; may be given repeatedly.")
    var marked: [TopicSettingWord] = []

    var all: [TopicSettingWord] { bare + marked }
}

/// `NAME=VALUE`; nothing behind the sign stands for the default.
struct TopicSettingWord: ExpressibleByArgument {
    var name: String
    var value: String?

    init?(argument: String) {
        let parts = argument.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, !parts[0].isEmpty else { return nil }
        name = String(parts[0])
        value = parts[1].isEmpty ? nil : String(parts[1])
    }
}

extension MetadataResponse.Topic {
    /// On how many nodes its partitions are; new ones may differ while they move.
    var replicas: Int { partitions.map(\.replicaNodes.count).max() ?? 0 }

    var leaderless: Int { partitions.count { $0.leaderID < 0 } }

    fileprivate var summary: OutputValue {
        [
            "name": .text(name?.text ?? ""), "id": .text("\(topicID)"),
            "partitions": .number(Int64(partitions.count)), "replicas": .number(Int64(replicas)),
            "without_leader": .number(Int64(leaderless)),
        ]
    }
}
