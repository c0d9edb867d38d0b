internal import MartletModel

/// The members with their failure domains and availability, numbered from zero in ID order.
struct Topology {
    enum Liveness {
        case up
        case down

        /// Down for so long that its replicas are rebuilt elsewhere.
        case dead
    }

    struct Node {
        let id: NodeID

        /// The failure domain.
        ///
        /// Rack names are per region, and a node without a rack is a domain of its own.
        let rack: Int

        /// Like `rack`, except that a region's nodes without a rack share a number.
        let zone: Int
        let liveness: Liveness

        /// Whether it is a voting member that is not being removed.
        let isStaying: Bool
        let isDrained: Bool

        /// False only if the node is known to have no Kafka listener.
        let servesKafka: Bool

        /// Whether the node takes new replicas and leadership now.
        var isAvailable: Bool { liveness == .up && isStaying && !isDrained }
    }

    let nodes: [Node]

    /// By node.
    let regions: [String]

    /// See `MetadataImage.controlVoterLimit`.
    let voterLimit: Int

    /// A member that has not started counts as down.
    init(_ image: MetadataImage, down: [NodeID] = [], dead: [NodeID] = []) {
        var zones: [[String]: Int] = [:]
        var nodes: [Node] = []
        regions = image.members.map { image.region(of: $0.id) ?? "" }
        for (index, member) in image.members.enumerated() {
            let record = image.node(member.id)
            let rack = record?.rack ?? ""
            // A node that has yet to report its region is assumed to be with the others of its rack name.
            let region =
                image.region(of: member.id)
                ?? image.nodes.lazy.filter { !rack.isEmpty && $0.rack == rack }.compactMap {
                    image.region(of: $0.id)
                }.first
            let key = [region ?? "", rack]
            let zone = zones[key] ?? index
            zones[key] = zone
            let isDown = record == nil || down.contains(member.id)
            nodes.append(
                Node(
                    id: member.id,
                    rack: rack.isEmpty ? index : zone,
                    zone: zone,
                    liveness: dead.contains(member.id) ? .dead : isDown ? .down : .up,
                    isStaying: !member.isLearner && !image.isLeaving(member.id),
                    isDrained: image.isDrained(member.id),
                    servesKafka: record?.kafkaAddress.isEmpty != true
                )
            )
        }
        self.nodes = nodes
        voterLimit = image.controlVoterLimit
    }

    /// Nil for a node that is not a member.
    func index(of id: NodeID) -> Int? {
        var (low, high) = (0, nodes.count)
        while low < high {
            let middle = (low + high) / 2
            if nodes[middle].id.number < id.number { low = middle + 1 } else { high = middle }
        }
        return low < nodes.count && nodes[low].id == id ? low : nil
    }

    /// Omits nodes that are not members.
    func indexes(of ids: [NodeID]) -> [Int] {
        var indexes: [Int] = []
        indexes.reserveCapacity(ids.count)
        for id in ids { if let index = index(of: id) { indexes.append(index) } }
        return indexes
    }

    func ids(of indexes: [Int]) -> [NodeID] { indexes.map { nodes[$0].id } }

    /// The number of `replicas` in the rack of `node`, not counting `node` and `excluded`.
    func rackPeers(of node: Int, among replicas: [Int], excluding excluded: Int = -1) -> Int {
        var count = 0
        for other in replicas
        where other != node && other != excluded && nodes[other].rack == nodes[node].rack {
            count += 1
        }
        return count
    }
}
