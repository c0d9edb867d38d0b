public import MartletEnvironment
internal import Synchronization

/// Workers without threads: jobs run on the caller's thread when a test says so.
public final class ManualWorkers: Workers {
    private struct State {
        var jobs: [(ticket: WorkTicket, body: @Sendable () -> Void)] = []
        var lastTicket: UInt64 = 0
        var jobsMax = Int.max
    }

    private let state = Mutex(State())

    public init() {}

    /// The number of jobs that have not started.
    public var waitingCount: Int { state.withLock { $0.jobs.count } }

    /// Rejects fresh jobs while `count` are waiting.
    public func limit(to count: Int) { state.withLock { $0.jobsMax = count } }

    public func submit(
        _ standing: JobAdmission,
        _ job: @escaping @Sendable () -> Void
    ) -> WorkTicket? {
        state.withLock { state in
            guard standing == .continuation || state.jobs.count < state.jobsMax else { return nil }
            state.lastTicket += 1
            let ticket = WorkTicket(number: state.lastTicket)
            state.jobs.append((ticket, job))
            return ticket
        }
    }

    public func cancel(_ ticket: WorkTicket) {
        state.withLock { $0.jobs.removeAll { $0.ticket == ticket } }
    }

    /// Runs the oldest job, and returns false if there is none.
    @discardableResult
    public func runNext() -> Bool {
        let job = state.withLock { $0.jobs.isEmpty ? nil : $0.jobs.removeFirst() }
        job?.body()
        return job != nil
    }

    /// Runs the jobs that are waiting; their results reach the fronts with the next turn.
    public func runAll() {
        for _ in 0..<waitingCount { runNext() }
    }
}
