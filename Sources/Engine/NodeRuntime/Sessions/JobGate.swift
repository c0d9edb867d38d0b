internal import DequeModule
public import MartletController

/// Limits the jobs that each tenant has in a shared queue, such as the workers'; it lives on one shard.
///
/// A tenant's further jobs wait here, in order, so that another tenant's job finds only a few ahead of it.
/// Every holder may run at least one job, and a sole tenant any number unless `limitsSoleTenant`.
public final class JobGate {
    /// Starts a job and returns true, or returns false if the job is no longer wanted.
    public typealias Start = () -> Bool

    /// The waiting jobs of one holder at which ``isFull(for:)`` becomes true.
    static let waitingMax = 1_024

    private let limitsSoleTenant: Bool
    private var running: BudgetTally
    private var waiting: [BudgetHolder: Deque<Start>] = [:]

    /// The holders whose jobs are being started; a job that ends at once must not recurse.
    private var starting: Set<BudgetHolder> = []

    public init(limit: Int, limitsSoleTenant: Bool = false) {
        running = BudgetTally(limit: limit)
        self.limitsSoleTenant = limitsSoleTenant
    }

    /// Whether so many of the holder's jobs wait that new work should be rejected.
    public func isFull(for holder: BudgetHolder) -> Bool {
        (waiting[holder]?.count ?? 0) >= Self.waitingMax
    }

    /// Calls `start` now or later; a job that has started must be ended by ``finish(for:)``.
    public func submit(for holder: BudgetHolder, _ start: @escaping Start) {
        guard holder != .soleTenant || limitsSoleTenant else {
            _ = start()
            return
        }
        waiting[holder, default: []].append(start)
        startJobs(of: holder)
        BudgetDelay.jobs.note(if: waiting[holder] != nil)
    }

    public func finish(for holder: BudgetHolder) {
        guard holder != .soleTenant || limitsSoleTenant else { return }
        running.add(-1, for: holder)
        startJobs(of: holder)
    }

    private func startJobs(of holder: BudgetHolder) {
        guard starting.insert(holder).inserted else { return }
        while running.held(by: holder) == 0 || running.available(to: holder) > 0,
            let start = waiting[holder]?.popFirst()
        {
            running.add(1, for: holder)
            if !start() { running.add(-1, for: holder) }
        }
        if waiting[holder]?.isEmpty == true { waiting[holder] = nil }
        starting.remove(holder)
    }
}
