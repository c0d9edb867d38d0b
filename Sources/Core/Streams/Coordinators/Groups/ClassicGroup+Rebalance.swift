internal import MartletModel

extension ClassicGroup {
    /// Starts the join phase, unless the group is already in it or is being deleted.
    mutating func rebalance(_ turn: inout GroupTurn) {
        switch phase {
        case .preparing, .dead: return
        case .empty:
            let delay = turn.settings.initialRebalanceDelay
            let remaining = max(rebalanceTimeout - delay, 0)
            let initial = InitialDelay(remaining: remaining, hasNewMember: false)
            prepare(for: delay, delay > 0 ? initial : nil, &turn)
        case .completing, .stable:
            for member in ordered {
                members[member.id]?.owesSync = false
                if case .sync = member.waiting {
                    dismiss(member.id, with: .rebalanceInProgress, &turn)
                    extendSession(of: member.id, now: turn.now)
                }
            }
            prepare(for: rebalanceTimeout, nil, &turn)
        }
        completeIfAllJoined(&turn)
    }

    private mutating func prepare(
        for milliseconds: Int64,
        _ initial: InitialDelay?,
        _ turn: inout GroupTurn
    ) {
        let deadline = turn.now + milliseconds
        phase = .preparing(Preparation(deadline: deadline, initial: initial))
        wake(at: deadline)
    }

    mutating func completeIfAllJoined(_ turn: inout GroupTurn) {
        guard case .preparing(let preparation) = phase, preparation.initial == nil,
            expected.isEmpty, members.values.allSatisfy(\.isJoining)
        else { return }
        completeJoin(&turn)
    }

    /// Ends the join phase, or extends the initial delay if members are still arriving (KIP-134).
    mutating func passDeadline(of preparation: Preparation, _ turn: inout GroupTurn) {
        if let initial = preparation.initial, initial.hasNewMember, initial.remaining > 0 {
            let delay = min(turn.settings.initialRebalanceDelay, initial.remaining)
            let rest = InitialDelay(remaining: initial.remaining - delay, hasNewMember: false)
            return prepare(for: delay, rest, &turn)
        }
        completeJoin(&turn)
    }

    /// Removes dynamic members that did not rejoin and starts the next generation.
    ///
    /// Static members remain until their sessions expire.
    private mutating func completeJoin(_ turn: inout GroupTurn) {
        precondition(description == .preparingRebalance, "no join phase to complete")
        for member in ordered where !member.isJoining && member.instance == nil {
            remove(member.id, &turn)
        }
        guard members.isEmpty || electJoinedLeader() else {
            return prepare(for: rebalanceTimeout, nil, &turn)
        }
        generation = generation.successor
        guard !members.isEmpty else { return becomeEmpty(&turn) }
        protocolName = selectedProtocol
        let deadline = turn.now + rebalanceTimeout
        phase = .completing(syncDeadline: deadline, isStoring: false)
        wake(at: deadline)
        for member in ordered { begin(member, &turn) }
    }

    private mutating func begin(_ member: ClassicMember, _ turn: inout GroupTurn) {
        guard case .join(let waiter, _) = member.waiting else { return }
        turn.answer(waiter, .join(joinAnswer(for: member)))
        members[member.id]?.waiting = .nothing
        members[member.id]?.owesSync = true
        extendSession(of: member.id, now: turn.now)
    }

    private mutating func becomeEmpty(_ turn: inout GroupTurn) {
        precondition(members.isEmpty, "emptying a group that has members")
        phase = .empty
        protocolName = nil
        leader = nil
        storeEmptiness(&turn)
    }

    private mutating func storeEmptiness(_ turn: inout GroupTurn) {
        precondition(phase == .empty, "storing an active group as empty")
        emptiness = .proposed
        turn.propose(.storeGroup(id, record), then: .emptied(group: id))
    }

    /// Schedules another attempt to store the empty group, without which its offsets never expire.
    mutating func refuseEmptiness(_ turn: inout GroupTurn) {
        let retryAt = turn.now + CoordinatorLimits.proposalRetryDelay
        emptiness = phase == .empty ? .refused(retryAt: retryAt) : .known
        if phase == .empty { wake(at: retryAt) }
    }

    mutating func retryEmptiness(_ turn: inout GroupTurn) {
        guard case .refused(let time) = emptiness else { return }
        guard phase == .empty else { return emptiness = .known }
        if time <= turn.now { storeEmptiness(&turn) } else { wake(at: time) }
    }

    /// Ensures that the leader is a member that has rejoined; false if none has.
    private mutating func electJoinedLeader() -> Bool {
        if let leader, members[leader]?.isJoining == true { return true }
        guard let joined = ordered.first(where: \.isJoining) else { return false }
        leader = joined.id
        return true
    }

    /// The protocol with the most votes; the oldest member's preference breaks ties.
    ///
    /// Each member votes for the first of its protocols that all members support.
    var selectedProtocol: ByteSlice? {
        let ordered = ordered
        guard
            let candidates = ordered.first?.protocols.map(\.name).filter({ name in
                ordered.allSatisfy { $0.supports(name) }
            })
        else { return nil }
        var votes = candidates.map { _ in 0 }
        for member in ordered {
            let favourite = member.protocols.first { candidates.contains($0.name) }
            if let favourite, let index = candidates.firstIndex(of: favourite.name) {
                votes[index] += 1
            }
        }
        guard let most = votes.max(), let index = votes.firstIndex(of: most) else { return nil }
        return candidates[index]
    }

    /// Removes a member and fails its pending request, without starting a rebalance.
    mutating func remove(_ member: ByteSlice, _ turn: inout GroupTurn) {
        dismiss(member, with: .unknownMemberID, &turn)
        guard let removed = members.removeValue(forKey: member) else { return }
        if let instance = removed.instance { instances[instance] = nil }
        if leader == member { leader = ordered.first?.id }
    }

    /// Starts or completes a rebalance after members were removed.
    mutating func followRemoval(_ turn: inout GroupTurn) {
        switch phase {
        case .stable, .completing: rebalance(&turn)
        case .preparing: completeIfAllJoined(&turn)
        case .empty, .dead: return
        }
    }
}
