internal import MartletController
internal import MartletSessions
internal import Synchronization

/// A node's memory for the schemas that requests are parsing and comparing.
///
/// A request is charged at most a third of it, so that other tenants keep some room. Those that need more
/// also run one at a time. The HTTP port's limit on requests in progress bounds the queues.
final class ParsingBudget: Sendable {
    /// The memory that is reserved for each byte of a schema's text.
    static let bytesPerTextByte = 128

    let memory: QueuedBudget
    let largeRequests = QueuedBudget(limit: 1)
    private let limitBytes: Int

    init(limitBytes: Int) {
        self.limitBytes = limitBytes
        memory = QueuedBudget(limit: limitBytes)
    }

    /// The longest new text that a request may submit, which may take four times the budget.
    var textBytesMax: Int { limitBytes / Self.bytesPerTextByte * 4 }

    /// Waits for memory, and holds it for as long as the result is kept.
    func reserve(textBytes: Int, for tenant: TenantID) async -> [QueuedBudget.Lease] {
        let needed = textBytes * Self.bytesPerTextByte
        let charged = min(needed, limitBytes / 3)
        var leases = [await memory.lease(charged, for: .tenant(tenant))]
        if needed > charged { leases.append(await largeRequests.lease(1, for: .soleTenant)) }
        return leases
    }
}

/// A budget whose holders wait for room, each in the order of its requests.
final class QueuedBudget: Sendable {
    /// An amount that is held until this object is released.
    final class Lease: Sendable {
        private let release: @Sendable () -> Void

        fileprivate init(release: @escaping @Sendable () -> Void) { self.release = release }

        deinit { release() }
    }

    private struct Request {
        let amount: Int
        let holder: BudgetHolder
        let continuation: CheckedContinuation<Void, Never>
    }

    private struct State {
        var tally: BudgetTally
        var waiting: [Request] = []

        /// Charges the request if its holder has any room, and otherwise queues it.
        mutating func admit(_ request: Request) -> Bool {
            guard tally.available(to: request.holder) > 0 else {
                waiting.append(request)
                return false
            }
            tally.add(request.amount, for: request.holder)
            return true
        }
    }

    private let state: Mutex<State>

    init(limit: Int) { state = Mutex(State(tally: BudgetTally(limit: limit))) }

    var waitingCount: Int { state.withLock { $0.waiting.count } }

    func lease(_ amount: Int, for holder: BudgetHolder) async -> Lease {
        await withCheckedContinuation { continuation in
            let request = Request(amount: amount, holder: holder, continuation: continuation)
            let isAdmitted = state.withLock { $0.admit(request) }
            BudgetDelay.threads.note(if: !isAdmitted)
            if isAdmitted { continuation.resume() }
        }
        return Lease { self.release(amount, for: holder) }
    }

    private func release(_ amount: Int, for holder: BudgetHolder) {
        let admitted = state.withLock { state in
            state.tally.add(-amount, for: holder)
            return exchange(&state.waiting, with: []).filter { state.admit($0) }
        }
        for request in admitted { request.continuation.resume() }
    }
}
