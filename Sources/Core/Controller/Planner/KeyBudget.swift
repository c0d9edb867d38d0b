internal import MartletModel

/// The memory that each node has left for keyspaces while a plan is made (ADR 70).
public struct KeyBudget {
    /// What a service's decoded view counts for on every node, as a multiple of its keyspace's size.
    public static let viewFactor = 2

    private var sizes: [GroupID: Int] = [:]

    /// By the node's index in the topology.
    private var room: [Int]

    /// A node's budget for keys: 3/8 of its memory, of which it registers 1/4 in units of 8 KiB.
    public static func limitBytes(replicaCapacity: Int) -> Int {
        min(replicaCapacity, 1 << 40) * (12 << 10)
    }

    /// A keyspace that is moving counts on both its old and its new nodes.
    init(_ image: MetadataImage, _ topology: Topology, reportedSizes: [GroupID: Int]) {
        room = topology.nodes.map {
            Self.limitBytes(replicaCapacity: image.node($0.id)?.replicaCapacity ?? .max)
        }
        for keyspace in image.keyspaces {
            // The cap keeps a peer's absurd report from overflowing the sums.
            guard let size = reportedSizes[keyspace.group].map({ min($0, 1 << 42) }) else {
                continue
            }
            sizes[keyspace.group] = size
            let holders = keyspace.placed.map { $0.replicas + $0.establishedReplicas }
            let isSystem = KeyspaceName.isSystem(TenantName.localName(of: keyspace.name))
            for (index, node) in topology.nodes.enumerated() {
                if holders?.contains(node.id) != false { room[index] -= size }
                if isSystem { room[index] -= size * Self.viewFactor }
            }
        }
    }

    /// True for any group that is not a keyspace, or is too small to be reported.
    func fits(_ group: GroupID, on node: Int) -> Bool {
        sizes[group].map { $0 <= room[node] } ?? true
    }

    mutating func add(_ group: GroupID, to node: Int) { room[node] -= sizes[group] ?? 0 }
}
