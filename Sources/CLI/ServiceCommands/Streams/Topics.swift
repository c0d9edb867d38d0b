import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletController
import MartletHost
import MartletKafkaWire
import MartletModel
import MartletResources

struct Topics: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "topic",
        abstract: "Create, inspect, change, trim and delete topics.",
        discussion: """
            Examples:
              martlet topic create orders -p 12 -r 3 --set retention.ms=7d
              martlet topic describe orders
              martlet topic set orders retention.ms= --partitions 24
              martlet topic set orders --replicas 5 --regions eu-west,eu-north
              martlet topic list -o json
            """,
        subcommands: [
            Create.self, List.self, Describe.self, Change.self, Trim.self, AcceptLoss.self,
            Delete.self,
        ]
    )

    struct Create: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "create",
            abstract: "Create a topic."
        )

        @Argument(help: "The topic's name: 1 to 249 characters of a-z A-Z 0-9 . _ -")
        var name: String

        @OptionGroup var fields: ResourceOptions<TopicResource>
        @OptionGroup var settings: TopicSettingOptions

        @Flag(help: "Validate the request without creating the topic.")
        var dryRun = false

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var kafka: KafkaOptions

        func validate() throws { try fields.checkRanges() }

        func run() async throws {
            let topic = try fields.resource(["name": .string(name)])
            settings.warnOfDuplicates()
            try await kafka.withClient { client in
                let created = try await client.topics.create(
                    name,
                    partitions: topic.partitions ?? -1,
                    replicas: topic.replicas ?? -1,
                    settings: settings.all.map { ($0.name, $0.value ?? "") },
                    isDryRun: dryRun
                )
                let value: OutputValue = [
                    "name": .text(name), "created": .flag(!dryRun),
                    "partitions": .number(Int64(created.numPartitions)),
                    "replicas": .number(Int64(created.replicationFactor)),
                    "electing": .flag(created.isElecting),
                ]
                if created.isElecting {
                    Output.warn(
                        "some partitions are still electing a leader, and accept no records until then"
                    )
                }
                let placement = await placement(of: Int(created.replicationFactor), client)
                value.show(as: output.format) {
                    guard !dryRun else { return Output.message("topic \(name) could be created") }
                    let partitions = Count.of(Int(created.numPartitions), "partition")
                    Output.message("created topic \(name): \(partitions) \(placement)")
                }
            }
        }

        /// The response repeats the requested factor, but the cluster may back two replicas with a third.
        private func placement(of factor: Int, _ client: KafkaClient) async -> String {
            let asRequested = "on \(Count.of(factor, "node")) each"
            guard factor == 2, !dryRun, output.format == .table else { return asRequested }
            guard
                let count = try? await client.topics.describe(name).partitions.first?.replicaNodes
                    .count
            else { return "with replication factor 2" }
            return count > factor
                ? "on \(count) nodes each, because 2 replicas have no majority if one fails"
                : asRequested
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the topics with their sizes.",
            discussion: """
                SIZE counts one replica and ON DISK all of them, without records that are only in an \
                object store. A dash means that a broker did not answer, or that you may not describe \
                the cluster.
                """
        )

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var kafka: KafkaOptions

        func run() async throws {
            try await kafka.withClient { client in
                let topics = try await client.metadata(of: nil).topics
                    .sorted { ($0.name ?? "") < ($1.name ?? "") }
                let sizes = await client.topics.replicaSizes(of: topics)
                let rows = topics.map { (topic: $0, size: sizes.size(of: $0)) }
                let header = [
                    "TOPIC", "PARTITIONS", "REPLICAS", "WITHOUT LEADER", "SIZE", "ON DISK",
                ]
                output.show(
                    .list(rows.map { $0.topic.summary($0.size) }),
                    table: [header] + rows.map { $0.topic.cells($0.size) }
                )
            }
        }
    }

    struct Change: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set",
            abstract: "Change a topic's settings, replicas or regions, or add partitions.",
            discussion: """
                NAME= with an empty value restores a setting's default. --replicas, --regions and \
                --leader-region stand for the settings replication.factor, placement.regions and \
                placement.leader.region; the replicas then move in the background.
                """,
            aliases: ["alter"]
        )

        @Argument(help: "The topic's name.", completion: .topic)
        var name: String

        @OptionGroup var settings: TopicSettingOptions
        @OptionGroup var fields: ResourceOptions<TopicResource>
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var kafka: KafkaOptions

        private var dryRun: Bool { confirmation.dryRun }

        func validate() throws {
            try fields.checkRanges()
            if fields.values["replicas"] != nil {
                try settings.checkNotAssigned(TopicResource.replicasSetting)
            }
            guard !settings.all.isEmpty || !fields.values.isEmpty else {
                throw ValidationError(
                    "Nothing to change: give NAME=VALUE, --partitions, --replicas, --regions or "
                        + "--leader-region."
                )
            }
        }

        func run() async throws {
            var update = try fields.resource(["name": .string(name)]).update(
                since: TopicResource(name: name)
            )
            update.settings.merge(settings.all.map { ($0.name, $0.value) }) { $1 }
            settings.warnOfDuplicates()
            try await kafka.withClient(topics: [name]) { [wanted = update] client in
                var update = wanted
                // Kafka's request rejects the present count.
                if let count = update.partitions,
                    try await client.metadata(of: [name]).topics.first?.partitions.count
                        == Int(count)
                {
                    update.partitions = nil
                }
                try await client.topics.update(update, isDryRun: true)
                let isApproved = try await confirmation.approve {
                    try await client.settings.plan(for: update)
                } identity: {
                    // Changing a topic's settings does not need the right to describe it.
                    try await client.metadata(of: [name]).topics.first?.topicID
                }
                if isApproved { try await client.topics.update(update) }
                let value: OutputValue = ["name": .text(name), "changed": .flag(!dryRun)]
                value.show(as: output.format) {
                    Output.message(
                        dryRun ? "topic \(name) could be changed" : "changed topic \(name)"
                    )
                }
            }
        }
    }
}

extension MetadataResponse.Topic {
    /// The replication factor.
    ///
    /// Partitions may differ during a reassignment.
    var replicas: Int { partitions.map(\.replicaNodes.count).max() ?? 0 }

    var leaderless: Int { partitions.count { $0.leaderID < 0 } }

    fileprivate func cells(_ size: StoredSize) -> [String] {
        [
            name?.text ?? "-", "\(partitions.count)", "\(replicas)", "\(leaderless)",
            NumberText.size(size.bytes), NumberText.size(size.diskBytes),
        ]
    }

    fileprivate func summary(_ size: StoredSize) -> OutputValue {
        [
            "name": .text(name?.text ?? ""), "id": .text("\(topicID)"),
            "partitions": .number(Int64(partitions.count)), "replicas": .number(Int64(replicas)),
            "without_leader": .number(Int64(leaderless)),
            "bytes": .integer(size.bytes), "disk_bytes": .integer(size.diskBytes),
        ]
    }
}
