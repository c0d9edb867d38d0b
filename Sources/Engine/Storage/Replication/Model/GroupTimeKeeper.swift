internal import MartletModel

/// A group's replicated clock, as one node sees it.
///
/// The leader's monotonic clock drives it from the last timestamp in the log. The leader starts once it
/// has applied an entry of its own term, when it knows all earlier timestamps.
///
/// Invariant: within a term the leader's group time advances exactly as its clock does. Lease and
/// session deadlines therefore do not depend on the commit rate or latency.
struct GroupTimeKeeper {
    /// The highest timestamp applied.
    private var applied = GroupTime.zero

    /// The group time at one instant of this node's clock.
    private var origin = (time: GroupTime.zero, at: Instant.zero)
    private var leaderTerm: Term?

    /// Starts the clock; no group time has passed on this node before `now`.
    mutating func begin(at now: Instant) { origin.at = now }

    /// Records the timestamp of an applied entry or snapshot.
    ///
    /// A follower resets its estimate to it. A leader does not, because its own timestamps are older
    /// than its clock by the commit latency.
    mutating func observe(_ time: GroupTime, at now: Instant) {
        guard time > applied else { return }
        applied = time
        if leaderTerm == nil || time > estimate(at: now) { origin = (time, now) }
    }

    /// Restarts the estimate from the last timestamp, as the leader of a new term does.
    mutating func rewind(at now: Instant) { origin = (applied, now) }

    /// Starts driving the time, after the leader has applied an entry of `term`.
    ///
    /// `slept` is the time that the replica has reached in its sleep since the last command.
    mutating func lead(in term: Term, slept: GroupTime?, at now: Instant) {
        guard leaderTerm != term else { return }
        leaderTerm = term
        origin = (max(applied, slept ?? applied), now)
    }

    mutating func stopLeading() { leaderTerm = nil }

    /// The timestamp for a command that the leader proposes in `term`.
    func stamp(in term: Term, at now: Instant) -> GroupTime {
        leaderTerm == term ? estimate(at: now) : applied
    }

    /// The group time: exact on the leader, and behind by the replication delay on a follower.
    func estimate(at now: Instant) -> GroupTime {
        guard now > origin.at else { return origin.time }
        return origin.time + Int64((now.number - origin.at.number) / 1_000_000)
    }
}
