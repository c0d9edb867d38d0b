public import Model

/// A step of a member's removal; the raw values are on disk.
public enum RemovalStep: UInt8, Sendable {
    /// Starts moving the member's replicas away, unless one of its groups has no live majority.
    case begin = 0

    /// Like `begin`, but accepts the loss of such groups, and removes a member that is down at once.
    case force = 1

    /// Removes the member if `MetadataImage.canFinishRemoval` holds; proposed by the control leader.
    case finish = 2

    /// Keeps the member, and moves back the replicas that have not left it yet.
    case cancel = 3
}

/// A member that is handing over its replicas, and still votes and serves clients.
public struct LeavingMember: Sendable, Equatable {
    public let id: NodeID

    /// Whether the operator accepted the loss of groups without a live majority.
    public let isForced: Bool

    public init(id: NodeID, isForced: Bool) {
        self.id = id
        self.isForced = isForced
    }
}

extension MetadataImage {
    /// The partitions and coordinators that have a replica on the node, or have not finished replacing one.
    public func placedGroups(on node: NodeID) -> [ReplicatedGroup] {
        placedGroups.filter { $0.holders.contains(node) }
    }

    /// The names of the node's partitions and coordinators that have no live majority.
    public func groupsWithoutMajority(on node: NodeID, down: [NodeID]) -> [String] {
        func indices(in groups: [ReplicatedGroup]) -> [Int] {
            groups.indices.filter {
                groups[$0].holders.contains(node) && !hasMajority(groups[$0], down: down)
            }
        }
        let partitions = topics.flatMap { topic in
            indices(in: topic.partitions).map { "\(topic.name)/\($0)" }
        }
        return partitions + indices(in: coordinators).map { "coordinator \($0)" }
    }

    /// Whether a majority of the replicas that have the group's data is on live members.
    public func hasMajority(_ group: ReplicatedGroup, down: [NodeID]) -> Bool {
        hasMajority(group.establishedReplicas, down: down)
    }

    /// Whether a leaving member has nothing left that it could hand over.
    ///
    /// A member that is down can hand over nothing. It may go before its replicas are rebuilt, provided
    /// that it is the only missing replica of each of its groups and they keep a majority.
    public func canFinishRemoval(of member: LeavingMember, down: [NodeID]) -> Bool {
        let remaining = votingMembers.filter { $0 != member.id }
        guard hasMajority(remaining, down: down) else { return false }
        return placedGroups(on: member.id).allSatisfy { group in
            let isAvailable = hasMajority(group, down: down)
            guard down.contains(member.id) else { return member.isForced && !isAvailable }
            return isAvailable
                && group.holders.allSatisfy { $0 == member.id || isUp($0, down: down) }
        }
    }

    private func hasMajority(_ nodes: [NodeID], down: [NodeID]) -> Bool {
        nodes.count { isUp($0, down: down) } > nodes.count / 2
    }

    private func isUp(_ node: NodeID, down: [NodeID]) -> Bool {
        member(node) != nil && !down.contains(node)
    }
}

// A removal turns each of the member's replicas into an ordinary move, and ends when those are concluded.
extension Controller {
    mutating func advanceRemoval(
        of id: NodeID,
        by step: RemovalStep,
        down: [NodeID]
    ) -> MetadataDelta {
        guard image.member(id) != nil else { return .refused(.memberNotFound(id)) }
        switch step {
        case .begin, .force:
            return beginRemoval(LeavingMember(id: id, isForced: step == .force), down: down)
        case .finish: return finishRemoval(of: id, down: down)
        case .cancel: return cancelRemoval(of: id)
        }
    }

    private mutating func beginRemoval(_ member: LeavingMember, down: [NodeID]) -> MetadataDelta {
        let id = member.id
        guard image.stayingVoters != [id] else { return .refused(.lastVoter(id)) }
        let lost = image.groupsWithoutMajority(on: id, down: down)
        guard lost.isEmpty || member.isForced else { return .refused(.removalLosesData(lost)) }
        image.leavingMembers.put(member, by: \.id)
        var planner = ReplicaPlanner(image, down: down)
        image.updatePlacedGroups { group in
            guard group.replicas.contains(id) else { return }
            group.move(to: planner.replicas(of: group, without: id))
        }
        if image.placedGroups(on: id).isEmpty || member.isForced && down.contains(id) {
            image.remove(id)
        }
        return .members
    }

    private mutating func finishRemoval(of id: NodeID, down: [NodeID]) -> MetadataDelta {
        guard let member = image.leavingMembers.first(where: { $0.id == id }),
            image.canFinishRemoval(of: member, down: down)
        else { return .unchanged }
        image.remove(id)
        return .members
    }

    private mutating func cancelRemoval(of id: NodeID) -> MetadataDelta {
        guard image.isLeaving(id) else { return .unchanged }
        image.leavingMembers.removeAll { $0.id == id }
        let staying = image.stayingVoters
        image.updatePlacedGroups { group in
            let origin = group.moves.origin
            guard origin.contains(id), origin.allSatisfy(staying.contains) else { return }
            group.move(to: origin)
        }
        return .members
    }
}
