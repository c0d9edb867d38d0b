import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletEtcdWire
import MartletModel
import MartletResources

struct ClusterDeletion: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "deletion",
        abstract: "Show, pause or resume automatic deletion.",
        discussion: """
            A forced recovery or a restore pauses retention, the compaction of topics, and the expiry \
            of tiered objects and backups. Disks fill up until you resume.
            """,
        subcommands: [Status.self, Pause.self, Resume.self]
    )

    struct Scope: ParsableArguments {
        @Option(help: "Only this topic; a tenant's is TENANT/TOPIC.")
        var topic: String?

        var text: String { topic.map { "topic \($0)" } ?? "the whole cluster" }

        func validate() throws {
            guard topic != "" else { throw ValidationError("--topic must not be empty.") }
        }
    }

    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "status",
            abstract: "List the pauses and their reasons."
        )

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.cluster) { client, _ in
                try await client.deletionStatus().show(output)
            }
        }
    }

    struct Pause: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "pause",
            abstract: "Keep everything that expires."
        )

        @OptionGroup var scope: Scope
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.cluster) { client, _ in
                try await client.setDeletion(isPaused: true, topic: scope.topic)
                output.show(
                    ["paused": .flag(true)],
                    message: "paused automatic deletion in \(scope.text)"
                )
            }
        }
    }

    struct Resume: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "resume",
            abstract: "End every pause or one topic's, and delete what has expired."
        )

        @OptionGroup var scope: Scope
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.cluster) { client, _ in
                let request = DescribeDeletionRequest(
                    dryRun: SetDeletionRequest(isPaused: false, topic: scope.topic ?? "")
                )
                let isApproved = try await confirmation.approve {
                    try LossPlan(
                        resumingDeletion: await client.call(.describeDeletion, request),
                        topic: scope.topic
                    )
                }
                guard isApproved else {
                    var status = try await client.deletionStatus()
                    if let topic = scope.topic { status.topics.removeAll { $0.name != topic } }
                    status.show(output)
                    return Output.note("dry run: nothing was resumed")
                }
                try await client.setDeletion(isPaused: false, topic: scope.topic)
                output.show(
                    ["paused": .flag(false)],
                    message: "resumed automatic deletion in \(scope.text)"
                )
            }
        }
    }
}

extension DescribeDeletionResponse {
    fileprivate func show(_ output: OutputOptions) {
        let value: OutputValue = [
            "identity": .optional(identity.isEmpty ? nil : identity),
            "paused": .optional(reason.isEmpty ? nil : reason),
            "topics": .fields(
                topics.map { OutputValue.Field(name: $0.name, value: .text($0.reason)) }
            ),
        ]
        var rows = topics.map { ["topic \($0.name)", $0.reason] }
        if !reason.isEmpty { rows.insert(["cluster", reason], at: 0) }
        guard !rows.isEmpty else {
            return output.show(value, message: "automatic deletion is not paused")
        }
        output.show(value, table: [["PAUSED", "REASON"]] + rows)
    }
}
