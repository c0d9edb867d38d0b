public import MartletModel

/// How a group has moved from members to members, and whether it does now.
public struct ReplicaMoves: Sendable, Equatable {
    /// Begun and concluded ones; by it a node that has given its replica away knows whether it is to
    /// have another.
    public var changes: UInt64 = 0

    /// Who was to hold the group before the move that is under way; nobody if none is.
    public var origin: [NodeID] = []

    /// Who else may hold something of it until the move is concluded.
    public var leaving: [NodeID] = []

    public init() {}

    public var areUnderWay: Bool { !origin.isEmpty }

    /// The change that is under way, by its number; nil if none is.
    public var current: UInt64? { areUnderWay ? changes : nil }

    /// A member has gone for good; the last of an origin stays in it, as the move goes on.
    mutating func forget(_ node: NodeID) {
        leaving.removeAll { $0 == node }
        if origin != [node] { origin.removeAll { $0 == node } }
    }
}

/// How fast a node may send copies of groups to those who are to hold them, all copies together.
public struct CopyThrottle: Sendable, Equatable {
    /// All nodes that have no throttle of their own, if it is zero.
    public var node: NodeID

    /// As the node's settings have it, if it is nil.
    public var bytesPerSecond: UInt64?

    public init(node: NodeID, bytesPerSecond: UInt64?) {
        self.node = node
        self.bytesPerSecond = bytesPerSecond
    }
}

extension MetadataImage {
    /// Bytes a second; nil if nobody said.
    public func throttle(of node: NodeID) -> UInt64? {
        let found = throttles.first { $0.node == node } ?? throttles.first { $0.node == NodeID(0) }
        return found?.bytesPerSecond
    }

    /// Whether a group can be on these, the first of which is to lead.
    func canPlace(on nodes: [NodeID]) -> Bool {
        !nodes.isEmpty && nodes.allSatisfy(stayingVoters.contains)
            && Set(nodes).count == nodes.count
    }
}

extension Controller {
    mutating func throttleCopies(_ throttle: CopyThrottle) -> MetadataDelta {
        guard throttle.node == NodeID(0) || image.member(throttle.node) != nil else {
            return .refused(.memberNotFound(throttle.node))
        }
        image.throttles.removeAll { $0.node == throttle.node }
        if throttle.bytesPerSecond != nil { image.throttles.put(throttle, by: \.node) }
        return .copiesThrottled
    }
}

extension ReplicatedGroup {
    /// Everybody who may hold something of it, first those who are to.
    public var holders: [NodeID] { replicas + moves.leaving }

    /// The replicas that are known to have the data: during a move, those from before it.
    public var establishedReplicas: [NodeID] { moves.areUnderWay ? moves.origin : replicas }

    /// Who is to hold it and did not before the move.
    public var arriving: [NodeID] {
        moves.areUnderWay ? replicas.filter { !moves.origin.contains($0) } : []
    }

    /// A move may be sent elsewhere while it is under way; called off, it goes back to its origin.
    mutating func move(to target: [NodeID]) {
        guard moves.areUnderWay || target.sorted() != replicas.sorted() else {
            // Another is to lead; nothing moves.
            return replicas = target
        }
        let holders = holders
        if !moves.areUnderWay { moves.origin = replicas }
        moves.leaving = holders.filter { !target.contains($0) }
        moves.changes += 1
        replicas = target
    }

    mutating func concludeMove() {
        moves.origin = []
        moves.leaving = []
        moves.changes += 1
        // Until one of them has left, the log need not say who votes.
        if !founders.allSatisfy(replicas.contains) { founders = [] }
    }
}

// Partitions that are moved. What is recorded is where they are to be; the group's leader brings it there
// by joint consensus, as it does when members change, and then says so.
extension Controller {
    mutating func movePartition(
        _ partition: Int,
        of name: String,
        to replicas: [NodeID]
    ) -> MetadataDelta {
        guard let topic = image.topic(named: name), topic.partitions.indices.contains(partition)
        else { return .refused(.partitionNotFound(topic: name, partition: partition)) }
        let target = replicas.isEmpty ? topic.partitions[partition].moves.origin : replicas
        guard !target.isEmpty else { return .refused(.notMoving) }
        guard image.canPlace(on: target) else { return .refused(.placementUnsound) }
        if !replicas.isEmpty, let problem = image.problem(assigning: target, under: topic.policy) {
            return .refused(.placement(problem))
        }
        let isChange = topic.partitions[partition].replicas != target
        let assignedCount = image.isPlacementEnabled ? target.count : nil
        let moved = image.update(partition, of: topic) {
            $0.assignedCount = assignedCount
            if isChange { $0.move(to: target) }
        }
        return isChange ? .replicas(moved, partition: partition) : .unchanged
    }

    /// Said twice, or of a move that has been sent elsewhere meanwhile, it changes nothing: be it that the
    /// group is to go there again.
    mutating func concludeMove(of group: GroupID, _ change: UInt64) -> MetadataDelta {
        if let (topic, partition) = image.partition(of: group) {
            guard topic.partitions[partition].moves.current == change else { return .unchanged }
            let moved = image.update(partition, of: topic) { $0.concludeMove() }
            return .replicas(moved, partition: partition)
        }
        if let placed = image.keyspace(of: group)?.placed, placed.moves.current == change {
            image.update(group) { $0.concludeMove() }
            return .groupsMoved([group])
        }
        guard let index = image.coordinators.firstIndex(where: { $0.group == group }),
            image.coordinators[index].moves.current == change
        else { return .unchanged }
        image.coordinators[index].concludeMove()
        return .coordinators([image.coordinators[index]])
    }
}
