import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletEtcdWire
import MartletHost
import MartletModel

extension Cluster {
    struct Add: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "add",
            abstract: "Add a member without a join token. Then start its node with --join."
        )

        @Argument(help: "The new node's peer address: HOST:PORT or a URL.")
        var peer: String

        @Flag(help: "Add a learner, which replicates but does not vote until it is promoted.")
        var learner = false

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            _ = try NewMember(at: peer)
            try await etcd.withClient(.cluster) { client, target in
                let new = try NewMember(at: peer, among: try await client.memberList().members)
                let url = new.url
                let member = try await client.addMember(url, learner: learner)
                let command = new.startCommand(joining: target)
                let value: OutputValue = [
                    "id": .text(member.hex), "peer_url": .text(url), "learner": .flag(learner),
                    "start_command": .text(command),
                ]
                value.show(as: output.format) {
                    Output.message(
                        "added \(learner ? "learner" : "member") \(member.hex) at \(url)"
                    )
                    Output.message("start it:  \(command)")
                }
                if let note = member.standbyNote { Output.note(note) }
                Output.note(new.reminder)
            }
        }
    }

    struct Promote: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "promote",
            abstract:
                "Promote a learner that has caught up, and wait until it votes in every group."
        )

        @Argument(help: "The learner's name, or its ID from 'cluster status'.")
        var member: String

        @Option(
            help: ArgumentHelp(
                "How long to wait for the promotion. (default: 60s)",
                valueName: "duration"
            ),
            transform: UnitArgument.seconds
        )
        var wait = 60

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.cluster) { client, _ in
                let found = try await client.member(member)
                try await Progress.during("promoting \(found.label)") {
                    try await client.promote(found, until: .now + .seconds(wait), output: output)
                }
                output.show(found.result("promoted", true), message: "promoted \(found.label)")
                if let note = try? await client.member(found.hex).standbyNote { Output.note(note) }
            }
        }
    }

    struct TransferLeader: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "transfer-leader",
            abstract: "Transfer the keyspace's leadership to another member."
        )

        @Argument(help: "The member's name, or its ID from 'cluster status'.")
        var member: String

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.keyspace) { client, target in
                let members = try await client.memberList().members
                let new = try members.named(member)
                let status: StatusResponse = try await client.call(.status, StatusRequest())
                guard status.leader != new.id else {
                    let message = "\(new.label) is already the leader"
                    return output.show(new.result("transferred", false), message: message)
                }
                // Only the leader can start a transfer.
                guard let endpoint = members.first(where: { $0.id == status.leader })?.endpoint
                else {
                    throw CommandFailure(
                        failure: "the keyspace has no leader",
                        cause: "an election is in progress, or a majority of the nodes is down",
                        fix: target.connection.statusCommand
                    )
                }
                let _: MoveLeaderResponse = try await target.withClient(at: [endpoint]) {
                    try await $0.call(.moveLeader, MoveLeaderRequest(targetID: new.id))
                }
                output.show(
                    new.result("transferred", true),
                    message: "\(new.label) is now the leader"
                )
            }
        }
    }
}
