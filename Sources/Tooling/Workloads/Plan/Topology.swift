/// The nodes of a cluster, of which some may be down.
struct Topology {
    var nodes: Int
    var down = 0

    /// Whether the replicas of the nodes that are down have been rebuilt on the others.
    var isRebuilt = true

    var live: Double { Double(nodes - down) }

    /// The mean number of replicas of the keyspace on running nodes.
    func copies(of keys: Workload.Keys) -> Double { copies(keys.replicas ?? nodes) }

    /// The mean number of replicas of a partition on running nodes.
    func copies(of topic: Workload.Topic) -> Double { copies(topic.placedReplicas) }

    private func copies(_ replicas: Int) -> Double {
        let placed = Double(min(replicas, nodes))
        return isRebuilt ? min(placed, live) : placed * live / Double(nodes)
    }

    /// The parts of a topic's traffic that the most loaded node leads and stores.
    func busiestShares(of topic: Workload.Topic) -> (leads: Double, holds: Double) {
        let partitions = Double(topic.partitions)
        let hottest = topic.distribution.hottestShare(among: topic.partitions)
        func share(ofPartitions mean: Double) -> Double {
            let others = mean.rounded(.up) - 1
            return others < 1 ? hottest : hottest + (1 - hottest) * others / (partitions - 1)
        }
        let holds = min(partitions, partitions * copies(of: topic) / live)
        return (share(ofPartitions: partitions / live), share(ofPartitions: holds))
    }
}

extension Workload.Topic {
    /// A replication factor of 2 is backed by three replicas.
    var placedReplicas: Int { replicas == 2 ? 3 : replicas ?? 3 }

    /// The size of a batch as it is sent and stored: its header and the records' framing.
    var batchBytes: Double { 61 + Double(batchRecords) * (valueBytes.mean + 9) }
}
