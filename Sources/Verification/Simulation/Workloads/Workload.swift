internal import MartletCheckers
internal import MartletGroups

/// A family of clients or operators that sends requests to the cluster.
protocol Workload: AnyObject {
    /// Schedules the first requests, if the run's options enable the workload.
    func start()
    /// Called when the faults have ended.
    func faultsEnded()
    /// Called repeatedly after the faults have ended, for the cleanup that an operator would do.
    func assistRecovery()
    /// What clients must still achieve before they stop, or nil if they are done.
    var unfinishedWork: String? { get }
    /// What must still change after clients have stopped, or nil if nothing must.
    func pendingConvergence() throws(Violation) -> Violation?
    /// Checks what clients saw, at the end of the run.
    func checkResults() throws(Violation)
}

extension Workload {
    func start() {}
    func faultsEnded() {}
    func assistRecovery() {}
    var unfinishedWork: String? { nil }
    func pendingConvergence() throws(Violation) -> Violation? { nil }
    func checkResults() throws(Violation) {}
}

/// The client numbers of workloads that call a shard directly.
///
/// No front uses them.
enum DirectCaller: UInt32 {
    case leadership = 3_000_000
    case transientKeyspaces
    /// A caller that does not wait for the outcome.
    case anonymous

    func waiter(_ request: UInt64 = 0) -> Waiter { Waiter(client: rawValue, request: request) }

    func owns(_ completion: Completion) -> Bool { completion.waiter.client == rawValue }
}
