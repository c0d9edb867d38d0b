internal import MartletModel

// Migrates classic groups online (KIP-848). A group is converted when its first consumer-protocol
// member joins, and accepts both protocols until it is empty.
extension GroupCoordinator {
    /// Whether requests of the classic protocol go to a group of the consumer protocol.
    mutating func isOfConsumers(
        _ id: ByteSlice,
        _ state: CoordinatorState,
        now: GroupTime
    ) -> Bool {
        guard groups[id] == nil, openConsumers(id, in: state, now: now) else { return false }
        guard consumerGroups[id]?.record.members.isEmpty == true else { return true }
        settleConsumers(id)
        return false
    }

    /// Converts a stable classic group in memory; the next proposal stores the full record.
    mutating func migrate(
        _ id: ByteSlice,
        _ catalog: TopicCatalog,
        now: GroupTime
    ) -> CoordinatorError? {
        guard let classic = groups[id], !classic.members.isEmpty else { return nil }
        guard classic.protocolType == ConsumerGroup.protocolType else {
            return .inconsistentGroupProtocol
        }
        // Ownership is unknown during a rebalance, so the client must retry.
        guard case .stable = classic.phase,
            classic.ordered.allSatisfy({ $0.waiting == .nothing })
        else { return .coordinatorNotAvailable }
        guard let record = ConsumerGroupRecord(classic, catalog) else {
            return .inconsistentGroupProtocol
        }
        groups[id] = nil
        var group = ConsumerGroup(id: classic.id, record, settings, now: now)
        group.isDoubtful = true
        consumerGroups[classic.id] = group
        return nil
    }

    /// Unloads a classic group that is durably empty, and returns whether none remains loaded.
    ///
    /// Member IDs that it issued can still join the group that replaces it.
    mutating func vacate(_ id: ByteSlice) -> Bool {
        guard let classic = groups[id] else { return true }
        guard classic.phase == .empty, classic.members.isEmpty, classic.emptiness == .known else {
            return false
        }
        groups[id] = nil
        return true
    }

    /// Rebalances a classic group to overwrite an abandoned migration that was applied late.
    mutating func overruleMigration(
        _ id: ByteSlice,
        _ state: CoordinatorState,
        _ turn: inout GroupTurn
    ) {
        guard case .stable = groups[id]?.phase, state.group(id)?.consumers != nil else { return }
        groups[id]?.rebalance(&turn)
        settle(id)
    }

    mutating func joinConsumers(
        _ request: JoinRequest,
        from waiter: CoordinatorWaiter,
        _ turn: inout GroupTurn
    ) {
        let id = request.group.compacted
        let isNameless = request.member.isEmpty
        let member = (isNameless ? request.newMember : request.member).compacted
        let names = request.protocols.map(\.name.compacted)
        func refuse(_ error: CoordinatorError) {
            turn.answer(waiter, .join(JoinAnswer(member: member, error: error)))
        }
        if let error = fault(in: request) { return refuse(error) }
        guard request.protocolType == ConsumerGroup.protocolType,
            let name = consumerGroups[id]?.sharedProtocol(of: member, names),
            let metadata = request.protocols.first(where: { $0.name == name })?.metadata,
            let subscription = ConsumerSubscription(metadata)
        else { return refuse(.inconsistentGroupProtocol) }
        guard !isNameless || request.instance != nil || !request.mustKnowItsID else {
            return refuse(.memberIDRequired)
        }
        if !isNameless,
            let error = consumerGroups[id]?.fault(in: member, request.instance, subscription)
        {
            return refuse(error)
        }
        let beat = ConsumerHeartbeatRequest(
            group: id,
            member: member,
            epoch: ConsumerEpoch.joining,
            instance: request.instance,
            clientID: request.clientID,
            clientHost: request.clientHost,
            rebalanceTimeout: request.rebalanceTimeoutInUse,
            subscription: subscription.topics,
            pattern: .empty,
            owned: subscription.owned.compactMap { request.catalog.place($0) },
            catalog: request.catalog
        )
        let terms = ClassicTerms(sessionTimeout: request.sessionTimeout, protocols: names)
        var step = ConsumerStep(now: turn.now, settings: settings)
        let error = consumerGroups[id]?.join(beat, terms, &step) ?? nil
        propose(step, id, &turn)
        defer { settleConsumers(id) }
        if let error { return refuse(error) }
        var answer = JoinAnswer(member: member)
        answer.generation = GroupGeneration(consumerGroups[id]?.record.member(member)?.epoch ?? -1)
        answer.protocolType = ConsumerGroup.protocolType
        answer.protocolName = name
        release(.join(answer), to: waiter, id, &turn)
    }

    mutating func hearConsumer(
        _ identity: MemberIdentity,
        from waiter: CoordinatorWaiter,
        _ turn: inout GroupTurn
    ) {
        let id = identity.group
        let error = consumerGroups[id]?.hear(identity, settings, now: turn.now) ?? nil
        confirm(.classicHeartbeat(error), to: waiter, id, &turn)
    }

    mutating func syncConsumer(
        _ request: SyncRequest,
        from waiter: CoordinatorWaiter,
        _ turn: inout GroupTurn
    ) {
        let id = request.identity.group
        guard let answer = consumerGroups[id]?.sync(request) else { return }
        confirm(.sync(answer), to: waiter, id, &turn)
    }

    /// Sends a response once the group's current state is known to be in the log.
    private mutating func confirm(
        _ answer: ConsumerGroup.HeldBack,
        to waiter: CoordinatorWaiter,
        _ id: ByteSlice,
        _ turn: inout GroupTurn
    ) {
        propose(ConsumerStep(now: turn.now, settings: settings), id, &turn)
        release(answer, to: waiter, id, &turn)
        settleConsumers(id)
    }

    mutating func leaveConsumers(
        _ id: ByteSlice,
        _ leaving: [LeavingMember],
        from waiter: CoordinatorWaiter,
        _ turn: inout GroupTurn
    ) {
        var step = ConsumerStep(now: turn.now, settings: settings)
        let results = leaving.map { one in
            LeaveResult(
                member: one.member,
                instance: one.instance,
                error: consumerGroups[id]?.leave(one, &step) ?? nil
            )
        }
        propose(step, id, &turn)
        release(.leave(results), to: waiter, id, &turn)
        settleConsumers(id)
    }
}

extension ConsumerGroup {
    /// Removes a member by member ID or, for admin clients, by instance ID alone.
    fileprivate mutating func leave(
        _ leaving: LeavingMember,
        _ step: inout ConsumerStep
    ) -> CoordinatorError? {
        let holder = leaving.instance.flatMap { instances[$0] }
        guard let member = leaving.member.isEmpty ? holder : leaving.member,
            record.member(member) != nil
        else { return .unknownMemberID }
        if leaving.instance != nil, holder != member { return .fencedInstanceID }
        remove(member, &step)
        raiseEpoch(&step)
        return nil
    }
}
