internal import MartletController
internal import MartletGroups
internal import MartletModel

/// The nodes of a run, and what an outside observer can tell about them.
final class Cluster: SimulationComponent {
    let context: SimulationContext
    let nodes: [SimulatedNode]

    init(_ context: SimulationContext) {
        self.context = context
        nodes = (0..<context.options.nodes).map {
            SimulatedNode(index: $0, options: context.options)
        }
    }

    /// The nodes that form the cluster at the start.
    ///
    /// The others are spares until they are added.
    var founders: ArraySlice<SimulatedNode> { nodes.prefix(options.founders) }

    var awakeNodes: [SimulatedNode] { nodes.filter { $0.isAwake(at: now) } }

    /// The nodes that clients connect to, which includes former members until the faults end.
    var reachableNodes: [SimulatedNode] {
        nodes.filter { $0.isRunning && !$0.isLeftBroken && (isFaulty || isMember($0)) }
    }

    /// The members that must recover after the faults end.
    var healedMembers: [SimulatedNode] { nodes.filter { !$0.isLeftBroken && isMember($0) } }

    /// The metadata on the leader of the control group.
    var leaderMetadata: MetadataImage? { leader(of: .control)?.metadata }

    func node(_ id: NodeID) -> SimulatedNode? { nodes.first { $0.id == id } }

    /// The node that leads the group in the highest term.
    func leader(of group: GroupID) -> SimulatedNode? {
        var found: (node: SimulatedNode, term: Term)?
        for node in nodes {
            guard let status = node.status(group), status.isLeader,
                status.term > found?.term ?? .zero
            else { continue }
            found = (node, status.term)
        }
        return found?.node
    }

    func isMember(_ node: SimulatedNode) -> Bool {
        guard options.changesMembers else { return true }
        guard let image = leaderMetadata, image.isFounded else {
            return node.index < options.founders
        }
        return image.member(node.id) != nil
    }
}

extension SimulatedNode {
    var hostName: String { "node-\(id)" }
    var peerURL: String { "http://\(hostName):2380" }
}
