import ArgumentParser
import FoundationEssentials
import MartletCLISupport
import MartletClientCore
import MartletController
import MartletHost
import MartletKafkaWire
import MartletResources

extension Topics {
    struct Trim: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "trim",
            abstract: "Permanently delete a topic's oldest records.",
            discussion: """
                The other records keep their offsets. Disk space is freed in the background, in whole \
                segments. To trim continuously, set retention.ms or retention.bytes instead.

                Examples:
                  martlet topic trim orders --before 7d --dry-run
                  martlet topic trim orders --before 1200 --partition 3
                """
        )

        @Argument(help: "The topic's name.", completion: .topic)
        var name: String

        @Option(
            parsing: .unconditional,
            help: ArgumentHelp(
                "The first record to keep: \(RecordPosition.syntax).",
                valueName: "position"
            )
        )
        var before: RecordPosition

        @Option(name: .shortAndLong, help: "Trim only this partition. Repeatable.")
        var partition: [Int32] = []

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var kafka: KafkaOptions

        func validate() throws {
            // A mistyped year must not empty the topic.
            guard case .time(let time) = before, time > Date().milliseconds else { return }
            throw ValidationError(
                "--before is in the future; a time without a zone is UTC. To delete all records, use --before end."
            )
        }

        func run() async throws {
            try await kafka.withClient(topics: [name]) { client in
                let topic = try await client.topics.describe(name)
                if confirmation.previews {
                    try await client.permissions.require(.delete, onTopic: name)
                }
                try await checkPolicy(of: topic, client)
                let cuts = try await plan(client)
                let count = cuts.map(\.records).saturatingSum
                let records = "\(Count.of(Int(count), "record")) of topic \(name)"
                let losses = count > 0 ? ["this permanently deletes \(records)"] : []
                if try confirmation.approve(LossPlan("trim topic \(name)", effects: losses)) {
                    try await apply(cuts.filter { $0.records > 0 }, to: topic.topicID, client)
                }
                let value: OutputValue = [
                    "name": .text(name), "trimmed": .flag(!confirmation.dryRun),
                    "records": .number(count), "partitions": .list(cuts.map(\.value)),
                ]
                value.show(as: output.format) {
                    Output.message("\(confirmation.dryRun ? "would delete" : "deleted") \(records)")
                    Table.showSection(Cut.header, cuts.map(\.cells))
                }
            }
        }

        /// Fails before a prompt or a dry run, as the server would afterwards.
        private func checkPolicy(
            of topic: MetadataResponse.Topic,
            _ client: KafkaClient
        ) async throws {
            guard !topic.isInternal else {
                throw CommandFailure(
                    failure: "cannot trim topic '\(name)'",
                    cause: "it is a system topic",
                    fix: "wait for its retention: martlet topic describe \(name)"
                )
            }
            // Reading the settings needs a permission that trimming does not.
            let settings = (try? await client.settings.ofTopic(name)) ?? []
            guard settings.contains(where: { $0.name == "cleanup.policy" && $0.value == "compact" })
            else { return }
            throw CommandFailure(
                failure: "cannot trim topic '\(name)'",
                cause:
                    "it is only compacted, so its oldest records may be the current values of keys",
                fix:
                    "to allow that, and retention too: martlet topic set \(name) cleanup.policy=compact,delete"
            )
        }

        private func plan(_ client: KafkaClient) async throws -> [Cut] {
            // The ends are read first, so that a record that arrives meanwhile is kept.
            let ends = try await RecordPosition.end.offsets(
                in: name,
                partitions: partition,
                of: client
            )
            if case .offset(let offset) = before { try check(offset, against: ends) }
            let indexes = ends.keys.sorted()
            let starts = try await client.partitions.offsets(
                of: .start,
                in: name,
                partitions: indexes
            )
            let wanted = try await before.recordOffsets(in: name, partitions: indexes, of: client)
            return indexes.compactMap { index in
                guard let start = starts[index], let end = ends[index], let offset = wanted[index]
                else { return nil }
                return Cut(partition: index, start: start, newStart: max(start, min(offset, end)))
            }
        }

        /// A mistyped offset, or a time in milliseconds, must not empty the topic.
        private func check(_ offset: Int64, against ends: [Int32: Int64]) throws(CLIError) {
            guard ends.count == 1 || !partition.isEmpty else {
                throw CLIError(
                    failure: "--before \(offset) needs --partition",
                    cause: "a bare number is an offset, and each partition has its own offsets",
                    fix: "add --partition, or give an age such as --before 7d"
                )
            }
            guard let end = ends.min(by: { $0.value < $1.value }), offset > end.value else {
                return
            }
            throw CLIError(
                failure: "offset \(offset) is past the end of partition \(end.key)",
                cause: "it ends at \(end.value)",
                fix: "to delete all of its records, use --before end"
            )
        }

        private func apply(_ cuts: [Cut], to id: KafkaUUID, _ client: KafkaClient) async throws {
            for (done, cut) in cuts.enumerated() {
                do {
                    try await client.apply(cut, to: name, id: id)
                } catch {
                    if done > 0 {
                        Output.note("the partitions before \(cut.partition) were trimmed")
                    }
                    throw error
                }
            }
        }
    }
}

/// The records to delete from one partition.
private struct Cut {
    static let header = ["PARTITION", "START", "NEW START", "RECORDS"]

    let partition: Int32
    let start: Int64
    let newStart: Int64

    /// Includes transaction markers, and records that compaction has removed.
    var records: Int64 { newStart - start }

    var cells: [String] { ["\(partition)", "\(start)", "\(newStart)", "\(records)"] }

    var value: OutputValue {
        ["partition": .integer(partition), "start": .number(start), "new_start": .number(newStart)]
    }
}

extension KafkaCluster {
    /// DeleteRecords has only the topic's name, which another topic may have taken during the prompt.
    fileprivate func apply(
        _ cut: Cut,
        to name: String,
        id: KafkaUUID
    ) async throws(KafkaClientError) {
        try await persist { () async throws(KafkaClientError) in
            let current = try await topics.describe(name)
            guard current.topicID == id,
                let leader = current.partitions.first(where: { $0.index == cut.partition })?
                    .leaderID
            else {
                throw .refused(.invalidRequest, "topic '\(name)' was deleted and created again")
            }
            _ = try await partitions.deleteRecords(
                in: TopicPartition(name, cut.partition),
                before: cut.newStart,
                at: leader
            )
        }
    }
}
