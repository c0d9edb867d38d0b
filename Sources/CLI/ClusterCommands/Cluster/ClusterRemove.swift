import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletEtcdWire
import MartletHost
import MartletModel
import MartletResources

extension Cluster {
    struct Remove: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "remove",
            abstract: "Move a member's replicas to other nodes, then remove it; its node stops.",
            discussion: """
                Waits and shows progress. The removal continues in the cluster if this command is \
                interrupted. It is refused if the member has, or may have, the only copy of a \
                partition, of tiered records or of a backup.
                """
        )

        @Argument(help: "The member's name, or its ID from 'cluster status'.")
        var member: String

        @Flag(help: "Cancel a removal that is still moving replicas, and keep the member.")
        var cancel = false

        @Option(
            help: ArgumentHelp(
                "How long to wait for the replicas to move. (default: no limit)",
                valueName: "duration"
            ),
            transform: UnitArgument.seconds
        )
        var wait: Int?

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.cluster) { client, target in
                let found = try await client.member(member)
                if cancel { return try await cancelRemoval(of: found, client) }
                let removal = NodeRemoval(
                    member: found,
                    accepted: confirmation.acceptedRisks,
                    waitSeconds: wait,
                    target: target,
                    output: output
                )
                guard try confirmation.approve(await removal.plan(client), isSelfEvident: true)
                else {
                    return try await preview(found, client)
                }
                try await removal.run(client)
                output.show(found.result("removed", true), message: "removed \(found.label)")
            }
        }

        private func cancelRemoval(of member: Member, _ client: EtcdClient) async throws {
            guard !confirmation.dryRun else {
                let message = "would cancel the removal of \(member.label)"
                return output.show(member.result("cancelled", false), message: message)
            }
            let _: CancelRemovalResponse = try await client.call(
                .cancelRemoval,
                CancelRemovalRequest(id: member.id)
            )
            output.show(member.result("cancelled", true), message: "\(member.label) stays a member")
        }

        private func preview(_ member: Member, _ client: EtcdClient) async throws {
            let node = try await client.listNodes().first { $0.id == member.id }
            var message = "would remove \(member.label)"
            if let node { message += " and move \(Count.of(Int(node.replicas), "replica"))" }
            let value = member.result("removed", false).appending([
                OutputValue.Field(name: "replicas", value: .integer(node?.replicas)),
                OutputValue.Field(name: "offline_replicas", value: .integer(node?.offline)),
            ])
            output.show(value, message: message)
        }
    }
}
