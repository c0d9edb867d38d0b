public import MartletModel

/// The cluster's metadata at one index of the control group's log.
///
/// Copies share their topics and keyspaces, so holding one does not make the next change expensive.
/// Only `Controller.apply` changes the replicated image; the setters are for reading a snapshot.
public struct MetadataImage: Sendable, Equatable {
    /// Sorted by ID.
    public var nodes: [NodeRecord]

    private(set) var keyspaceTable = KeyspaceTable()

    /// Nil until the first placement record.
    public var placement: PlacementState?

    /// Sorted by ID; none until the first leader has said who founded the cluster.
    public var members: [MemberRecord]

    /// Members that are handing over their replicas before removal, sorted by ID.
    public var leavingMembers: [LeavingMember] = []

    /// Former members, the last removed last.
    public var removed: [FormerMember]

    var topicTable = TopicTable()

    /// The groups of consumers' offsets and transactions; none before Kafka's clients came.
    public var coordinators: [ReplicatedGroup] {
        didSet {
            loads.remove(oldValue)
            loads.add(coordinators)
        }
    }

    /// Of `topics` and `coordinators`.
    var loads: ReplicaLoads

    /// Consumer groups that override at least one setting, sorted by group ID.
    public var groupConfigs: [GroupConfig] = []

    /// The cluster settings that differ from the built-in defaults, sorted by name.
    public var clusterSettings: [TopicSetting] = []

    /// Who may log in to Kafka's port.
    public var users: UserTable

    public var tenancy = Tenancy()

    public var cache = CacheOwnership()

    public var trash = Trash()

    /// Sorted by node.
    public var throttles: [CopyThrottle] = []

    /// The last group that was given, to a keyspace, a partition or a coordinator.
    public var lastGroup: GroupID

    /// The highest number that a node was given for Kafka's clients.
    public var lastBroker: BrokerID

    /// Those of the cluster as a whole.
    public var tagged = TaggedFields()

    public init(
        nodes: [NodeRecord] = [],
        keyspaces: some Sequence<KeyspaceRecord> = [],
        members: [MemberRecord] = [],
        removed: [FormerMember] = [],
        lastGroup: GroupID = .lastReserved,
        topics: some Sequence<TopicRecord> = [],
        coordinators: [ReplicatedGroup] = [],
        lastBroker: BrokerID = BrokerID(0),
        users: UserTable = UserTable()
    ) {
        self.nodes = nodes.sorted { $0.id < $1.id }
        self.members = members.sorted { $0.id < $1.id }
        self.removed = removed
        self.lastGroup = max(lastGroup, .lastReserved)
        self.coordinators = coordinators
        self.lastBroker = lastBroker
        self.users = users
        loads = ReplicaLoads(coordinators)
        for keyspace in keyspaces { put(keyspace) }
        for topic in topics { put(topic) }
    }

    /// Gives the placed groups the moves that a snapshot has for them.
    public mutating func restore(_ moves: [GroupID: ReplicaMoves]) {
        guard !moves.isEmpty else { return }
        updatePlacedGroups { $0.moves = moves[$0.group] ?? $0.moves }
    }

    public func node(_ id: NodeID) -> NodeRecord? { nodes.first { $0.id == id } }

    /// Sorted by name, including those in the trash.
    public var keyspaces: SortedRecords<KeyspaceRecord> { keyspaceTable.byName }

    public func keyspace(of group: GroupID) -> KeyspaceRecord? { keyspaceTable[group] }

    public func keyspace(named name: String) -> KeyspaceRecord? {
        keyspaces[key: name]
    }

    /// With the number that it has, or the next.
    mutating func register(_ node: NodeRecord) -> NodeRecord {
        var node = node
        if let known = self.node(node.id), known.broker != .none {
            node.broker = known.broker
        } else {
            lastBroker = BrokerID(lastBroker.number + 1)
            node.broker = lastBroker
        }
        nodes.put(node, by: \.id)
        return node
    }

    mutating func forget(_ node: NodeID) { nodes.removeAll { $0.id == node } }

    public mutating func put(_ keyspace: KeyspaceRecord) { keyspaceTable.put(keyspace) }

    mutating func drop(_ keyspace: KeyspaceRecord) { keyspaceTable.remove(keyspace.name) }

    mutating func takeGroup() -> GroupID {
        lastGroup = GroupID(lastGroup.number + 1)
        return lastGroup
    }

    /// Leaves the next group and broker IDs unused, because a lost part of the log may have assigned them.
    public mutating func skip(groups: UInt64, brokers: Int32) {
        lastGroup = GroupID(lastGroup.number + groups)
        lastBroker = BrokerID(lastBroker.number + brokers)
    }

    /// Skips tenant IDs too, except before the first tenant, whose ID changes how names are read.
    public mutating func skip(tenants: UInt32) {
        guard tenancy.hasHadTenants, tenancy.lastID.number < .max - tenants else { return }
        tenancy.lastID = TenantID(tenancy.lastID.number + tenants)
    }

    /// Whether this group was given to something, whether that still is or not.
    public func hasGiven(_ group: GroupID) -> Bool { group > .lastReserved && group <= lastGroup }
}
