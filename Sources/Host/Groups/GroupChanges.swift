internal import Controller
internal import Model

/// A group that the control group's log says there is.
struct WantedGroup {
    enum Kind {
        case keyspace
        case partition
        case coordinator
    }

    let id: GroupID
    let kind: Kind

    /// Who voted when it began, first who is to lead first.
    let founders: [NodeID]

    let placement: GroupPlacement

    /// How often its replicas have changed by request.
    let changes: UInt64

    /// Who was to hold it before the move that is under way.
    private let origin: [NodeID]

    /// In words, for complaints.
    let name: String

    init(_ keyspace: KeyspaceRecord, ledBy leader: NodeID?) {
        id = keyspace.group
        kind = .keyspace
        founders = keyspace.founders
        placement = GroupPlacement(plannedLeader: leader)
        changes = 0
        origin = []
        name = "keyspace \(keyspace.name)"
    }

    init(_ topic: TopicRecord, partition: Int) {
        self.init(topic.partitions[partition], .partition, "partition \(topic.name)/\(partition)")
    }

    init(coordinator: ReplicatedGroup) {
        self.init(coordinator, .coordinator, "coordinator \(coordinator.group)")
    }

    private init(_ group: ReplicatedGroup, _ kind: Kind, _ name: String) {
        id = group.group
        self.kind = kind
        founders = group.founders
        placement = GroupPlacement(
            replicas: group.replicas,
            move: group.moves.current,
            leaving: group.moves.leaving,
            plannedLeader: group.replicas.first
        )
        changes = group.moves.changes
        origin = group.moves.origin
        self.name = name
    }

    func isHeld(by node: NodeID) -> Bool {
        placement.replicas.map { $0.contains(node) || placement.leaving.contains(node) } ?? true
    }

    func isArriving(at node: NodeID) -> Bool { placement.move != nil && !origin.contains(node) }

    static func all(_ image: MetadataImage) -> [WantedGroup] {
        image.keyspaces.map { WantedGroup($0, ledBy: image.plannedLeader(of: $0)) }
            + image.topics.flatMap { topic in
                topic.partitions.indices.map { WantedGroup(topic, partition: $0) }
            }
            + image.coordinators.map { WantedGroup(coordinator: $0) }
    }
}

/// What the control group's log says of groups, until the shard has followed it.
struct GroupChanges {
    enum Change {
        /// `mayBeLost` says that the disk may have held it, and have lost it.
        case created(WantedGroup, mayBeLost: Bool)
        case dropped(GroupID)
    }

    var held = HeldReplicas()

    /// The end of the control group's log when the node started: what it says up to here, the node
    /// may have followed before.
    ///
    /// Of a damaged log it is not known before that is repaired.
    var knownIndex = LogIndex.zero

    /// Whether the control group has yet to apply some of that, so that where partitions and coordinators
    /// are to be is not known.
    ///
    /// The disk may be of a later time than the log has come to. A founder that has given its replica away
    /// would begin the group anew, with a vote and an empty log.
    private(set) var isInThePast = true

    /// From where on the log was not followed change by change, so that the whole image is to be
    /// compared: after the start, with a snapshot, and when members that came or went may have moved
    /// groups to this node.
    private var imageStart: LogIndex? = .zero

    private var changes: [Change] = []

    var areDue: Bool { imageStart != nil || !changes.isEmpty }

    mutating func note(_ delta: MetadataDelta?, at index: LogIndex) {
        switch delta {
        case .keyspace(let keyspace):
            create([WantedGroup(keyspace, ledBy: keyspace.founders.first)], at: index)
        case .keyspaceDropped(let keyspace): changes.append(.dropped(keyspace.group))
        case .topic(let topic, let first):
            let places = topic.partitions.indices[first...]
            create(places.map { WantedGroup(topic, partition: $0) }, at: index)
        case .topicDropped(let topic):
            changes += topic.partitions.map { .dropped($0.group) }
        case .replicas(let topic, let partition):
            create([WantedGroup(topic, partition: partition)], at: index)
        case .coordinators(let groups):
            create(groups.map { WantedGroup(coordinator: $0) }, at: index)
        case .members: compareImage(from: index)
        case .unchanged, .node, .topicConfigured, .user, .userDropped, .copiesThrottled,
            .groupConfigured, .clusterConfigured,
            .leadersWanted, .refused,
            nil:
            return
        }
    }

    private mutating func create(_ groups: [WantedGroup], at index: LogIndex) {
        let mayBeLost = mayBeLost(at: index)
        let isPast = isInThePast && index <= knownIndex
        changes += groups.filter { !isPast || $0.placement.replicas == nil }
            .map { .created($0, mayBeLost: mayBeLost) }
    }

    /// What was left out so far is taken from the image.
    mutating func reachPresent() {
        isInThePast = false
        compareImage(from: .zero)
    }

    /// An image stands for all that the log has said since `index`.
    mutating func compareImage(from index: LogIndex) {
        imageStart = min(imageStart ?? index, index)
    }

    func mayBeLost(at index: LogIndex) -> Bool { held.disk.isJournalDamaged && index <= knownIndex }

    mutating func takeAll() -> [Change] {
        defer { changes = [] }
        return changes
    }

    /// Where the image to be compared begins; nil if there is none.
    mutating func takeImage() -> LogIndex? {
        defer { imageStart = nil }
        return imageStart
    }
}
