internal import MartletModel

// Routes classic-protocol requests to their groups.
extension GroupCoordinator {
    mutating func join(
        _ request: JoinRequest,
        from waiter: CoordinatorWaiter,
        _ state: CoordinatorState,
        _ turn: inout GroupTurn
    ) {
        if isOfConsumers(request.group, state, now: turn.now) {
            return joinConsumers(request, from: waiter, &turn)
        }
        if let error = refusal(of: request, state, now: turn.now) {
            let answer = JoinAnswer(member: request.member, error: error)
            return turn.answer(waiter, .join(answer))
        }
        let id = request.group.compacted
        groups[id, default: ClassicGroup(id: id)].join(request, from: waiter, &turn)
        settle(id)
    }

    private mutating func refusal(
        of request: JoinRequest,
        _ state: CoordinatorState,
        now: GroupTime
    ) -> CoordinatorError? {
        if let error = fault(in: request) { return error }
        // The removal of the last consumer-protocol member is still in flight.
        guard consumerGroups[request.group] == nil else { return .coordinatorNotAvailable }
        guard !open(request.group, in: state, now: now) else { return nil }
        guard request.member.isEmpty else { return .unknownMemberID }
        return hasRoom(for: request.group, in: state) ? nil : .policyViolation
    }

    /// Runs the checks that do not depend on group state.
    func fault(in request: JoinRequest) -> CoordinatorError? {
        guard !request.group.isEmpty else { return .invalidGroupID }
        guard request.isWithinLimits else { return .invalidRequest }
        // Two concurrent changes of the settings can leave the bounds reversed.
        let range =
            min(settings.sessionTimeoutMin, settings.sessionTimeoutMax)...settings.sessionTimeoutMax
        return range.contains(request.sessionTimeout) ? nil : .invalidSessionTimeout
    }

    func hasRoom(for id: ByteSlice, in state: CoordinatorState, isRestore: Bool = false) -> Bool {
        guard
            max(groups.count + consumerGroups.count, state.groupCount) < CoordinatorLimits.groupsMax
        else {
            return false
        }
        guard !isRestore, id.count > CoordinatorLimits.shortNameBytesMax, state.group(id) == nil
        else {
            return true
        }
        func longBytes(_ ids: some Sequence<ByteSlice>) -> Int {
            ids.reduce(0) { $1.count > CoordinatorLimits.shortNameBytesMax ? $0 + $1.count : $0 }
        }
        let active = longBytes(groups.keys) + longBytes(consumerGroups.keys)
        return max(active, longBytes(state.groups.keys)) + id.count
            <= CoordinatorLimits.longGroupIDsBytesMax
    }

    mutating func sync(
        _ request: SyncRequest,
        from waiter: CoordinatorWaiter,
        _ state: CoordinatorState,
        _ turn: inout GroupTurn
    ) {
        let id = request.identity.group
        if isOfConsumers(id, state, now: turn.now) {
            return syncConsumer(request, from: waiter, &turn)
        }
        guard groups[id] != nil else {
            let error: CoordinatorError = id.isEmpty ? .invalidGroupID : .unknownMemberID
            return turn.answer(waiter, .sync(SyncAnswer(error: error)))
        }
        groups[id]?.sync(request, from: waiter, &turn)
        settle(id)
    }

    mutating func hear(
        _ identity: MemberIdentity,
        from waiter: CoordinatorWaiter,
        _ state: CoordinatorState,
        _ turn: inout GroupTurn
    ) {
        if isOfConsumers(identity.group, state, now: turn.now) {
            return hearConsumer(identity, from: waiter, &turn)
        }
        guard groups[identity.group] != nil else {
            let error: CoordinatorError =
                identity.group.isEmpty ? .invalidGroupID : .unknownMemberID
            return turn.answer(waiter, .heartbeat(error))
        }
        let error = groups[identity.group]?.hear(identity, now: turn.now) ?? nil
        settle(identity.group)
        turn.answer(waiter, .heartbeat(error))
    }

    mutating func leave(
        _ id: ByteSlice,
        _ leaving: [LeavingMember],
        from waiter: CoordinatorWaiter,
        _ state: CoordinatorState,
        _ turn: inout GroupTurn
    ) {
        guard !id.isEmpty else { return turn.answer(waiter, .leave(.invalidGroupID, [])) }
        if isOfConsumers(id, state, now: turn.now) {
            return leaveConsumers(id, leaving, from: waiter, &turn)
        }
        guard groups[id]?.phase != .dead else {
            return turn.answer(waiter, .leave(.coordinatorNotAvailable, []))
        }
        let results =
            groups[id]?.leave(leaving, &turn)
            ?? leaving.map {
                LeaveResult(member: $0.member, instance: $0.instance, error: .unknownMemberID)
            }
        settle(id)
        turn.answer(waiter, .leave(nil, results))
    }
}
