public import MartletModel

/// Who votes, who did before a change that is not concluded, and who only learns.
public struct ObservedConfiguration: Sendable, Equatable {
    public var voters: [NodeID]
    public var outgoing: [NodeID]
    public var learners: [NodeID]

    public init(voters: [NodeID], outgoing: [NodeID] = [], learners: [NodeID] = []) {
        self.voters = voters
        self.outgoing = outgoing
        self.learners = learners
    }

    var everybody: [NodeID] { voters + outgoing + learners }

    /// Whether these are a majority of the voters, and of the outgoing ones.
    func isQuorum(_ nodes: [NodeID]) -> Bool {
        Self.isMajority(nodes, of: voters)
            && (outgoing.isEmpty || Self.isMajority(nodes, of: outgoing))
    }

    private static func isMajority(_ nodes: [NodeID], of voters: [NodeID]) -> Bool {
        voters.count { nodes.contains($0) } > voters.count / 2
    }

    /// Whether a quorum of one and a quorum of the other may have nobody in common.
    func mayDecideApart(from other: ObservedConfiguration) -> Bool {
        var everybody = voters + outgoing
        for node in other.voters + other.outgoing where !everybody.contains(node) {
            everybody.append(node)
        }
        let masks = [voters, outgoing, other.voters, other.outgoing].map { nodes in
            everybody.indices.reduce(0) { nodes.contains(everybody[$1]) ? $0 | 1 << $1 : $0 }
        }
        func isQuorum(_ choice: Int, _ voters: Int, _ outgoing: Int) -> Bool {
            (choice & voters).nonzeroBitCount > voters.nonzeroBitCount / 2
                && (outgoing == 0
                    || (choice & outgoing).nonzeroBitCount > outgoing.nonzeroBitCount / 2)
        }
        // There are few enough nodes to try every partition.
        return (0..<(1 << everybody.count)).contains {
            isQuorum($0, masks[0], masks[1]) && isQuorum(~$0, masks[2], masks[3])
        }
    }
}

// Who belongs to a group, by the entries of its log (thesis §4).
extension RaftObserver {
    struct ConfigurationRecord: Sendable {
        var name: EntryName
        var configuration: ObservedConfiguration
    }

    /// A replica hands an entry that says who votes to its journal; to be told before `wrote`.
    ///
    /// With what the replica's log said until then it must have no two quorums apart from each other;
    /// `before` is what the same batch said of that, if it did, and `first` where the batch begins.
    public mutating func configured(
        _ configuration: ObservedConfiguration,
        at index: LogIndex,
        in term: Term,
        of group: GroupID,
        on node: NodeID,
        after before: ObservedConfiguration? = nil,
        batchFrom first: LogIndex? = nil
    ) throws(Violation) {
        let groupPlace = place(group)
        let name = EntryName(index: index, term: term)
        guard !groups[groupPlace].configurations.contains(where: { $0.name == name }) else {
            return
        }
        let replicaPlace = place(group, node)
        let before = before ?? self.configuration(of: replicaPlace, before: first ?? index)
        guard !before.mayDecideApart(from: configuration) else {
            throw Violation(
                .quorumOverlap,
                "entry \(index) of group \(group) makes \(configuration.voters) the voters after "
                    + "\(before.voters): two majorities could decide apart"
            )
        }
        try checkNewcomers(configuration, after: before, at: name, in: groupPlace)
        let place =
            groups[groupPlace].configurations.firstIndex { $0.name.index > index }
            ?? groups[groupPlace].configurations.endIndex
        groups[groupPlace].configurations.insert(
            ConfigurationRecord(name: name, configuration: configuration),
            at: place
        )
    }

