internal import MartletEtcdWire
internal import MartletModel
internal import MartletNodeRuntime

/// Ends calls that have passed their deadline, and streams that require a leader and have none.
final class CallTimers {
    private let calls: ActiveCalls
    private let context: ShardContext

    /// No call's deadline is earlier; calls that finish in time cost no further work.
    private var nextDeadline: Instant?

    /// The streams with `hasleader: true`, and since when each has been seen without a leader.
    private var leaderlessSince = SlotMap<Instant?>()
    private var nextLeaderCheck = Instant.zero

    init(_ calls: ActiveCalls) {
        self.calls = calls
        context = calls.context
    }

    func trackDeadline(of call: Call) {
        guard let deadline = call.request.deadline else { return }
        nextDeadline = min(nextDeadline ?? deadline, deadline)
    }

    func requireLeader(for call: Call) { leaderlessSince.insert(nil, for: call.id) }

    func requiresLeader(_ call: Call) -> Bool { leaderlessSince.contains(call.id) }

    func release(_ call: Call) { leaderlessSince.remove(call.id) }

    func tick() {
        if let next = nextDeadline, context.now > next { expireCalls() }
        if !leaderlessSince.isEmpty, context.now >= nextLeaderCheck { checkLeaders() }
    }

    /// A deadline counts from a clock reading after the request arrived, so it is never early.
    ///
    /// That matters: etcd's Go client would use the remaining time to repeat a write on another node.
    private func expireCalls() {
        nextDeadline = nil
        for call in calls.all {
            if let deadline = call.request.deadline, context.now > deadline {
                calls.end(call, .deadlineExceeded)
            } else {
                trackDeadline(of: call)
            }
        }
    }

    private func checkLeaders() {
        let limit = context.settings.leaderlessNanoseconds
        nextLeaderCheck = context.now + limit / Limits.leaderChecksPerTimeout
        for id in leaderlessSince.ids {
            guard let call = calls[id], let previous = leaderlessSince[id] else { continue }
            let since = context.hasLeader(call.group) ? nil : previous ?? context.now
            if let since, context.now >= since + limit {
                calls.end(call, ErrorMapping.noLeader)
            } else {
                leaderlessSince.insert(since, for: id)
            }
        }
    }
}
