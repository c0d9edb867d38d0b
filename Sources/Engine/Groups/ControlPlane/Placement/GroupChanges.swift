public import MartletController
public import MartletModel
public import MartletStorage

/// A group that the metadata says exists.
public struct WantedGroup: Sendable {
    public enum Kind: Sendable {
        case keyspace
        case partition
        case coordinator
    }

    public let id: GroupID
    public let kind: Kind

    /// The group's first voters, beginning with its first leader.
    public let founders: [NodeID]

    public let placement: GroupPlacement

    /// The number of times that its replicas have been reassigned.
    public let changes: UInt64

    /// The holders before the current move.
    private let origin: [NodeID]

    /// A description for error messages.
    public let name: String

    public init(_ keyspace: KeyspaceRecord, in image: MetadataImage) {
        let name = KeyspaceName.title(of: keyspace.name)
        if let group = keyspace.placed {
            self.init(group, .keyspace, name, in: image)
        } else {
            self.init(everywhere: keyspace, name, ledBy: image.plannedLeader(of: keyspace))
        }
    }

    init(_ topic: TopicRecord, partition: Int, in image: MetadataImage) {
        self.init(
            topic.partitions[partition],
            .partition,
            "partition \(topic.name)/\(partition)",
            in: image
        )
    }

    init(coordinator: ReplicatedGroup, in image: MetadataImage) {
        self.init(coordinator, .coordinator, "coordinator \(coordinator.group)", in: image)
    }

    init?(_ group: GroupID, in image: MetadataImage) {
        if let (topic, partition) = image.partition(of: group) {
            self.init(topic, partition: partition, in: image)
        } else if let keyspace = image.keyspace(of: group) {
            self.init(keyspace, in: image)
        } else if let coordinator = image.replicatedGroup(group) {
            self.init(coordinator: coordinator, in: image)
        } else {
            return nil
        }
    }

    private init(everywhere keyspace: KeyspaceRecord, _ name: String, ledBy leader: NodeID?) {
        id = keyspace.group
        kind = .keyspace
        founders = keyspace.founders
        placement = GroupPlacement(plannedLeader: leader)
        changes = 0
        origin = []
        self.name = name
    }

    private init(_ group: ReplicatedGroup, _ kind: Kind, _ name: String, in image: MetadataImage) {
        id = group.group
        self.kind = kind
        founders = group.founders
        placement = GroupPlacement(
            replicas: group.replicas,
            move: group.moves.current,
            leaving: group.moves.leaving,
            plannedLeader: image.preferredLeader(of: group)
        )
        changes = group.moves.changes
        origin = group.moves.origin
        self.name = name
    }

    public func isHeld(by node: NodeID) -> Bool {
        placement.replicas.map { $0.contains(node) || placement.leaving.contains(node) } ?? true
    }

    public func isArriving(at node: NodeID) -> Bool {
        placement.move != nil && !origin.contains(node)
    }

    public static func all(_ image: MetadataImage) -> [WantedGroup] {
        image.keyspaces.map { WantedGroup($0, in: image) }
            + image.topics.flatMap { topic in
                topic.partitions.indices.map { WantedGroup(topic, partition: $0, in: image) }
            }
            + image.coordinators.map { WantedGroup(coordinator: $0, in: image) }
    }
}

/// Changes to the set of groups that a shard has yet to follow.
public struct GroupChanges: Sendable {
    public enum Change: Sendable {
        /// The group was created or reassigned by the control entry at the index.
        case wanted(WantedGroup, at: LogIndex)

        case dropped(GroupID)

        var group: GroupID {
            switch self {
            case .wanted(let group, _): group.id
            case .dropped(let group): group
            }
        }
    }

    /// In log order.
    public private(set) var changes: [Change] = []

    /// If set, the entries from this index on were not all followed one by one, and the shard must then
    /// compare its groups with the whole image.
    public private(set) var imageStart: LogIndex?

    public var isEmpty: Bool { imageStart == nil && changes.isEmpty }

    mutating func add(_ change: Change) { changes.append(change) }

    mutating func add(_ other: GroupChanges) {
        changes += other.changes
        if let index = other.imageStart { compareImage(from: index) }
    }

    mutating func compareImage(from index: LogIndex) {
        imageStart = min(imageStart ?? index, index)
    }

    /// The changes that a control entry has made to individual groups.
    static func changes(
        in delta: MetadataDelta,
        of image: MetadataImage,
        at index: LogIndex
    ) -> [Change] {
        switch delta {
        case .keyspace(let keyspace):
            [.wanted(WantedGroup(keyspace, in: image), at: index)]
        case .keyspaceDropped(let keyspace): [.dropped(keyspace.group)]
        case .topic(let topic, let first):
            topic.partitions.indices[first...].map {
                .wanted(WantedGroup(topic, partition: $0, in: image), at: index)
            }
        case .topicDropped(let topic): topic.partitions.map { .dropped($0.group) }
        case .tenantDeleted(let groups): groups.map { .dropped($0) }
        case .replicas(let topic, let partition):
            [.wanted(WantedGroup(topic, partition: partition, in: image), at: index)]
        case .coordinators(let groups):
            groups.map { .wanted(WantedGroup(coordinator: $0, in: image), at: index) }
        case .groupsMoved(let groups):
            groups.compactMap { WantedGroup($0, in: image) }.map { .wanted($0, at: index) }
        case .members, .unchanged, .node, .topicConfigured, .user, .userDropped, .copiesThrottled,
            .groupConfigured, .clusterConfigured, .leadersWanted, .policyChanged, .tenancyChanged,
            .cacheChanged, .trashChanged, .aclsDeleted, .refused:
            []
        }
    }
}