    /// A snapshot says who belonged to its group at its index: what the last committed entry before says.
    public func snapshotSays(
        _ configuration: ObservedConfiguration,
        at index: LogIndex,
        of group: GroupID
    ) throws(Violation) {
        guard let record = groups.first(where: { $0.id == group }),
            index.number <= record.committed.count
        else { return }
        let latest = record.configurations.last {
            $0.name.index <= index && record.hasCommitted($0.name)
        }
        guard let latest, latest.configuration != configuration else { return }
        throw Violation(
            .snapshotEquality,
            "snapshot \(index) of group \(group) has \(configuration), but entry "
                + "\(latest.name.index) says \(latest.configuration)"
        )
    }

    /// A node deletes its replica of a group that goes on elsewhere; no quorum may count on it.
    public mutating func deletes(_ group: GroupID, on node: NodeID) throws(Violation) {
        let record = groups[place(group)]
        let latest = record.configurations.last { record.hasCommitted($0.name) }
        let configuration = latest?.configuration ?? founders(of: group)
        guard !(configuration.voters + configuration.outgoing).contains(node) else {
            throw Violation(
                .removal,
                "node \(node) deletes its replica of group \(group), in which it votes"
            )
        }
        replicas[place(group, node)] = ReplicaRecord(group: group, node: node)
    }

    /// Somebody has applied that the cluster has removed a node, and that is for good.
    public mutating func removed(_ node: NodeID) {
        if !removed.contains(node) { removed.append(node) }
    }

    /// A leader makes sure that it knows the cluster's members before it changes those of its group.
    ///
    /// But for the control group, which calls back, to learn, who is still in another: he must hear there
    /// that he is to leave.
    private func checkNewcomers(
        _ configuration: ObservedConfiguration,
        after before: ObservedConfiguration,
        at name: EntryName,
        in groupPlace: Int
    ) throws(Violation) {
        let group = groups[groupPlace]
        guard let leader = group.leaders.last(where: { $0.term == name.term }) else { return }
        let former = removed.prefix(leader.removedBefore)
        let known = before.everybody
        for node in configuration.everybody where former.contains(node) && !known.contains(node) {
            let isCalledBack =
                group.id == .control && configuration.learners.contains(node)
                && groups.contains { other in
                    other.id != .control
                        && other.configurations.contains {
                            $0.configuration.everybody.contains(node)
                        }
                }
            if isCalledBack { continue }
            throw Violation(
                .removal,
                "node \(leader.node) takes node \(node) into group \(group.id) by entry "
                    + "\(name.index), though the cluster had removed it before term \(name.term)"
            )
        }
    }

    /// What the replica's log says of who votes, up to but not with `index`.
    func configuration(
        of place: Int,
        before index: LogIndex = LogIndex(.max)
    ) -> ObservedConfiguration {
        let replica = replicas[place]
        let group = groups.first { $0.id == replica.group }
        let latest = group?.configurations.last { record in
            let name = record.name
            guard name.index < index else { return false }
            // Of what a snapshot stands for only what was committed can be meant.
            let position = Int(name.index.number) - 1
            if replica.log.covers(name.index), position < group?.committed.count ?? 0 {
                return group?.committed[position].term == name.term
            }
            return replica.log.holds(name.index, name.term)
        }
        return latest?.configuration ?? founders(of: replica.group)
    }

    /// Whether these nodes could commit the entry, by the configuration that is committed up to it.
    ///
    /// What lies between the two entries of a change may be committed after the second.
    func isCommittable(
        _ index: LogIndex,
        _ term: Term,
        by nodes: [NodeID],
        in group: GroupID
    ) -> Bool {
        let record = groups.first { $0.id == group } ?? GroupRecord(id: group)
        let latest = record.configurations.last {
            $0.name == EntryName(index: index, term: term)
                || ($0.name.index < index && record.hasCommitted($0.name))
        }
        guard let latest else { return founders(of: group).isQuorum(nodes) }
        if latest.configuration.isQuorum(nodes) { return true }
        return latest.name.index < index && !latest.configuration.outgoing.isEmpty
            && ObservedConfiguration(voters: latest.configuration.voters).isQuorum(nodes)
    }
}
