internal import MartletBytes
internal import MartletController
internal import MartletModel

/// The backups that pause one coordinator's EndTxn requests, and the requests that wait for them.
///
/// A hold only makes a quiet moment likely. Its generation tells whether there was one.
struct CommitHolds<Request> {
    /// The longest that a backup delays a commit, also if its node fails.
    static var pauseSecondsMax: UInt8 { 10 }

    /// After its pause a hold still watches for commits, so that a slow backup of a quiet tenant succeeds.
    static var lifetimeNanoseconds: UInt64 { 300_000_000_000 }

    /// Beyond this the oldest hold is dropped.
    static var countMax: Int { 16 }

    private struct Hold {
        let token: UInt64
        let tenant: TenantID

        /// Nil once the pause is over.
        var pauseEnd: Instant?
        let deadline: Instant

        /// Changes whenever one of the tenant's commits takes effect; no value is used twice.
        var generation: UInt64

        func covers(_ id: ByteSlice) -> Bool { tenant.localID(of: id) != nil }
    }

    private var holds: [Hold] = []
    private var parked: [Request] = []
    private var lastGeneration: UInt64 = 0

    /// Starts a hold unless it exists, and returns its generation.
    mutating func begin(
        _ token: UInt64,
        of tenant: TenantID,
        seconds: UInt8,
        at now: Instant
    ) -> UInt64 {
        if let hold = holds.first(where: { $0.token == token }) { return hold.generation }
        if holds.count == Self.countMax { holds.removeFirst() }
        lastGeneration += 1
        holds.append(
            Hold(
                token: token,
                tenant: tenant,
                pauseEnd: now + UInt64(min(seconds, Self.pauseSecondsMax)) * 1_000_000_000,
                deadline: now + Self.lifetimeNanoseconds,
                generation: lastGeneration
            )
        )
        return lastGeneration
    }

    /// Ends a hold, and returns its generation with the requests to submit again, oldest first.
    mutating func end(_ token: UInt64) -> (generation: UInt64?, requests: [Request]) {
        guard let index = holds.firstIndex(where: { $0.token == token }) else { return (nil, []) }
        return (holds.remove(at: index).generation, takeParked())
    }

    /// Ends overdue pauses and holds, and returns the requests to submit again.
    mutating func expire(at now: Instant) -> [Request] {
        guard !holds.isEmpty else { return [] }
        holds.removeAll { $0.deadline <= now }
        for index in holds.indices where holds[index].pauseEnd.map({ $0 <= now }) == true {
            holds[index].pauseEnd = nil
        }
        return takeParked()
    }

    /// Keeps the request and returns true if a hold pauses its transactional ID.
    mutating func park(_ request: Request, of id: ByteSlice) -> Bool {
        guard holds.contains(where: { $0.pauseEnd != nil && $0.covers(id) }),
            parked.count < Limits.delayedRequestsMax
        else { return false }
        parked.append(request)
        return true
    }

    /// Records that the commit markers of a transaction are about to be sent.
    mutating func noteCommit(of id: ByteSlice) {
        for index in holds.indices where holds[index].covers(id) {
            lastGeneration += 1
            holds[index].generation = lastGeneration
        }
    }

    private mutating func takeParked() -> [Request] {
        defer { parked = [] }
        return parked
    }
}
