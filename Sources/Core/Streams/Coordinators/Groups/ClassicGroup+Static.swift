internal import MartletModel

// Handles returning static members (KIP-345). The instance keeps its assignment under a new member
// ID, and the old ID is fenced. A stable group rebalances only if the subscription or the selected
// protocol changes.
extension ClassicGroup {
    mutating func replace(
        _ former: ByteSlice,
        _ request: JoinRequest,
        from waiter: CoordinatorWaiter,
        _ turn: inout GroupTurn
    ) {
        dismiss(former, with: .fencedInstanceID, &turn)
        guard var member = members.removeValue(forKey: former) else { return }
        let formerLeader = leader ?? .empty
        let wanted = member.metadata(for: protocolName)
        member.id = request.newMember.compacted
        member.adopt(request, request.protocolsToKeep)
        member.extendSession(from: turn.now)
        member.waiting = .join(waiter, isNew: false)
        members[member.id] = member
        if let instance = member.instance { instances[instance] = member.id }
        if leader == former { leader = member.id }
        let wants = member.metadata(for: protocolName)
        guard case .stable = phase, selectedProtocol == protocolName,
            ConsumerSubscription.wantsTheSame(wanted, wants)
        else { return rebalance(&turn) }
        let comeback = StaticReturn(
            waiter: waiter,
            member: member.id,
            formerLeader: formerLeader,
            canSkipAssignment: request.canSkipAssignment
        )
        turn.propose(.storeGroup(id, record), then: .staticMember(group: id, comeback))
    }

    /// Answers a static member once its new ID is stored, unless a rebalance has started since.
    mutating func welcome(_ comeback: StaticReturn, _ turn: inout GroupTurn) {
        guard case .stable = phase, let member = members[comeback.member],
            member.waiting == .join(comeback.waiter, isNew: false)
        else { return }
        var answer = joinAnswer(for: member)
        if comeback.canSkipAssignment {
            answer.skipsAssignment = leader == member.id
        } else {
            // An older client that saw itself as leader would compute an unused assignment.
            answer.leader = comeback.formerLeader
            answer.members = []
        }
        members[member.id]?.waiting = .nothing
        extendSession(of: member.id, now: turn.now)
        turn.answer(comeback.waiter, .join(answer))
    }

    /// Fails a static member's join because storing its new ID failed.
    mutating func refuse(
        _ comeback: StaticReturn,
        _ error: CoordinatorError,
        _ turn: inout GroupTurn
    ) {
        guard members[comeback.member]?.waiting == .join(comeback.waiter, isNew: false) else {
            return
        }
        dismiss(comeback.member, with: error, &turn)
        extendSession(of: comeback.member, now: turn.now)
    }
}
