internal import MartletModel

// Routes consumer-protocol heartbeats and holds responses until their changes are applied.
extension GroupCoordinator {
    mutating func hear(
        _ request: ConsumerHeartbeatRequest,
        from waiter: CoordinatorWaiter,
        _ state: CoordinatorState,
        _ turn: inout GroupTurn
    ) {
        if let error = refusal(of: request, state, now: turn.now) {
            let answer = ConsumerHeartbeatAnswer(error: error, member: request.member)
            return turn.answer(waiter, .consumerHeartbeat(answer))
        }
        let id = request.group.compacted
        var step = ConsumerStep(now: turn.now, settings: settings)
        var none = ConsumerGroup(id: id, ConsumerGroupRecord(), settings, now: turn.now)
        none.isDoubtful = doubts[id] != nil
        let answer = consumerGroups[id, default: none].hear(request, &step)
        propose(step, id, &turn)
        release(.heartbeat(answer), to: waiter, id, &turn)
        settleConsumers(id)
    }

    private mutating func refusal(
        of request: ConsumerHeartbeatRequest,
        _ state: CoordinatorState,
        now: GroupTime
    ) -> CoordinatorError? {
        guard request.isSound else { return .invalidRequest }
        if let assignor = request.assignor, Assignor(assignor) == nil {
            return .unsupportedAssignor
        }
        if let pattern = request.pattern, !pattern.isEmpty, (try? TopicPattern(pattern)) == nil {
            return .invalidRegularExpression
        }
        // After an abandoned migration, the group exists only in the replicated state.
        if state.group(request.group)?.record?.members.isEmpty == false,
            consumerGroups[request.group] == nil
        {
            open(request.group, in: state, now: now)
        }
        if let classic = groups[request.group], !classic.members.isEmpty {
            guard request.epoch == ConsumerEpoch.joining else { return .unknownMemberID }
            if let error = migrate(request.group, request.catalog, now: now) { return error }
        } else if !vacate(request.group) {
            return .coordinatorNotAvailable
        }
        guard !openConsumers(request.group, in: state, now: now) else { return nil }
        guard request.epoch == ConsumerEpoch.joining else { return .groupIDNotFound }
        return hasRoom(for: request.group, in: state) ? nil : .policyViolation
    }

    /// Loads the group from `state` if necessary, and returns whether it exists.
    @discardableResult
    mutating func openConsumers(
        _ id: ByteSlice,
        in state: CoordinatorState,
        now: GroupTime
    ) -> Bool {
        if consumerGroups[id] != nil { return true }
        guard let record = state.group(id)?.consumers else { return false }
        let name = id.compacted
        consumerGroups[name] = ConsumerGroup(id: name, record, settings, now: now)
        consumerGroups[name]?.isDoubtful = doubts[name] != nil
        return true
    }

    /// Queues a step for proposal; a group in doubt proposes its full record even for an empty
    /// step.
    mutating func propose(
        _ step: ConsumerStep,
        _ id: ByteSlice,
        _ turn: inout GroupTurn
    ) {
        guard let group = consumerGroups[id], !step.isEmpty || group.isDoubtful else { return }
        lastChange += 1
        consumerGroups[id]?.gathered = group.gathered ?? GatheredSteps()
        consumerGroups[id]?.gathered?.add(step, lastChange)
        proposeGathered(id, &turn)
    }

    private mutating func proposeGathered(_ id: ByteSlice, _ turn: inout GroupTurn) {
        guard let change = consumerGroups[id]?.nextChange(),
            let number = consumerGroups[id]?.underWay
        else { return }
        turn.propose(.changeConsumers(group: id, change), then: .consumers(group: id, number))
    }

    mutating func release(
        _ answer: ConsumerGroup.HeldBack,
        to waiter: CoordinatorWaiter,
        _ id: ByteSlice,
        _ turn: inout GroupTurn
    ) {
        let group = consumerGroups[id]
        guard let change = group?.gathered?.number ?? group?.underWay, !answer.isRefusal else {
            return turn.answer(waiter, answer.answer)
        }
        consumerGroups[id]?.held.append(
            ConsumerGroup.HeldAnswer(change: change, waiter: waiter, answer: answer)
        )
    }

    /// Releases the responses that waited for `change` and proposes the next batch.
    ///
    /// This also resolves any doubt, because the first change after a failure is a full record.
    mutating func applied(_ change: UInt64, _ id: ByteSlice, _ turn: inout GroupTurn) {
        guard consumerGroups[id]?.underWay == change else { return }
        doubts[id] = nil
        for held in consumerGroups[id]?.held ?? [] where held.change <= change {
            turn.answer(held.waiter, held.answer.answer)
        }
        consumerGroups[id]?.held.removeAll { $0.change <= change }
        consumerGroups[id]?.underWay = nil
        proposeGathered(id, &turn)
        settleConsumers(id)
    }

