internal import MartletModel

/// Each node's load in bytes per second, if every group is led by its preferred leader.
struct NodeLoads {
    /// By node.
    var totals: [Int]

    /// The difference that is left alone: a fifth of the mean, or `BalancerSettings.minLoad`.
    let tolerance: Int

    /// The load above which a node is overloaded.
    let limit: Int

    init(
        _ rates: [GroupRate],
        _ defaultKeyspaceLeader: NodeID?,
        _ image: MetadataImage,
        _ topology: Topology
    ) {
        var totals = [Int](repeating: 0, count: topology.nodes.count)
        for rate in rates {
            let (holders, leader): ([Int], NodeID?)
            if rate.group == .defaultKeyspace {
                (holders, leader) = (Array(totals.indices), defaultKeyspaceLeader)
            } else {
                let group =
                    image.replicatedGroup(rate.group)
                    ?? image.keyspace(of: rate.group).map(image.assignment)
                (holders, leader) = (
                    topology.indexes(of: group?.replicas ?? []), group?.replicas.first
                )
            }
            for node in holders {
                let isLeader = topology.nodes[node].id == leader
                totals[node] += rate.load(isLeader: isLeader, replicas: holders.count)
            }
        }
        let available = totals.indices.filter { topology.nodes[$0].isAvailable }
        let mean = available.reduce(0) { $0 + totals[$1] } / max(1, available.count)
        self.totals = totals
        tolerance = min(max(BalancerSettings(image).minLoad, mean / 5), .max - mean)
        limit = mean + tolerance
    }
}
