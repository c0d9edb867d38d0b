import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletController
import MartletHost
import MartletKafkaWire
import MartletResources

struct Queues: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "queue",
        abstract: "Consume, inspect and manage work queues, which are Kafka's share groups.",
        discussion: """
            Examples:
              martlet queue consume workers jobs -n 10
              martlet queue describe workers
              martlet queue reset workers --topic jobs --to start
              martlet queue settings workers errors.deadletterqueue.topic.name=failed
            """,
        subcommands: [
            List.self, Describe.self, ConsumeQueue.self, Reset.self, QueueSettings.self,
            Delete.self,
        ]
    )

    /// Runs `body`, and explains the errors whose usual advice is about consumer groups.
    static func withAdmin(
        _ kafka: KafkaOptions,
        topics: [String] = [],
        _ body: (ShareGroupAdmin, KafkaClient) async throws -> Void
    ) async throws {
        try await kafka.withClient(topics: topics) { client in
            do {
                try await body(ShareGroupAdmin(client), client)
            } catch KafkaClientError.refused(.groupIDNotFound, let message) {
                throw CommandFailure(
                    failure: message,
                    cause: "the name is unused, or is a consumer group's",
                    fix: "see 'martlet queue list' and 'martlet group list'"
                )
            }
        }
    }

    static func requireEmpty(_ name: String, _ group: DescribedShareGroup?) throws {
        guard let members = group?.members, !members.isEmpty else { return }
        throw CommandFailure(
            failure: "queue '\(name)' has \(Count.of(members.count, "member"))",
            cause: "only a queue without members can be reset or deleted",
            fix: "stop them first: martlet queue describe \(name)"
        )
    }

    static func cell(_ number: Int64?) -> String { number.map { "\($0)" } ?? "-" }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the queues."
        )

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var kafka: KafkaOptions

        func run() async throws {
            try await Queues.withAdmin(kafka) { admin, _ in
                let groups = try await admin.list()
                output.show(
                    .list(groups.map { ["name": .text($0.name), "state": .text($0.state)] }),
                    table: [["QUEUE", "STATE"]] + groups.map { [$0.name, $0.state] }
                )
            }
        }
    }

    struct Describe: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "describe",
            abstract: "Show a queue's members, and its start offset and lag in each partition."
        )

        @Argument(help: "The queue's name.")
        var name: String

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var kafka: KafkaOptions

        func run() async throws {
            try await Queues.withAdmin(kafka) { admin, _ in
                let group = try await admin.describe(name)
                value(of: group).show(as: output.format) { showTables(of: group) }
            }
        }

        private func value(of group: DescribedShareGroup) -> OutputValue {
            let members: [OutputValue] = group.members.map { member in
                [
                    "id": .text(member.id), "client": .text(member.clientID),
                    "host": .text(member.clientHost), "assignment": .texts(Self.assignment(member)),
                ]
            }
            let partitions: [OutputValue] = group.partitions.map { row in
                [
                    "topic": .text(row.topic), "partition": .integer(row.partition),
                    "start_offset": .integer(row.startOffset), "lag": .integer(row.lag),
                ]
            }
            return [
                "name": .text(name), "state": .text(group.state), "lag": .integer(group.lag),
                "members": .list(members), "partitions": .list(partitions),
            ]
        }

        private func showTables(of group: DescribedShareGroup) {
            let members = Count.of(group.members.count, "member")
            let lag = group.lag.map { "\($0)" } ?? "unknown"
            Output.message("queue \(name): \(group.state), \(members), lag \(lag)")
            Table.showSection(
                ["TOPIC", "PARTITION", "START", "LAG"],
                group.partitions.map {
                    [$0.topic, "\($0.partition)", Queues.cell($0.startOffset), Queues.cell($0.lag)]
                }
            )
            Table.showSection(
                ["MEMBER", "CLIENT", "HOST", "PARTITIONS"],
                group.members.map {
                    [$0.id, $0.clientID, $0.clientHost, Self.assignment($0).joined(separator: ",")]
                }
            )
        }

        private static func assignment(_ member: DescribedGroup.Member) -> [String] {
            member.partitions.sorted { $0.key < $1.key }.flatMap { topic, indices in
                indices.sorted().map { "\(topic)-\($0)" }
            }
        }
    }

    struct Reset: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "reset",
            abstract: "Set where a queue without members starts, and create it if necessary.",
            discussion: "Every record from there on is delivered again. "
                + "--to takes \(RecordPosition.syntax).",
            aliases: ["reset-offsets"]
        )

        @Argument(help: "The queue's name.")
        var name: String

        @Option(
            name: .shortAndLong,
            help: "The topic whose start offsets are set.",
            completion: .topic
        )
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

        func run() async throws {
            try await Queues.withAdmin(kafka, topics: [topic]) { admin, client in
                let group = try await admin.find(name)
                try Queues.requireEmpty(name, group)
                if confirmation.previews {
                    try await client.permissions.requireReset(of: name, in: topic)
                }
                let reset = try await OffsetReset(
                    of: "queue \(name)",
                    in: topic,
                    partitions: partition,
                    from: group?.startOffsets(in: topic) ?? [:],
                    to: to,
                    client
                )
                try await reset.requireNoJump(before: to, in: topic, client)
                if try confirmation.approve(reset.plan) {
                    try await admin.reset(name, to: reset.offsets(client))
                }
                ResetReport(
                    owner: ("queue", name),
                    topic: topic,
                    isDryRun: confirmation.dryRun,
                    rows: reset.moves
                ).show(as: output.format)
            }
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "delete",
            abstract: "Delete a queue without members; its topics keep their records."
        )

        @Argument(help: "The queue's name.")
        var name: String

        @Option(
            name: .shortAndLong,
            help: "Delete only the queue's progress in this topic.",
            completion: .topic
        )
        var topic: String?

        @OptionGroup var output: OutputOptions
        @OptionGroup var confirmation: Confirmation
        @OptionGroup(title: "Connection") var kafka: KafkaOptions

        func run() async throws {
            try await Queues.withAdmin(kafka, topics: topic.map { [$0] } ?? []) { admin, client in
                if confirmation.previews {
                    try await client.permissions.require(.delete, onGroup: name)
                    if let topic { try await client.permissions.require(.read, onTopic: topic) }
                }
                let isApproved = try await confirmation.approve(typing: topic == nil ? name : nil) {
                    let queue = try await admin.describe(name)
                    try Queues.requireEmpty(name, queue)
                    return LossPlan(deletingQueue: name, queue, topic: topic)
                }
                let subject = (topic.map { "the progress in \($0) of " } ?? "") + "queue \(name)"
                if let topic, isApproved {
                    try await admin.deleteProgress(of: name, in: topic)
                } else if isApproved {
                    try await admin.delete(name)
                }
                output.show(
                    [
                        "name": .text(name), "topic": .optional(topic),
                        "deleted": .flag(!confirmation.dryRun),
                    ],
                    message: (confirmation.dryRun ? "would delete " : "deleted ") + subject
                )
            }
        }
    }
}
