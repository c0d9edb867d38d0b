public import MartletModel

/// Coordinates consumer groups during one term of a coordinator group's leader.
///
/// Assignments and committed offsets are replicated in `CoordinatorState`, and a response that
/// changes them waits until its command is applied. Sessions and pending requests exist only in
/// this value and restart with each leader.
///
/// The type is pure: requests and group time go in, and effects come out. Reads (`fetchOffsets`,
/// `describe`, `list`) use the given state, so the caller must confirm leadership first.
public struct GroupCoordinator: Sendable {
    /// A change applies to each member from its next heartbeat.
    public var settings: GroupSettings
    let term: Term
    var groups: [ByteSlice: ClassicGroup] = [:]
    var consumerGroups: [ByteSlice: ConsumerGroup] = [:]
    var consumerDeadlines = DeadlineQueue()

    /// The IDs with a proposal of unknown outcome, and the time until which each is rechecked.
    var doubts: [ByteSlice: GroupTime] = [:]
    var doubtsAt = GroupTime.zero
    var lastChange: UInt64 = 0
    private var deadlines = DeadlineQueue()
    private var pending: [CoordinatorTicket: PendingChange] = [:]
    private var lastTicket: UInt64 = 0

    /// The highest epoch and stamp of each producer's proposed markers, which fence late commits.
    var fences: [ProducerID: OffsetsMarker] = [:]
    var check: OffsetsCheck

    /// Creates a coordinator; the leader must already have applied an entry of its own term.
    public init(
        settings: GroupSettings = GroupSettings(),
        term: Term,
        state: CoordinatorState,
        now: GroupTime
    ) {
        self.settings = settings
        self.term = term
        check = OffsetsCheck(next: now + settings.offsetsCheckInterval)
        for id in state.groupIDs where state.group(id)?.isWithoutMembers == false {
            if openConsumers(id, in: state, now: now) {
                settleConsumers(id)
            } else {
                open(id, in: state, now: now)
                queue(id)
            }
        }
    }

    /// Replaces the settings; a shorter check interval counts from `now`.
    public mutating func configure(_ settings: GroupSettings, now: GroupTime) {
        self.settings = settings
        check.next = min(check.next, now + settings.offsetsCheckInterval)
    }

    /// The time by which `passTime` must be called; an earlier call is harmless.
    public var nextDeadline: GroupTime {
        guard !check.isUnderWay else { return .zero }
        let doubtful = doubts.isEmpty ? nil : doubtsAt
        let next = [deadlines.first?.time, consumerDeadlines.first?.time, doubtful]
            .compactMap { $0 }.min()
        return min(next ?? check.next, check.next)
    }

    public mutating func receive(
        _ request: GroupRequest,
        from waiter: CoordinatorWaiter,
        state: CoordinatorState,
        now: GroupTime
    ) -> [CoordinatorEffect] {
        if let rejection = request.rejection(ifShareGroupIn: state) {
            return [.answer(waiter, rejection)]
        }
        var turn = GroupTurn(now: now, settings: settings)
        switch request {
        case .join(let join): self.join(join, from: waiter, state, &turn)
        case .sync(let sync): self.sync(sync, from: waiter, state, &turn)
        case .heartbeat(let identity):
            hear(identity, from: waiter, state, &turn)
        case .leave(let group, let members): leave(group, members, from: waiter, state, &turn)
        case .commitOffsets(let commit): self.commit(commit, from: waiter, state, &turn)
        case .fetchOffsets(let fetch): turn.answer(waiter, offsets(fetch, in: state))
        case .commitInTransaction(let commit):
            self.commit(commit, from: waiter, state, &turn)
        case .endOffsets(let group, let marker): end(marker, of: group, for: waiter, &turn)
        case .consumerHeartbeat(let beat): hear(beat, from: waiter, state, &turn)
        case .describeConsumers(let group):
            turn.answer(waiter, .describeConsumers(consumerDescription(of: group, state)))
        case .describe(let group): turn.answer(waiter, .describe(description(of: group, state)))
        case .list: turn.answer(waiter, .list(list(state)))
        case .deleteGroups(let ids): delete(ids, for: waiter, state, &turn)
        case .deleteOffsets(let group, let places):
            deleteOffsets(of: group, places, for: waiter, state, &turn)
        case .forgetTopics(let topics): forget(topics, for: waiter, state, &turn)
        }
        return close(turn)
    }

    /// Reports that a proposal was applied locally; unknown tickets are ignored.
    public mutating func committed(
        _ ticket: CoordinatorTicket,
        now: GroupTime
    ) -> [CoordinatorEffect] {
        guard let change = pending.removeValue(forKey: ticket) else { return [] }
        var turn = GroupTurn(now: now, settings: settings)
        finish(change, &turn)
        return close(turn)
    }

    /// Reports that a proposal failed or its outcome is unknown; unknown tickets are ignored.
    public mutating func refused(
        _ ticket: CoordinatorTicket,
        _ error: CoordinatorError = .coordinatorNotAvailable,
        now: GroupTime
    ) -> [CoordinatorEffect] {
        guard let change = pending.removeValue(forKey: ticket) else { return [] }
        var turn = GroupTurn(now: now, settings: settings)
        refuse(change, error, &turn)
        return close(turn)
    }

