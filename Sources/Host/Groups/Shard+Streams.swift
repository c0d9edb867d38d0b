internal import Bytes
public import Coordinators
public import Model
internal import RaftCore
internal import Segments
public import Streams

/// How far a replica of a partition can be believed.
public enum ReplicaStanding: Sendable, Equatable {
    /// It leads, and has applied all that was committed before.
    case serves(Term)

    /// It follows, or has just been elected: what others have told readers it may lack, until a `read` that
    /// was asked since is served.
    case mayLag(Term)

    public var term: Term {
        switch self {
        case .serves(let term), .mayLag(let term): term
        }
    }
}

// Partitions and coordinators among a shard's groups.
extension Shard {
    /// The partition of a group, for reading; nil if the group is another or elsewhere.
    public func partition(_ group: GroupID) -> Partition? {
        partitionMachine(group)?.partition
    }

    func partitionMachine(_ group: GroupID) -> PartitionMachine? {
        guard let place = place(of: group), case .partition(let machine) = groups[place].machine
        else { return nil }
        return machine
    }

    /// Gives this node's replica of a partition its topic's `segment.bytes` and `segment.ms`.
    public func setRollPolicy(_ policy: RollPolicy, of group: GroupID) {
        partitionMachine(group)?.retention.rollPolicy = policy
    }

    /// Does every replica's share of a retention check; `now` is in milliseconds since 1970.
    ///
    /// Notes the arrival time of undated batches, and requests the snapshot that deletes segment files
    /// before the log start, which an idle partition would otherwise never take.
    public func maintainRecords(of group: GroupID, now: Int64) {
        guard let place = place(of: group), case .partition(let machine) = groups[place].machine
        else { return }
        let start = machine.partition.logStartOffset
        machine.retention.checkpoint(at: now, logStart: start)
        guard let oldest = machine.segments.segments.first, oldest.endOffset <= start,
            !groups[place].snapshots.isSaving, !groups[place].raft.isDamaged
        else { return }
        groups[place].snapshots.isWanted = true
        touch(place)
    }

    /// Decides which records of a partition have expired.
    public func retention(of group: GroupID, _ rules: RetentionRules) -> RetentionDecision {
        guard let machine = partitionMachine(group) else { return RetentionDecision() }
        return machine.retention.decide(rules, for: machine.partition, machine.segments)
    }

    /// Has a worker scan a partition's oldest segment, for later calls of `retention(of:_:)`.
    public func scanForRetention(_ group: GroupID) {
        guard let machine = partitionMachine(group) else { return }
        machine.retention.beginScan()
        let start = machine.partition.logStartOffset
        let query = RecordQuery.extents(from: start, machine.retention.rollPolicy)
        read(query, of: group, for: .ofStreams(0, request: 0))
    }

    public func isScanningForRetention(_ group: GroupID) -> Bool {
        partitionMachine(group)?.retention.isScanning ?? false
    }

    /// How far a partition of a compacted topic is worth compacting, `now` in milliseconds since 1970;
    /// nil if it is not.
    public func compactionEnd(of group: GroupID, _ rules: CompactionRules, now: Int64) -> Offset? {
        guard let machine = partitionMachine(group), !machine.isToBeCompacted else { return nil }
        return machine.retention.compactionEnd(
            rules,
            for: machine.partition,
            machine.segments,
            now: now
        )
    }

    /// Of a partition's records here, in memory or on disk.
    public func recordBytes(of group: GroupID) -> Int {
        guard let machine = partitionMachine(group) else { return 0 }
        let end = machine.segments.endOffset ?? .zero
        return machine.segments.byteCount + machine.partition.byteCount(from: end)
    }

    /// The state of a coordinator, for reading; nil if the group is another or elsewhere.
    public func coordinator(_ group: GroupID) -> CoordinatorState? {
        guard let place = place(of: group), case .coordinator(let machine) = groups[place].machine
        else { return nil }
        return machine.state
    }

    /// The term in which this node leads the group and has applied all that was committed before;
    /// nil otherwise.
    ///
    /// Only then may it say how long a log is, or what a coordinator has promised: a leader that has
    /// just been chosen may not have applied all that the last one answered.
    public func servingTerm(_ group: GroupID) -> Term? {
        guard let place = place(of: group) else { return nil }
        let group = groups[place]
        #if MARTLET_MUTANTS
        if settings.mutant == .newLeaderServesAtOnce, group.isLeader { return group.raft.term }
        #endif
        guard group.isLeader, group.appliedTerm == group.raft.term else { return nil }
        return group.raft.term
    }

    /// How this node's replica of a partition can be read; nil if whoever wants to is to go to the leader.
    ///
    /// Who would rather read near by than from the leader may do so from one that follows.
    public func standing(of group: GroupID, mayFollow: Bool) -> ReplicaStanding? {
        if let term = servingTerm(group) { return .serves(term) }
        guard let status = status(group), status.leader != nil, !status.isDamaged,
            status.isLeader || mayFollow
        else { return nil }
        #if MARTLET_MUTANTS
        if settings.mutant == .replicasTellTheirOwnEnd { return .serves(status.term) }
        #endif
        return .mayLag(status.term)
    }

    func apply(
        _ entry: Entry,
        _ header: CommandHeader,
        _ body: ByteSlice,
        to machine: PartitionMachine,
        in group: Group
    ) {
        #if MARTLET_MUTANTS
        let (term, time) = infected(entry.term, header.time, in: group)
        #else
        let (term, time) = (entry.term, header.time)
        #endif
        let result = machine.apply(header.kind, body, in: term, at: time)
        if case .success(.compacted)? = result { noteCompaction(of: group) }
        guard let waiter = closeOwn(header, in: group) else { return }
        guard let result else { return refuse(waiter, .malformedCommand) }
        complete(waiter, .streams(.partition(result)))
    }

    func apply(
        _ entry: Entry,
        _ header: CommandHeader,
        _ body: ByteSlice,
        to machine: CoordinatorMachine,
        in group: Group
    ) {
        let isSound = machine.apply(body, at: header.time)
        guard let waiter = closeOwn(header, in: group) else { return }
        guard isSound else { return refuse(waiter, .malformedCommand) }
        complete(waiter, .streams(.coordinated))
    }
}
