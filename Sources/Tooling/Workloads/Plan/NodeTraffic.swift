/// What a workload sends through one node per second, before any per-batch overhead.
///
/// It follows from the workload and the protocols alone. `Calibration` turns it into resources.
struct NodeTraffic {
    enum Role {
        /// The mean of the running nodes.
        case mean

        /// The keyspace's leader, which also has the largest part of the most uneven topic.
        case busiest
    }

    /// The bytes around a payload in each encoding.
    private enum Framing {
        static let journalEntry = 58.0
        static let peerEntry = 36.0
        static let etcdRequest = 34.0
        static let etcdResponse = 60.0

        /// The revisions and tags of a key in a response or an event.
        static let keyValue = 22.0
        static let kafkaMessage = 70.0
    }

    /// Client requests, watch events and fetches.
    var messages = 0.0

    /// Keys in range responses.
    var keysRead = 0.0

    /// Linearizable reads in the whole cluster, each of which needs the leader's confirmation.
    var confirmedReads = 0.0

    /// Log entries that the node stores.
    var entries = 0.0
    var journalBytes = 0.0

    /// Record batches that the node stores, which it later writes to segments too.
    var recordBytes = 0.0
    var clientReceived = 0.0
    var clientSent = 0.0
    var peerReceived = 0.0
    var peerSent = 0.0

    /// The traffic of `workload` while it runs at `rate` operations per second.
    init(_ workload: Workload, rate: Double, on topology: Topology, _ role: Role) {
        if workload.usesKeys { addKeys(of: workload, rate: rate, topology, role) }
        let shares = workload.shares(of: role, on: topology) {
            workload.share(of: $0) * $0.batchBytes
        }
        for (topic, share) in zip(workload.topics, shares) {
            add(topic, batches: rate * workload.share(of: topic), share, topology)
        }
    }

    private mutating func addKeys(
        of workload: Workload,
        rate total: Double,
        _ topology: Topology,
        _ role: Role
    ) {
        func rate(_ operation: Workload.Operation) -> Double {
            total * workload.share(of: operation)
        }
        let keys = workload.keys
        let (key, value) = (Double(keys.keyBytes), keys.valueBytes.mean)
        let writes = rate(.put) + rate(.txn) + rate(.delete)
        let reads = rate(.get) + rate(.range)
        // A transaction names its key twice.
        let commands = writes * key + (rate(.put) + rate(.txn)) * value + rate(.txn) * (key + 22)
        let found = rate(.get) + rate(.range) * Double(min(keys.rangeLimit, keys.count))
        let watchers = Double(keys.watchers)
        let received =
            commands + (reads + rate(.range)) * key + (writes + reads) * Framing.etcdRequest
        let changes = commands + writes * (Framing.keyValue + Framing.etcdResponse / 2)
        let sent =
            (writes + reads) * Framing.etcdResponse + found * (key + value + Framing.keyValue)
            + watchers * changes

        // Clients are spread evenly, and a node that does not lead forwards their writes.
        let front = 1 / topology.live
        let copies = topology.copies(of: keys)
        let holds = role == .mean ? copies / topology.live : 1
        let leads = role == .mean ? 1 / topology.live : 1
        let replicated = commands + writes * Framing.peerEntry
        let relayed = (sent + received - commands) * (1 - copies / topology.live) * front
        messages += (writes + reads + watchers * writes) * front
        keysRead += found * front
        confirmedReads += keys.isSerializable ? 0 : reads
        entries += writes * holds
        journalBytes += (commands + writes * Framing.journalEntry) * holds
        clientReceived += received * front
        clientSent += sent * front
        let followed = role == .mean ? holds - leads + leads * (1 - front) : min(1, copies - 1)
        peerReceived += replicated * followed + relayed
        peerSent += replicated * (leads * (copies - 1) + front * (1 - leads)) + relayed
    }

    private mutating func add(
        _ topic: Workload.Topic,
        batches: Double,
        _ share: (leads: Double, holds: Double),
        _ topology: Topology
    ) {
        let copies = topology.copies(of: topic)
        let bytes = batches * topic.batchBytes
        let requests = batches * Double(1 + topic.groups) * share.leads
        let replicated = bytes + batches * Framing.peerEntry
        messages += requests
        entries += batches * share.holds
        journalBytes += (bytes + batches * Framing.journalEntry) * share.holds
        recordBytes += bytes * share.holds
        clientReceived += bytes * share.leads + requests * Framing.kafkaMessage
        clientSent += bytes * Double(topic.groups) * share.leads + requests * Framing.kafkaMessage
        peerReceived += replicated * share.holds * max(0, copies - 1) / copies
        peerSent += replicated * share.leads * max(0, copies - 1)
    }
}

extension Workload {
    /// For each topic, the parts that a node leads and stores.
    ///
    /// The balancer does not put the surplus of every topic on one node, so the busiest node has only
    /// that of the topic where it weighs most.
    func shares(
        of role: NodeTraffic.Role,
        on topology: Topology,
        weight: (Topic) -> Double
    ) -> [(leads: Double, holds: Double)] {
        var shares = topics.map {
            (leads: 1 / topology.live, holds: topology.copies(of: $0) / topology.live)
        }
        guard role == .busiest else { return shares }
        let busiest = topics.map { topology.busiestShares(of: $0) }
        let surpluses = topics.indices.map { index -> Double in
            let (most, mean) = (busiest[index], shares[index])
            return weight(topics[index]) * (most.leads - mean.leads + most.holds - mean.holds)
        }
        if let index = topics.indices.max(by: { surpluses[$0] < surpluses[$1] }) {
            shares[index] = busiest[index]
        }
        return shares
    }
}
