internal import Bytes
internal import Controller
internal import Coordinators
internal import Groups
internal import Model

/// The coordinators that this node leads, and who waits for what they say.
///
/// Who is alone in a consumers' group, who is asked to join again, is known here only; whoever leads
/// next begins with what the log has.
struct CoordinatorDesk {
    struct Office {
        var term: Term
        var coordinator: GroupCoordinator
    }

    /// By group; never looked through.
    var offices: [GroupID: Office] = [:]

    /// The settings of all group coordinators, derived from `groupConfigs`.
    private(set) var groupSettings = GroupSettings()
    private var groupConfigs: [GroupConfig] = []

    /// Who hears an answer, by the coordinator's number for him.
    private var waiting: [UInt64: (GroupAnswer) -> Void] = [:]

    /// What is in a log, or on its way there, by our number for it.
    private var proposals: [UInt64: (group: GroupID, ticket: CoordinatorTicket)] = [:]
    private var lastNumber: UInt64 = 0

    /// Who hears what became of the front's own commands and reads.
    private var expecting: [UInt64: (CompletionResult) -> Void] = [:]

    /// Passes changed group settings on to the coordinators.
    mutating func configure(_ configs: [GroupConfig]) {
        // Assigning even an equal array shares its storage, which makes the next comparison O(1).
        defer { groupConfigs = configs }
        guard configs != groupConfigs else { return }
        let settings = GroupSetting.coordinatorSettings(configs)
        groupSettings = settings
        for id in offices.keys.sorted() { offices[id]?.coordinator.settings = settings }
    }

    /// The number of a command or a read of the front's own.
    mutating func expect(_ body: @escaping (CompletionResult) -> Void) -> UInt64 {
        lastNumber += 1
        expecting[lastNumber] = body
        return lastNumber
    }

    mutating func takeExpecting(_ number: UInt64) -> ((CompletionResult) -> Void)? {
        expecting.removeValue(forKey: number)
    }

    mutating func wait(_ body: @escaping (GroupAnswer) -> Void) -> CoordinatorWaiter {
        lastNumber += 1
        waiting[lastNumber] = body
        return CoordinatorWaiter(lastNumber)
    }

    mutating func take(_ waiter: CoordinatorWaiter) -> ((GroupAnswer) -> Void)? {
        waiting.removeValue(forKey: waiter.number)
    }

    mutating func note(_ ticket: CoordinatorTicket, of group: GroupID) -> UInt64 {
        lastNumber += 1
        proposals[lastNumber] = (group, ticket)
        return lastNumber
    }

    mutating func takeProposal(
        _ number: UInt64
    ) -> (group: GroupID, ticket: CoordinatorTicket)? {
        proposals.removeValue(forKey: number)
    }
}

// Between the coordinators, which are pure, and the shard.
extension KafkaFront {
    /// The connection number of the front's own proposals.
    static let ownConnection: UInt32 = (1 << 30) - 1

    /// The group that coordinates a key; nil if there is none yet.
    func coordinatorGroup(of key: ByteSlice) -> GroupID? {
        guard let groups = shard.metadata?.coordinators, !groups.isEmpty else { return nil }
        return groups[CoordinatorHash.place(of: key, among: groups.count)].group
    }

    /// Asks the coordinator of a consumers' group; at once an error if this node is not it.
    func ask(
        _ group: ByteSlice,
        _ request: GroupRequest,
        _ hear: @escaping (GroupAnswer) -> Void
    ) -> CoordinatorError? {
        guard let id = coordinatorGroup(of: group) else { return .coordinatorNotAvailable }
        return ask(id, request, hear)
    }

    func ask(
        _ id: GroupID,
        _ request: GroupRequest,
        _ hear: @escaping (GroupAnswer) -> Void
    ) -> CoordinatorError? {
        guard takeOffice(id), let state = shard.coordinator(id) else {
            return absence(of: id)
        }
        let waiter = desk.wait(hear)
        let now = shard.groupTime(id)
        let effects = desk.offices[id]?.coordinator.receive(
            request,
            from: waiter,
            state: state,
            now: now
        )
        carryOut(effects ?? [], of: id)
        return nil
    }

    /// Why this node cannot speak for a coordinator.
    func absence(of id: GroupID) -> CoordinatorError {
        shard.status(id)?.isLeader == true ? .coordinatorLoadInProgress : .notCoordinator
    }

