public import MartletController
public import MartletGroups
internal import Synchronization

/// A budget whose holders wait for room, each in the order of its requests.
public final class QueuedBudget: Sendable {
    /// An amount that is held until this object is released.
    public final class Lease: Sendable {
        private let release: @Sendable () -> Void

        init(release: @escaping @Sendable () -> Void) { self.release = release }

        deinit { release() }
    }

    private struct Request {
        let amount: Int
        let holder: BudgetHolder
        let continuation: CheckedContinuation<Void, Never>
    }

    private struct State {
        var tally: BudgetTally
        let limitMax: Int
        let charge: PoolCharge?
        var waiting: [Request] = []

        mutating func add(_ amount: Int, for holder: BudgetHolder) {
            tally.add(amount, for: holder)
            tally.limit = charge?.limit(upTo: limitMax, holding: tally.used) ?? limitMax
        }

        /// Charges the request if there is room for it, and otherwise queues it.
        mutating func admit(_ request: Request) -> Bool {
            guard tally.available(to: request.holder) > 0 else {
                waiting.append(request)
                return false
            }
            add(request.amount, for: request.holder)
            return true
        }
    }

    private let state: Mutex<State>

    /// With a pool, the amounts are bytes that count against it.
    public init(limit: Int, in pool: MemoryPool? = nil) {
        let charge = pool.map { PoolCharge(to: $0) }
        state = Mutex(State(tally: BudgetTally(limit: limit), limitMax: limit, charge: charge))
    }

    public var waitingCount: Int { state.withLock { $0.waiting.count } }

    /// It reads as full while a request waits, which even a sole tenant's do from half of the limit on.
    public func gauge(of use: MemoryUse) -> MemoryGauge {
        MemoryGauge(use, limitBytes: self.state.withLock { $0.limitMax }) { [self] tenant in
            state.withLock { state in
                if let tenant { return state.tally.held(by: .tenant(tenant)) }
                return state.waiting.isEmpty ? state.tally.used : state.limitMax
            }
        }
    }

    public func lease(_ amount: Int, for holder: BudgetHolder) async -> Lease {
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
            state.add(-amount, for: holder)
            return exchange(&state.waiting, with: []).filter { state.admit($0) }
        }
        for request in admitted { request.continuation.resume() }
    }
}
