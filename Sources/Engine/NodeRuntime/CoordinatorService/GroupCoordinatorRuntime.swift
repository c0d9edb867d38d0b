internal import MartletModel
internal import MartletStreams

/// Runs a `GroupCoordinator` for one term: it feeds it time and proposal results, and executes its effects.
///
/// Every submitted request is completed exactly once, by ``resign()`` at the latest.
final class GroupCoordinatorRuntime {
    private let log: CoordinatorLog
    private(set) var coordinator: GroupCoordinator
    private var completions: [CoordinatorWaiter: (GroupAnswer) -> Void] = [:]
    private var lastWaiter: UInt64 = 0

    init(_ log: CoordinatorLog, term: Term, state: CoordinatorState) {
        self.log = log
        coordinator = GroupCoordinator(
            settings: log.host.groupSettings,
            term: term,
            state: state,
            now: log.time
        )
    }

    func configure(_ settings: GroupSettings) { coordinator.configure(settings, now: log.time) }

    /// Submits a request; one that changes nothing is completed before this returns.
    func submit(
        _ request: GroupRequest,
        state: CoordinatorState,
        completion: @escaping (GroupAnswer) -> Void
    ) {
        lastWaiter += 1
        let waiter = CoordinatorWaiter(lastWaiter)
        completions[waiter] = completion
        execute(coordinator.receive(request, from: waiter, state: state, now: log.time))
    }

    /// Expires sessions, rebalances and offsets.
    func tick() {
        let now = log.time
        guard coordinator.nextDeadline <= now, let state = log.state else { return }
        execute(coordinator.passTime(state: state, now: now))
    }

    /// Fails all pending requests.
    func resign() { execute(coordinator.resign()) }

    private func execute(_ effects: [CoordinatorEffect]) {
        for effect in effects {
            switch effect {
            case .answer(let waiter, let answer): completions.removeValue(forKey: waiter)?(answer)
            case .propose(let command, let ticket):
                log.propose(command) { [weak self] in self?.complete(ticket, isApplied: $0) }
            }
        }
    }

    private func complete(_ ticket: CoordinatorTicket, isApplied: Bool) {
        let now = log.time
        execute(
            isApplied
                ? coordinator.committed(ticket, now: now) : coordinator.refused(ticket, now: now)
        )
    }
}
