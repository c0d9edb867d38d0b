internal import MartletCheckers
internal import MartletModel
internal import MartletNode
internal import MartletNodeSettings
internal import MartletPeerWire
internal import MartletSystemEnvironment

/// Checks the identity with which each start ends.
///
/// A replaced disk may pass the start. `RaftMonitor` then checks that it never votes.
final class StartMonitor {
    private var cluster: ClusterID?
    private var lastStarts: [NodeID: (incarnation: Incarnation, boots: UInt64)] = [:]
    private var refused: Set<NodeID> = []
    /// The nodes whose current start was told that they have never run.
    private var listedAsNew: Set<NodeID> = []

    func began(_ node: SimulatedNode) { listedAsNew.remove(node.id) }

    func received(_ roster: MemberRoster, on node: SimulatedNode) {
        if roster.members.contains(where: { $0.id == node.id && $0.name.isEmpty }) {
            listedAsNew.insert(node.id)
        }
    }

    func noteRefusal(of node: SimulatedNode) { refused.insert(node.id) }

    /// Returns the ID of the cluster that a forced recovery leaves.
    func forgetCluster() -> ClusterID? { cluster.take() }

    /// Checks a start that is about to recover its shards.
    func check(_ startup: NodeStartup, of node: SimulatedNode) throws(Violation) {
        func require(_ condition: Bool, _ failure: String) throws(Violation) {
            if !condition { throw Violation(.nodeIdentity, "node \(node.id) \(failure)") }
        }
        let (configuration, directory) = (startup.configuration, startup.directory)
        cluster = cluster ?? configuration.cluster
        try require(configuration.cluster == cluster, "starts in a second cluster")
        try require(configuration.id == node.id, "starts with the ID \(configuration.id)")
        guard node.files.emptyMountPoint == nil else {
            return try require(
                listedAsNew.contains(node.id),
                "has run before, and starts without its data"
            )
        }
        try require(!refused.contains(node.id), "starts on a disk that its peers have rejected")
        let last = lastStarts.updateValue((directory.incarnation, directory.boots), forKey: node.id)
        guard let last, !node.hasReplacedDisk else { return }
        try require(directory.incarnation == last.incarnation, "starts as another data directory")
        try require(directory.boots > last.boots, "reuses the boot number \(directory.boots)")
    }
}
