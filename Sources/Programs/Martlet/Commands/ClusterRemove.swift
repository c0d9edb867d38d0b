import ArgumentParser
import Client
import EtcdWire
import KeyspaceModel

extension Cluster {
    struct Remove: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Move a member's replicas to other nodes, then remove it; its node stops.",
            discussion: """
                Waits and shows progress. The removal continues in the cluster if this command is \
                interrupted. A removal that would lose a partition is rejected.
                """
        )

        @Argument(help: "The member's name, or its number as 'cluster status' shows it.")
        var member: String

        @Flag(help: "Remove the member even if partitions without a live majority are lost.")
        var force = false

        @Flag(help: "Cancel a removal that is still moving replicas, and keep the member.")
        var cancel = false

        @Option(help: "Seconds to wait for the replicas to move (default: no limit).")
        var wait: Int?

        @OptionGroup var endpoints: Endpoints

        func validate() throws {
            if force, cancel { throw ValidationError("--force and --cancel exclude each other") }
        }

        func run() async throws {
            try await endpoints.withClient { client in
                let found = try await client.member(member)
                guard cancel else {
                    return try await NodeRemoval(
                        member: found,
                        force: force,
                        waitSeconds: wait,
                        endpoints: endpoints
                    ).run(client)
                }
                let _: CancelRemovalResponse = try await client.call(
                    .cancelRemoval,
                    CancelRemovalRequest(id: found.id)
                )
                print("\(found.label) stays a member")
            }
        }
    }
}