    /// Whether this node leads the coordinator and knows all that it has promised.
    func takeOffice(_ id: GroupID) -> Bool {
        let term = shard.servingTerm(id)
        if let office = desk.offices[id], office.term != term { leaveOffice(id) }
        guard let term, let state = shard.coordinator(id) else { return false }
        desk.configure(shard.metadata?.groupConfigs ?? [])
        guard desk.offices[id] == nil else { return true }
        let coordinator = GroupCoordinator(
            settings: desk.groupSettings,
            term: term,
            state: state,
            now: shard.groupTime(id)
        )
        desk.offices[id] = CoordinatorDesk.Office(term: term, coordinator: coordinator)
        beginCoordinating(id, term, state)
        return true
    }

    private func leaveOffice(_ id: GroupID) {
        guard var office = desk.offices.removeValue(forKey: id) else { return }
        carryOut(office.coordinator.resign(), of: id)
        endCoordinating(id)
    }

    /// Sessions end, rebalances are over, offsets expire.
    func passTimeForCoordinators() {
        // Deleted topics are noticed though nobody asks for anything.
        if !desk.offices.isEmpty { refreshIndexes() }
        for group in shard.metadata?.coordinators ?? [] { passTime(group.group) }
    }

    /// Nobody needs what was committed of topics that are no more.
    func forgetOffsets(of topics: [ByteSlice]) {
        guard !topics.isEmpty, !desk.offices.isEmpty else { return }
        for coordinator in shard.metadata?.coordinators ?? []
        where desk.offices[coordinator.group] != nil {
            _ = ask(coordinator.group, .forgetTopics(topics)) { _ in }
        }
    }

    private func passTime(_ id: GroupID) {
        guard takeOffice(id), let state = shard.coordinator(id) else { return }
        passTimeForTransactions(id)
        let now = shard.groupTime(id)
        guard let deadline = desk.offices[id]?.coordinator.nextDeadline, deadline <= now else {
            return
        }
        carryOut(desk.offices[id]?.coordinator.passTime(state: state, now: now) ?? [], of: id)
    }

    /// Has a majority say that nobody has followed this node as the groups' coordinator: one that was
    /// cut off does not know what was committed since.
    func confirmOffices(of names: [ByteSlice], then body: @escaping (Bool) -> Void) {
        let groups = Set(names.compactMap { coordinatorGroup(of: $0) })
        let led = groups.sorted().filter { shard.status($0)?.isLeader == true }
        var openCount = led.count
        var isSure = true
        guard openCount > 0 else { return body(true) }
        for group in led {
            let number = desk.expect { result in
                openCount -= 1
                if case .readable = result {} else { isSure = false }
                if openCount == 0 { body(isSure) }
            }
            shard.read(group, for: .ofStreams(Self.ownConnection, request: number))
        }
        requestTurn()
    }

    func completeOwn(_ number: UInt64, _ result: CompletionResult) {
        guard let (group, ticket) = desk.takeProposal(number) else {
            desk.takeExpecting(number)?(result)
            return
        }
        let isApplied = if case .streams(.coordinated) = result { true } else { false }
        guard ticket.part == .groups else {
            return complete(ticket, of: group, isApplied: isApplied)
        }
        let now = shard.groupTime(group)
        let effects: [CoordinatorEffect]?
        if isApplied {
            effects = desk.offices[group]?.coordinator.committed(ticket, now: now)
        } else {
            effects = desk.offices[group]?.coordinator.refused(ticket, now: now)
        }
        carryOut(effects ?? [], of: group)
    }

    private func carryOut(_ effects: [CoordinatorEffect], of group: GroupID) {
        for effect in effects {
            switch effect {
            case .answer(let waiter, let answer): desk.take(waiter)?(answer)
            case .propose(let command, let ticket): propose(command, ticket, to: group)
            }
        }
    }

    func propose(_ command: CoordinatorCommand, _ ticket: CoordinatorTicket, to group: GroupID) {
        let number = desk.note(ticket, of: group)
        shard.propose(
            .coordinate,
            body: command.bytes,
            to: group,
            for: .ofStreams(Self.ownConnection, request: number)
        )
        requestTurn()
    }
}