    public mutating func passTime(
        state: CoordinatorState,
        now: GroupTime
    ) -> [CoordinatorEffect] {
        var turn = GroupTurn(now: now, settings: settings)
        var due: [ByteSlice] = []
        while let deadline = deadlines.pop(at: now) {
            guard groups[deadline.name]?.queuedAt == deadline.time else { continue }
            groups[deadline.name]?.queuedAt = nil
            due.append(deadline.name)
        }
        // Collecting first avoids looping on a group whose next deadline is `now` again.
        for id in due {
            groups[id]?.passTime(&turn)
            settle(id)
        }
        lookAtDoubts(state, &turn)
        passTimeOfConsumers(&turn)
        checkOffsets(state, &turn)
        return close(turn)
    }

    /// Fails all pending requests with `notCoordinator`; the value must be discarded afterwards.
    public mutating func resign() -> [CoordinatorEffect] {
        var turn = GroupTurn(now: .zero, settings: settings)
        let tickets = pending.keys.sorted { $0.number < $1.number }
        for ticket in tickets {
            if let change = pending[ticket] { refuseAnswers(of: change, .notCoordinator, &turn) }
        }
        for id in groups.keys.sorted() {
            for member in groups[id]?.ordered ?? [] {
                groups[id]?.dismiss(member.id, with: .notCoordinator, &turn)
            }
        }
        for id in consumerGroups.keys.sorted() { abandon(id, .notCoordinator, &turn) }
        pending = [:]
        groups = [:]
        return turn.effects
    }
}

extension GroupCoordinator {
    /// Assigns tickets to the turn's proposals and returns all its effects.
    private mutating func close(_ turn: GroupTurn) -> [CoordinatorEffect] {
        var effects = turn.effects
        for proposal in turn.proposals {
            lastTicket += 1
            let ticket = CoordinatorTicket(term: term, part: .groups, number: lastTicket)
            pending[ticket] = proposal.change
            effects.append(.propose(proposal.command, ticket))
        }
        return effects
    }

    /// Loads the group from `state` if necessary, and returns whether it exists.
    @discardableResult
    mutating func open(_ id: ByteSlice, in state: CoordinatorState, now: GroupTime) -> Bool {
        if groups[id] != nil { return true }
        guard let stored = state.group(id) else { return false }
        let name = id.compacted
        groups[name] =
            stored.record.map { ClassicGroup(id: name, $0, now: now) } ?? ClassicGroup(id: name)
        return true
    }

    /// Unloads the group or queues its next deadline; must follow every change to a group.
    mutating func settle(_ id: ByteSlice) {
        if groups[id]?.isForgettable == true { groups[id] = nil } else { queue(id) }
    }

    private mutating func queue(_ id: ByteSlice) {
        guard let group = groups[id], let time = group.wakeAt,
            group.queuedAt.map({ time < $0 }) ?? true
        else { return }
        groups[id]?.queuedAt = time
        deadlines.insert(group.id, at: time)
    }

    private mutating func finish(_ change: PendingChange, _ turn: inout GroupTurn) {
        switch change {
        case .assignment(let id, let generation):
            groups[id]?.become(stableIn: generation, &turn)
            settle(id)
        case .staticMember(let id, let comeback):
            groups[id]?.welcome(comeback, &turn)
            settle(id)
        case .offsets(let waiter, let results): turn.answer(waiter, .commitOffsets(results))
        case .marker(let waiter): turn.answer(waiter, .endOffsets(nil))
        case .deletion(let waiter, let results, let ids):
            for id in ids { groups[id] = nil }
            turn.answer(waiter, .deleteGroups(results))
        case .offsetDeletion(let waiter, let results):
            turn.answer(waiter, .deleteOffsets(nil, results))
        case .consumers(let id, let change): applied(change, id, &turn)
        case .emptied(let id):
            groups[id]?.emptiness = .known
            settle(id)
        case .expiry: return
        }
    }

    private mutating func refuse(
        _ change: PendingChange,
        _ error: CoordinatorError,
        _ turn: inout GroupTurn
    ) {
        switch change {
        case .assignment(let id, let generation):
            groups[id]?.abandon(generation, error, &turn)
            settle(id)
        case .staticMember(let id, let comeback):
            groups[id]?.refuse(comeback, error, &turn)
            settle(id)
        case .deletion(_, _, let ids):
            // The next request reloads the group if it still exists.
            for id in ids { groups[id] = nil }
            refuseAnswers(of: change, error, &turn)
        case .consumers(let id, let change): lose(change, id, error, &turn)
        case .emptied(let id):
            groups[id]?.refuseEmptiness(&turn)
            settle(id)
        case .offsets, .marker, .offsetDeletion, .expiry: refuseAnswers(of: change, error, &turn)
        }
    }

    /// Responds with `error` for every result that has no error of its own.
    private func refuseAnswers(
        of change: PendingChange,
        _ error: CoordinatorError,
        _ turn: inout GroupTurn
    ) {
        switch change {
        case .offsets(let waiter, let results):
            turn.answer(waiter, .commitOffsets(results.map { $0.refused(error) }))
        case .marker(let waiter): turn.answer(waiter, .endOffsets(error))
        case .deletion(let waiter, let results, _):
            turn.answer(waiter, .deleteGroups(results.map { $0.refused(error) }))
        case .offsetDeletion(let waiter, let results):
            turn.answer(waiter, .deleteOffsets(nil, results.map { $0.refused(error) }))
        case .assignment, .staticMember, .consumers, .emptied, .expiry: return
        }
    }
}

extension PartitionResult {
    fileprivate func refused(_ error: CoordinatorError) -> PartitionResult {
        PartitionResult(place: place, error: self.error ?? error)
    }
}

extension GroupResult {
    fileprivate func refused(_ error: CoordinatorError) -> GroupResult {
        GroupResult(group: group, error: self.error ?? error)
    }
}
