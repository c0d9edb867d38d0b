public import MartletModel

/// The metadata about nodes that placement needs.
///
/// Its presence in an image selects `ReplicaPlacer` instead of `ReplicaPlanner`.
public struct PlacementState: Sendable, Equatable {
    public struct Location: Sendable, Equatable {
        public var node: NodeID

        /// Empty for a node in no region.
        public var region: String

        public init(node: NodeID, region: String) {
            self.node = node
            self.region = region
        }
    }

    /// The members that have reported their region, sorted by node.
    public var locations: [Location]

    /// Sorted.
    public var drained: [NodeID]

    /// Sorted; see `MetadataImage.controlVoters`.
    public var controlVoters: [NodeID]

    public init(locations: [Location] = [], drained: [NodeID] = [], controlVoters: [NodeID] = []) {
        self.locations = locations
        self.drained = drained
        self.controlVoters = controlVoters
    }

    mutating func forget(_ node: NodeID) {
        locations.removeAll { $0.node == node }
        drained.removeAll { $0 == node }
    }
}

extension MetadataImage {
    /// Whether the reconciler and the placement rules are in effect.
    public var isPlacementEnabled: Bool { placement != nil }

    /// The node's region: empty if it is in none, nil if it has not reported one yet.
    public func region(of node: NodeID) -> String? {
        placement?.locations.first { $0.node == node }?.region
    }

    public func isDrained(_ node: NodeID) -> Bool { placement?.drained.contains(node) ?? false }

    /// The members that are to vote in the groups that every member holds, sorted.
    ///
    /// All other members are learners in those groups.
    public var controlVoters: [NodeID] { placement?.controlVoters ?? votingMembers }

    /// The first replica that is not drained.
    public func preferredLeader(of group: ReplicatedGroup) -> NodeID? {
        group.replicas.first { !isDrained($0) } ?? group.replicas.first
    }

    /// Whether a keyspace belongs on a subset of the members.
    public func needsPlacement(_ keyspace: KeyspaceRecord) -> Bool {
        isPlacementEnabled && keyspace.group != .defaultKeyspace
            && (keyspace.policy != PlacementPolicy() || keyspace.partition != nil
                || members.count { !$0.isLearner } > controlVoterLimit)
    }

    /// A group's name for operators, such as `orders/3`, `keyspace jobs` or `coordinator 2`.
    public func name(of group: GroupID) -> String {
        if let (topic, partition) = partition(of: group) { return "\(topic.name)/\(partition)" }
        if let keyspace = keyspace(of: group) { return KeyspaceName.title(of: keyspace.name) }
        if let index = coordinators.firstIndex(where: { $0.group == group }) {
            return "coordinator \(index)"
        }
        return group == .control ? "control group" : "group \(group)"
    }
}
