internal import MartletController
internal import MartletEnvironment
internal import MartletFormats
internal import MartletKeyspace
internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage

/// A leader's duty to record its wall clock after the first write of its term, and when it has drifted.
struct ClockRecorder {
    /// The writes for which the recorded clock has not been checked yet.
    private struct Unchecked {
        let term: Term

        /// The revision before them, and when it was current.
        let revision: Revision
        let since: Instant
        let until: Instant

        /// The sequence number of the last reading that was proposed for them.
        var proposal: UInt64?
    }

    /// Well above the time between a turn's readings of the monotonic clock and the wall clock.
    private static let driftMillisecondsMax: UInt64 = 250

    /// Since when this replica has had its current revision; nil before the first tick.
    private var changedAt: Instant?
    private var unchecked: Unchecked?

    var isIdle: Bool { unchecked == nil }

    /// Notes that a command of `term` has superseded `revision`.
    mutating func noteWrite(
        after revision: Revision,
        in term: Term,
        of replica: Replica,
        at now: Instant
    ) {
        defer { changedAt = now }
        guard unchecked?.term != term, replica.isLeader, replica.raft.term == term else { return }
        unchecked = Unchecked(term: term, revision: revision, since: changedAt ?? now, until: now)
    }

    mutating func tick(
        recorded: RevisionTimeline.Clock?,
        in replica: Replica,
        _ service: KeyspaceService
    ) {
        let (now, proposals) = (service.engine.context.now, service.engine.proposals)
        changedAt = changedAt ?? now
        guard let writes = unchecked.take(), replica.isLeader, replica.raft.term == writes.term,
            let wallTime = service.wallClock?.milliseconds
        else { return }
        let offset = wallTime - replica.timestamp(at: now).number
        if let recorded, recorded.term == writes.term,
            (recorded.offset - offset).magnitude <= Self.driftMillisecondsMax
        {
            return
        }
        unchecked = writes
        if let sequence = writes.proposal, proposals.isPending(sequence, in: replica) { return }
        func time(_ past: Instant) -> Int64 {
            wallTime - Int64((now.number - past.number) / 1_000_000)
        }
        let reading = ClockReading(
            clock: RevisionTimeline.Clock(term: writes.term, offset: offset),
            revision: writes.revision,
            seen: time(writes.since)...time(writes.until)
        )
        let body = TimelineCodec.encode(reading)
        unchecked?.proposal = proposals.propose(.recordClock, body: body, in: replica)
    }

    /// A reading dates every write that precedes it in the log.
    mutating func didApply(_ reading: ClockReading) {
        if unchecked?.term == reading.clock.term, unchecked?.revision == reading.revision {
            unchecked = nil
        }
    }
}
