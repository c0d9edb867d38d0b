public import MartletModel
internal import MartletRaftCore

/// Keeps group time running in quiescent groups, which log nothing (docs/design/groups.md).
///
/// Every replica measures its own sleep, for the case that it becomes the leader. One periodic report for
/// the whole shard carries these times over a restart.
public final class SleepLedger {
    /// The records and blocks that may be appended to the file, beyond its initial size.
    private static let appendedCountMax = 4_096

    /// The time that a candidate may lack; more means that it has lost its file or was away.
    private static let toleranceMilliseconds: Int64 = 5_000

    /// Called with a replica's sleep and a node that asks for its vote, which is to `adopt` the record.
    public var onCampaign: (SleepReport.Record, NodeID) -> Void = { _, _ in }

    private let context: ReplicationContext

    /// The shard's running time in nanoseconds.
    private var elapsed: UInt64 = 0

    /// The records from before the start whose groups are not open yet.
    private var restored: [GroupID: SleepReport.Record] = [:]

    /// The slots whose sleep began or ended since the last report, and those that the file has as running.
    private var changed: Set<Int> = []
    private var running: Set<Int> = []

    /// What may still be appended before the file is replaced.
    private var room = 0
    private var reportedAt: UInt64 = 0
    private var isSaving = false
    private var hasFailed = false

    /// False from the failed retry of a save until one succeeds; leaders must then log the time instead.
    public private(set) var isSaved = true

    init(_ context: ReplicationContext) { self.context = context }

    /// Takes the records of the last run, before any replica is opened.
    public func restore(_ records: [SleepReport.Record]) {
        for record in records { restored[record.group] = record }
    }

    /// Returns a report to save if one is due; `didSave` must follow.
    ///
    /// Sleeps below half of the interval are left out, so that busy groups cause no writes.
    public func takeReport(everyTicks ticks: Int) -> SleepReport? {
        let interval = UInt64(ticks) * context.settings.tickNanoseconds
        guard !isSaving, elapsed >= reportedAt + interval else { return nil }
        reportedAt = elapsed
        var records = takeChanges(nanosecondsMin: interval / 2)
        guard !records.isEmpty || !running.isEmpty || hasFailed else { return nil }
        room -= records.count + 1
        let isComplete = room < 0
        if isComplete {
            records = restored.keys.sorted().compactMap { restored[$0] }
            records += context.replicas.compactMap(takeRecord)
            room = records.count + Self.appendedCountMax
        }
        isSaving = true
        return SleepReport(
            elapsedMilliseconds: Int64(elapsed / 1_000_000),
            records: records,
            isComplete: isComplete
        )
    }

    public func didSave(failure: String?) {
        if let failure, !hasFailed { context.report(.leaseTimeNotSaved(failure)) }
        isSaved = failure == nil || !hasFailed
        (isSaving, hasFailed) = (false, failure != nil)
        if hasFailed { room = 0 }
    }

    /// Takes a voter's sleep in place of a shorter one; `SleptTime`'s invariant holds for any replica's.
    ///
    /// A leader's time must not jump, and a sleep in progress could overlap the voter's.
    public func adopt(_ record: SleepReport.Record) {
        guard let replica = context.replicas[record.group], !replica.isLeader,
            replica.slept?.current == nil, record.index >= replica.slept?.index ?? .zero,
            let own = replica.slept?.time ?? replica.machine.time,
            record.time > own + Self.toleranceMilliseconds
        else { return }
        resume(from: record, in: replica)
    }

    /// The time that a copy of the replica's applied state may be advanced to, without any outage.
    public func sleptTime(of group: GroupID) -> GroupTime? {
        guard let replica = context.replicas[group], let slept = replica.slept,
            slept.index <= replica.raft.appliedIndex
        else { return nil }
        return slept.time
    }

    func didReceiveVoteRequest(from node: NodeID, in replica: Replica) {
        guard replica.slept != nil else { return }
        update(replica)
        guard let slept = replica.slept, let logged = replica.machine.time,
            slept.time > logged + Self.toleranceMilliseconds
        else { return }
        let record = SleepReport.Record(
            group: replica.id,
            index: slept.index,
            term: slept.term,
            time: slept.time,
            isRunning: false
        )
        onCampaign(record, node)
    }

    /// A long pause of the shard does not count, because its groups may have had no leader meanwhile.
    func didPass(nanoseconds: UInt64) {
        let limit = electionNanoseconds * UInt64(ReplicationLimits.electionsUntilCutOff)
        if nanoseconds <= limit { elapsed += nanoseconds }
    }

    func didOpen(_ replica: Replica) {
        if let record = restored.removeValue(forKey: replica.id) {
            resume(from: record, in: replica)
        }
    }

    private func resume(from record: SleepReport.Record, in replica: Replica) {
        guard !replica.raft.isDamaged,
            record.index >= replica.raft.appliedIndex, record.index <= replica.raft.lastIndex,
            replica.raft.term(at: record.index) == record.term
        else { return }
        replica.slept = SleptTime(index: record.index, term: record.term, base: record.time)
    }

    /// Forgets the replica's sleep, because it has a later command or snapshot, or is closed.
    func discard(_ replica: Replica) {
        guard replica.slept.take() != nil else { return }
        changed.remove(replica.slot)
        running.remove(replica.slot)
    }

    /// Notices that a sleep has begun or ended; called after each step and tick.
    func update(_ replica: Replica) {
        let leader = replica.raft.isQuiescent ? replica.leaderNode : nil
        guard leader != replica.slept?.current?.leader else { return }
        endSleep(of: replica)
        let index = replica.raft.appliedIndex
        guard let leader, index == replica.raft.lastIndex, replica.machine.keepsTimeAsleep,
            let base = replica.machine.time, let term = replica.raft.term(at: index)
        else { return }
        var slept = replica.slept ?? SleptTime(index: index, term: term, base: base)
        (slept.index, slept.term, slept.current) = (index, term, (elapsed, leader))
        replica.slept = slept
        changed.insert(replica.slot)
    }

    private var electionNanoseconds: UInt64 {
        UInt64(context.settings.raft.electionTicks) * context.settings.tickNanoseconds
    }

    private func endSleep(of replica: Replica) {
        guard let (since, leader) = replica.slept?.current else { return }
        var length = elapsed - since
        // No client could renew a lease during the timeout that revealed the leader's loss.
        if leader != context.node, context.cluster.isSilent(leader) {
            length -= min(length, electionNanoseconds)
        }
        replica.slept?.current = nil
        replica.slept?.nanoseconds += length
        changed.insert(replica.slot)
    }

    private func takeChanges(nanosecondsMin: UInt64) -> [SleepReport.Record] {
        changed.sorted().compactMap { slot in
            guard let replica = context.replicas[slot: slot], let slept = replica.slept,
                slept.totalNanoseconds(at: elapsed) >= nanosecondsMin || running.contains(slot)
            else { return nil }
            return takeRecord(of: replica)
        }
    }

    private func takeRecord(of replica: Replica) -> SleepReport.Record? {
        guard let slept = replica.slept else { return nil }
        changed.remove(replica.slot)
        if slept.current == nil {
            running.remove(replica.slot)
        } else {
            running.insert(replica.slot)
        }
        return SleepReport.Record(
            group: replica.id,
            index: slept.index,
            term: slept.term,
            time: slept.base + Int64(slept.totalNanoseconds(at: elapsed) / 1_000_000),
            isRunning: slept.current != nil
        )
    }
}
