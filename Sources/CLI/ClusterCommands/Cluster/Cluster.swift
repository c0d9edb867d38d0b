import ArgumentParser

struct Cluster: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cluster",
        abstract: "Inspect the cluster, and manage its members, replicas and settings.",
        subcommands: [
            Status.self, Health.self, Add.self, Promote.self, Remove.self, Replace.self, Drain.self,
            Undrain.self, Rebalance.self, Moves.self, TransferLeader.self, ClusterUpgrade.self,
            ClusterConfig.self, ClusterSecure.self, ClusterDeletion.self, JoinTokens.self,
        ]
    )
}
