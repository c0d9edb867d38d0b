internal import MartletEnvironment
internal import MartletModel
internal import Synchronization

/// A worker pool whose jobs run when the simulation says so.
final class SimulatedWorkers: Workers {
    private struct State {
        var jobs: [UInt64: @Sendable () -> Void] = [:]
        var lastTicket: UInt64 = 0
        var lastScheduled: UInt64 = 0
    }

    private let state = Mutex(State())
    private let wake: @Sendable () -> Void

    /// `wake` is called for each new job.
    init(wake: @escaping @Sendable () -> Void) { self.wake = wake }

    func submit(_ standing: JobAdmission, _ job: @escaping @Sendable () -> Void) -> WorkTicket? {
        defer { wake() }
        return state.withLock {
            $0.lastTicket += 1
            $0.jobs[$0.lastTicket] = job
            return WorkTicket(number: $0.lastTicket)
        }
    }

    func cancel(_ ticket: WorkTicket) { state.withLock { $0.jobs[ticket.number] = nil } }

    /// Returns the tickets of the jobs that were submitted since the last call.
    func takeNewTickets() -> Range<UInt64> {
        state.withLock { state in
            defer { state.lastScheduled = state.lastTicket }
            return state.lastScheduled + 1..<state.lastTicket + 1
        }
    }

    /// Runs a job unless it was cancelled.
    func run(_ ticket: UInt64) { state.withLock { $0.jobs.removeValue(forKey: ticket) }?() }
}

/// The shards that mailboxes and worker pools have asked to wake up during the current event.
///
/// Those callbacks must be `Sendable`, so they cannot reach the event queue themselves.
final class WakeUps: Sendable {
    private let pending = Mutex<[(node: Int, shard: ShardID)]>([])

    func add(node: Int, shard: ShardID) { pending.withLock { $0.append((node, shard)) } }

    /// Removes and returns the newest request.
    func next() -> (node: Int, shard: ShardID)? { pending.withLock { $0.popLast() } }
}
