import NodeSettings
import Model
import SystemEnvironment
import Transport

extension NodeConfiguration {
    /// Adds the membership that the data directory records or, on a first start, that the cluster grants.
    func admitted(tls: PeerTLS?) async throws(CLIError) -> NodeConfiguration {
        let recorded: RecordedMembership?
        do throws(DataDirectoryError) {
            recorded = try DataDirectory.membership(in: dataDirectory)
        } catch {
            throw error.complaint
        }
        if let recorded { return try resuming(recorded) }
        guard !forcesNewCluster else {
            throw CLIError(
                failure: "--force-new-cluster needs the data directory of a former member",
                cause: "\(dataDirectory) holds no data",
                fix: "correct --data-dir, or remove --force-new-cluster to start a new node"
            )
        }
        guard !join.isEmpty || etcdBootstrap?.joinsExisting == true else { return self }
        var configuration = self
        configuration.admission = try await ClusterJoin(node: self, tls: tls).admission()
        return configuration
    }

    /// Applies what a used data directory records; `DataDirectory.open` rejects any mismatch that remains.
    func resuming(_ recorded: RecordedMembership) throws(CLIError) -> NodeConfiguration {
        var configuration = completed(origin: recorded.origin, joiners: recorded.others)
        configuration.formerClusters = recorded.formerClusters
        if let peers = recorded.peers {
            configuration.admission = JoinedMembership(
                cluster: recorded.cluster,
                node: recorded.node,
                peers: JoinedMembership.peers(from: peers)
            )
        } else if !join.isEmpty {
            throw CLIError(
                failure: "--join cannot be used with \(dataDirectory)",
                cause: "the directory belongs to a node that founded a cluster",
                fix: "start it with its original settings, or join with an empty --data-dir"
            )
        }
        guard etcdBootstrap != nil else { return configuration }
        return configuration.ignoringInitialSettings(
            cluster: recorded.cluster,
            members: recorded.members
        )
    }
}
