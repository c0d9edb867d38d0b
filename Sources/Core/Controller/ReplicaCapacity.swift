public import MartletModel

// A node holds only as many replicas as its memory has room for, and registers that number. The proposer of
// a record copies the numbers into it. Every replica therefore reaches the same decision, and concurrent
// creations are counted in log order.

/// The most replicas of partitions, coordinators and keyspaces that one node is to hold.
public struct ReplicaCapacity: Sendable, Equatable {
    public var node: NodeID
    public var replicas: Int

    public init(node: NodeID, replicas: Int) {
        self.node = node
        self.replicas = replicas
    }
}

/// Why a record was rejected: it would take a node above its capacity.
public struct ReplicaExcess: Sendable, Equatable, CustomStringConvertible {
    /// The node's name.
    public let node: String

    /// The replicas that the node would hold.
    public let needed: Int
    public let capacity: Int

    /// The cause and the fix, for clients.
    public var description: String {
        "node \(node) would hold \(needed) replicas of partitions and keyspaces, but its memory budget "
            + "has room for \(capacity): delete topics or keyspaces, add nodes, or restart \(node) "
            + "with more memory (--memory or its cgroup limit)"
    }
}

extension ClusterRecord {
    /// Whether the record is a client's request that can add replicas to a node.
    ///
    /// The default keyspace, coordinators and the moves of a member's removal are never rejected.
    public var isSubjectToCapacity: Bool {
        switch self {
        case .topicCreated, .partitionsAdded, .partitionMoved, .placedKeyspaceCreated,
            .tenancyChanged(.tenantCreated):
            true
        case .keyspaceCreated(let name): name != KeyspaceName.ofDefault
        case .withFields(_, let record): record.isSubjectToCapacity
        case _: false
        }
    }
}

extension MetadataImage {
    /// The replicas that a member holds or is to hold, including those that are moving away from it.
    public func replicaCount(on node: NodeID) -> Int {
        loads[node].holds + loads[node].leaving + keyspaceTable.replicaCount(on: node)
    }

    /// Returns the record to propose so that the capacities that nodes have registered are enforced.
    public func addingCapacities(to record: ClusterRecord) -> ClusterRecord {
        let capacities = nodes.compactMap { node in
            node.replicaCapacity.map { ReplicaCapacity(node: node.id, replicas: $0) }
        }
        guard record.isSubjectToCapacity, !capacities.isEmpty else { return record }
        return .withCapacities(capacities, record)
    }

    /// Returns what a record would change if it were proposed and applied next.
    public func preview(_ record: ClusterRecord) -> MetadataDelta {
        if let refusal = lookalikeRefusal(of: record) { return .refused(refusal) }
        var controller = Controller(image: self)
        return controller.apply(addingCapacities(to: record))
    }

    /// Returns the first node that has gained replicas since `former` and is above its capacity.
    ///
    /// A node that was already above it does not block changes that add nothing to it.
    func excess(over capacities: [ReplicaCapacity], since former: MetadataImage) -> ReplicaExcess? {
        for capacity in capacities where member(capacity.node) != nil {
            let needed = replicaCount(on: capacity.node)
            if needed > max(capacity.replicas, former.replicaCount(on: capacity.node)) {
                let name = node(capacity.node)?.name ?? capacity.node.hex
                return ReplicaExcess(node: name, needed: needed, capacity: capacity.replicas)
            }
        }
        return nil
    }
}
