public import MartletModel

// What replicas promise each other must be on their disks by then (§5.1, thesis §3.8).
extension RaftObserver {
    /// A vote goes out.
    public func sendsVote(
        for candidate: UInt64,
        in term: Term,
        of group: GroupID,
        from node: NodeID
    ) throws(Violation) {
        guard let place = known(group, node) else {
            throw Violation(.durableVote, "node \(node) votes in group \(group), unheard of")
        }
        try counts(group, from: node)
        let durable = replicas[place].durableVote
        guard durable.term > term || durable == (term, candidate) else {
            throw Violation(
                .durableVote,
                "node \(node) votes for \(candidate) in term \(term) of group \(group); on its disk "
                    + "is a vote for \(durable.candidate) in term \(durable.term)"
            )
        }
    }

    /// An acknowledgement of everything up to `index` goes out to the leader of `term`.
    ///
    /// On the disk must be that leader's entry: that there is one of this index is not enough. But one
    /// sync may cover the entry, a later term, and what replaced the entry, or all from before it on,
    /// in that term. Such a belated answer harms nobody: whoever won the later term had the entry, or
    /// needed no vote of this node.
    public func acknowledges(
        _ index: LogIndex,
        in term: Term,
        of group: GroupID,
        from node: NodeID
    ) throws(Violation) {
        guard let place = known(group, node) else {
            guard index > .zero else { return }
            throw Violation(
                .quorumDurability,
                "node \(node) acknowledges entries of group \(group), unheard of"
            )
        }
        guard !replicas[place].hasUnheardSnapshot else { return }
        let isBelated = replicas[place].durableVote.term > term
        let held = isBelated ? replicas[place].durableMax : replicas[place].durable.lastIndex
        guard index <= held else {
            throw Violation(
                .quorumDurability,
                "node \(node) acknowledges entry \(index) of group \(group), though its disk has "
                    + "only \(replicas[place].durable.lastIndex)"
            )
        }
        guard let expected = leadersEntry(at: index, in: term, of: group),
            !replicas[place].durable.holds(index, expected), !isBelated
        else { return }
        throw Violation(
            .quorumDurability,
            "node \(node) acknowledges entry \(index) of term \(expected) in group \(group), though "
                + "its disk has that of term \(replicas[place].durable.term(at: index) ?? .zero)"
        )
    }

    /// The term of the entry that the leader of `term` has at this index; nil if that is not known.
    private func leadersEntry(at index: LogIndex, in term: Term, of group: GroupID) -> Term? {
        guard let groupPlace = groups.firstIndex(where: { $0.id == group }),
            let leader = groups[groupPlace].leaders.last(where: { $0.term == term })
        else { return nil }
        if index >= leader.firstIndex { return term }
        guard let place = known(group, leader.node), replicas[place].leads == term else {
            return nil
        }
        return replicas[place].log.term(at: index)
    }
}
