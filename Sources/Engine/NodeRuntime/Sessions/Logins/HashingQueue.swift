internal import DequeModule
public import MartletController
public import MartletEnvironment
internal import Synchronization

/// Runs password hashes on one worker at a time, so that they neither block a shard nor fill the workers.
///
/// Client addresses take turns, and so do the tenants at one address.
public final class HashingQueue: Sendable {
    public typealias Job = @Sendable () -> Void

    /// Waiting jobs of one tenant at one address.
    public static let jobsOfClientMax = 1_024

    /// Beyond this many waiting jobs each client has only `jobsGuaranteed`, up to four times as many in all.
    private static let jobsMax = 4_096
    private static let jobsGuaranteed = 4

    private struct Client: Hashable {
        let host: String
        let tenant: TenantID
    }

    private struct State {
        var workers: (any Workers)?
        var hosts: Deque<String> = []
        var tenants: [String: Deque<TenantID>] = [:]
        var jobs: [Client: Deque<Job>] = [:]

        /// Includes the job that is running.
        var count = 0

        mutating func enlist(_ client: Client) {
            if tenants[client.host] == nil { hosts.append(client.host) }
            tenants[client.host, default: []].append(client.tenant)
        }

        mutating func takeNext() -> Job? {
            guard let host = hosts.popFirst(), let tenant = tenants[host]?.popFirst() else {
                return nil
            }
            if tenants[host]?.isEmpty == true { tenants[host] = nil } else { hosts.append(host) }
            let client = Client(host: host, tenant: tenant)
            let job = jobs[client]?.popFirst()
            if jobs[client]?.isEmpty == true { jobs[client] = nil } else { enlist(client) }
            return job
        }
    }

    private let state = Mutex(State())

    public init() {}

    /// Sets the node's workers; until then every job is rejected.
    public func attach(_ workers: any Workers) { state.withLock { $0.workers = workers } }

    /// Queues a job, or returns false if the client has its share of the queue.
    public func submit(from host: String, in tenant: TenantID, _ job: @escaping Job) -> Bool {
        let client = Client(host: host, tenant: tenant)
        let position: Int? = state.withLock { state in
            let held = state.jobs[client]?.count ?? 0
            let share = state.count < Self.jobsMax ? Self.jobsOfClientMax : Self.jobsGuaranteed
            guard state.workers != nil, held < share, state.count < 4 * Self.jobsMax else {
                return nil
            }
            if held == 0 { state.enlist(client) } else { BudgetDelay.hashing.note() }
            state.jobs[client, default: []].append(job)
            state.count += 1
            return state.count
        }
        if position == 1 { runNext() }
        return position != nil
    }

    func waitingCount(from host: String, in tenant: TenantID) -> Int {
        state.withLock { $0.jobs[Client(host: host, tenant: tenant)]?.count ?? 0 }
    }

    private func runNext() {
        _ = state.withLock { $0.workers }?.submit(.continuation) { [weak self] in
            guard let self else { return }
            state.withLock { $0.takeNext() }?()
            let remaining = state.withLock { state in
                state.count -= 1
                return state.count
            }
            if remaining > 0 { runNext() }
        }
    }
}
