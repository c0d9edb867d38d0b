import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletModel
import MartletResources

extension Keyspaces {
    /// The placement options of `create` and `set`.
    typealias PlacementOptions = ResourceOptions<KeyspaceResource>

    struct Change: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set",
            abstract: "Change a keyspace's replica count and regions.",
            discussion: """
                Options that are not given keep their values. The replicas move in the background; \
                'martlet cluster rebalance' follows them.

                Examples:
                  martlet keyspace set orders --replicas 5 --regions eu-west,eu-north
                  martlet keyspace set orders --unset regions --unset leader-region
                """
        )

        @Argument(help: "The keyspace's name.", completion: .keyspace)
        var name: String

        @OptionGroup(title: "Placement") var placement: PlacementOptions

        @Option(
            help: ArgumentHelp("Clear a placement option. Repeatable.", valueName: "option"),
            completion: .list(PlacementOptions.Clearable.allValueStrings)
        )
        var unset: [PlacementOptions.Clearable] = []

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func validate() throws {
            guard !placement.values.isEmpty || !unset.isEmpty else {
                throw ValidationError(
                    "Nothing to change: give --replicas, --regions, --leader-region or --unset."
                )
            }
            _ = try declared()
        }

        private func declared() throws -> KeyspaceResource {
            try placement.resource(["name": .string(name)], clearing: unset)
        }

        func run() async throws {
            let keyspace = try declared()
            try await etcd.withClient(.cluster) { client, _ in
                let policy = try await client.setKeyspacePolicy(
                    name,
                    replicas: keyspace.replicas,
                    regions: keyspace.regions,
                    leaderRegion: keyspace.leaderRegion
                )
                output.show(
                    ["name": .text(name), "changed": .flag(true), "policy": policy.value],
                    message: "changed keyspace \(name): \(policy.text ?? "no placement policy")"
                )
            }
        }
    }
}

extension FieldOptions<OptionalFields<KeyspaceResource>> {
    /// Nil if no option was given.
    var policy: KeyspacePolicy? {
        get throws { try resource(["name": ""]).policy }
    }
}
