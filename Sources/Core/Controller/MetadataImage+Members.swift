public import MartletModel

// Who belongs to the cluster.
extension MetadataImage {
    /// Whether it is known who belongs to the cluster; before, the nodes' own settings say it.
    public var isFounded: Bool { !members.isEmpty }

    public func member(_ id: NodeID) -> MemberRecord? { members.first { $0.id == id } }

    public func isRemoved(_ id: NodeID) -> Bool { removed.contains { $0.id == id } }

    /// The members that are to vote.
    public var votingMembers: [NodeID] { members.filter { !$0.isLearner }.map(\.id) }

    /// The voting members that are not being removed; only they receive new replicas.
    ///
    /// Never empty in a founded cluster.
    public var stayingVoters: [NodeID] { votingMembers.filter { !isLeaving($0) } }

    public func isLeaving(_ id: NodeID) -> Bool { leavingMembers.contains { $0.id == id } }

    public var learningMembers: [NodeID] { members.filter(\.isLearner).map(\.id) }

    /// A member has started once its node has told of itself.
    public func hasStarted(_ id: NodeID) -> Bool { node(id) != nil }

    mutating func put(_ member: MemberRecord) { members.put(member, by: \.id) }

    mutating func remove(_ id: NodeID) {
        members.removeAll { $0.id == id }
        // Who has not told of itself is taken to be no older than the others: it would not be let in else.
        removed.append(FormerMember(id: id, level: node(id)?.level ?? level ?? .first))
        forget(id)
        placement?.forget(id)
        throttles.removeAll { $0.node == id }
        leavingMembers.removeAll { $0.id == id }
        if removed.count > Limits.removedMembersMax {
            removed.removeFirst(removed.count - Limits.removedMembersMax)
        }
    }
}
