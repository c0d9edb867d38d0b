internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeSettings

/// The nodes of a run, and what an outside observer can tell about them.
final class Cluster: SimulationComponent {
    let context: SimulationContext
    let nodes: [SimulatedNode]
    private let nodesByID: [NodeID: SimulatedNode]

    init(_ context: SimulationContext) {
        self.context = context
        nodes = (0..<context.options.nodes).map {
            SimulatedNode(index: $0, options: context.options)
        }
        nodesByID = Dictionary(uniqueKeysWithValues: nodes.map { ($0.id, $0) })
    }

    /// The nodes that form the cluster at the start.
    ///
    /// The others are spares until they are added.
    var founders: ArraySlice<SimulatedNode> { nodes.prefix(options.founders) }

    /// The shards of all running nodes.
    var shards: [ShardHost] { nodes.flatMap { $0.process?.shards ?? [] } }

    var awakeNodes: [SimulatedNode] { nodes.filter { $0.isAwake(at: now) } }

    /// The nodes that clients connect to, which includes former members until the faults end.
    var reachableNodes: [SimulatedNode] {
        nodes.filter { $0.isRunning && !$0.isLeftBroken && (isFaulty || isMember($0)) }
    }

    /// The members that must recover after the faults end.
    var healedMembers: [SimulatedNode] { nodes.filter { !$0.isLeftBroken && isMember($0) } }

    /// Whether any file was ever corrupted.
    var hadCorruption: Bool { nodes.flatMap(\.volumes).contains { !$0.corruptedPaths.isEmpty } }

    /// The metadata on the leader of the control group.
    var leaderMetadata: MetadataImage? { leader(of: .control)?.metadata }

    func node(_ id: NodeID) -> SimulatedNode? { nodesByID[id] }

    func node(named host: some StringProtocol) -> SimulatedNode? {
        nodes.first { $0.hostName == host }
    }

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

    /// Has a node propose a record to the control group, without waiting for the outcome.
    func propose(_ record: ClusterRecord, on node: SimulatedNode) {
        log("node \(node.id) proposes \(record)")
        node.process?.home.call { $0.propose(record) }
    }

    /// Has the control group's leader propose a record, if it is awake.
    func propose(_ record: ClusterRecord) {
        if let leader = leader(of: .control), leader.isAwake(at: now) {
            propose(record, on: leader)
        }
    }

    func isMember(_ node: SimulatedNode) -> Bool {
        guard options.changesMembers else { return true }
        guard let image = leaderMetadata, image.isFounded else {
            return node.index < options.founders
        }
        return image.member(node.id) != nil
    }
}

extension SimulationOptions {
    static func hostName(ofNode index: Int) -> String { "node-\(index + 1)" }

    /// Founders derive their IDs from their names, and a spare is given the number in its name.
    func id(ofNode index: Int) -> NodeID {
        guard index < founders else { return NodeID(UInt64(index) + 1) }
        return NodeConfiguration.Member(name: Self.hostName(ofNode: index), peer: nil).id
    }

    var founderIDs: [NodeID] { (0..<founders).map(id(ofNode:)) }

    /// Replaces the founders' long IDs with the numbers in their names.
    func abbreviatingIDs(in text: String) -> String {
        zip(founderIDs, 1...).reduce(text) { $0.replacing("\($1.0.number)", with: "\($1.1)") }
    }
}