    /// Discards the in-memory group after a proposal failed or its outcome became unknown.
    ///
    /// The reloaded group proposes a full record, which overwrites a proposal that is applied late.
    mutating func lose(
        _ change: UInt64,
        _ id: ByteSlice,
        _ error: CoordinatorError,
        _ turn: inout GroupTurn
    ) {
        doubts[id] = turn.now + CoordinatorLimits.doubtDuration
        doubtsAt = min(doubtsAt, turn.now)
        guard consumerGroups[id]?.underWay == change else { return }
        abandon(id, error, &turn)
    }

    mutating func lookAtDoubts(_ state: CoordinatorState, _ turn: inout GroupTurn) {
        guard !doubts.isEmpty, doubtsAt <= turn.now else { return }
        doubtsAt = turn.now + CoordinatorLimits.proposalRetryDelay
        for id in doubts.keys.sorted() {
            if !vacate(id) {
                overruleMigration(id, state, &turn)
            } else if openConsumers(id, in: state, now: turn.now) {
                propose(ConsumerStep(now: turn.now, settings: settings), id, &turn)
                settleConsumers(id)
            } else if open(id, in: state, now: turn.now) {
                // Its migration is not in the log, at least not yet.
                settle(id)
            }
            if doubts[id, default: turn.now] <= turn.now { doubts[id] = nil }
        }
    }

    mutating func abandon(_ id: ByteSlice, _ error: CoordinatorError, _ turn: inout GroupTurn) {
        for held in consumerGroups[id]?.held ?? [] {
            turn.answer(held.waiter, held.answer.refused(error))
        }
        consumerGroups[id] = nil
    }

    mutating func passTimeOfConsumers(_ turn: inout GroupTurn) {
        var due: [ByteSlice] = []
        while let deadline = consumerDeadlines.pop(at: turn.now) {
            guard consumerGroups[deadline.name]?.queuedAt == deadline.time else { continue }
            consumerGroups[deadline.name]?.queuedAt = nil
            due.append(deadline.name)
        }
        for id in due {
            var step = ConsumerStep(now: turn.now, settings: settings)
            consumerGroups[id]?.passTime(&step)
            propose(step, id, &turn)
            settleConsumers(id)
        }
    }

    mutating func settleConsumers(_ id: ByteSlice) {
        guard let group = consumerGroups[id] else { return }
        if group.isForgettable {
            consumerGroups[id] = nil
        } else if let time = group.wakeAt, group.queuedAt.map({ time < $0 }) ?? true {
            consumerGroups[id]?.queuedAt = time
            consumerDeadlines.insert(group.id, at: time)
        }
    }

    func consumerDescription(
        of id: ByteSlice,
        _ state: CoordinatorState
    ) -> ConsumerGroupDescription {
        var description = ConsumerGroupDescription(group: id)
        let stored = state.group(id)?.consumers
        guard let record = consumerGroups[id]?.record ?? stored else {
            description.error = id.isEmpty ? .invalidGroupID : .groupIDNotFound
            return description
        }
        description.phase = consumerGroups[id]?.phase ?? .empty
        description.epoch = record.epoch
        description.assignmentEpoch = record.assignmentEpoch
        description.members = record.memberIDs.compactMap { record.member($0) }
        description.assignor = ByteSlice(Assignor.preferred(by: description.members).rawValue)
        return description
    }
}

extension ConsumerHeartbeatRequest {
    var saysWhatItWants: Bool { subscription != nil || pattern != nil }

    /// Whether all required fields are present and within `CoordinatorLimits`.
    fileprivate var isSound: Bool {
        let names =
            [group, member, clientID, clientHost]
            + [instance, rack, pattern].compactMap { $0 }
        let all = names + (subscription ?? []) + (assignor.map { [$0] } ?? [])
        guard !group.isEmpty, !member.isEmpty, epoch >= ConsumerEpoch.awayForNow,
            all.allSatisfy({ $0.count <= CoordinatorLimits.nameBytesMax }),
            (subscription?.count ?? 0) <= CoordinatorLimits.subscribedTopicsMax,
            (subscription?.byteCount ?? 0) <= CoordinatorLimits.memberBytesMax,
            (owned?.count ?? 0) <= CoordinatorLimits.offsetsMax
        else { return false }
        if epoch == ConsumerEpoch.awayForNow { return instance != nil }
        guard epoch == ConsumerEpoch.joining else { return true }
        return rebalanceTimeout >= 0 && saysWhatItWants && owned?.isEmpty ?? true
    }
}
