import ArgumentParser

struct Cluster: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Inspect the cluster, and change its members and settings.",
        subcommands: [
            Status.self, Add.self, Promote.self, Remove.self, Replace.self, TransferLeader.self,
            ClusterConfig.self,
        ]
    )
}
