internal import MartletController
public import MartletEnvironment
public import MartletModel
public import MartletRaftCore
public import MartletStorage
public import MartletStreams

public struct PartitionSettings: Sendable {
    /// The size from which segments refer to a batch in the journal; nil if the disk cannot (docs/design/streams.md).
    public var referencedBytesMin: Int?

    /// The memory for the records of all partitions of the node.
    public var recordMemoryBytes: Int

    /// The memory in which the node may keep flushed records beyond that.
    public var recordCacheBytes = 0

    /// A short flush defers its snapshot until the node has applied this multiple of that memory
    /// since the partition's last snapshot.
    ///
    /// The journals grow by as much.
    public var snapshotAgeInRecordMemories: Int

    /// The rate at which a repair fetches records from a node that has no replication throttle.
    public var copyBytesPerSecond = Int.max

    public init(recordMemoryBytes: Int, snapshotAgeInRecordMemories: Int) {
        self.recordMemoryBytes = recordMemoryBytes
        self.snapshotAgeInRecordMemories = snapshotAgeInRecordMemories
    }

    /// The free bytes below which the disk must reject writes to segment files.
    ///
    /// This stops flushes, log compaction and incoming replicas before the disk counts as exhausted.
    public static func segmentFloorBytes(reserveBytes: Int) -> Int { reserveBytes / 3 }
}

/// Runs the topic partitions of one shard: appends, flushes, segment reads, retention and compaction.
///
/// Methods that take a group do nothing, or refuse with `unknownGroup`, unless it is a partition on this shard.
public final class PartitionService {
    public let resources: NodeResources
    public let memory: RecordMemory
    public let diskSpace: DiskSpaceGuard
    public let repairs: RecordRepair

    /// Without one, records are not dated.
    public var wallClock: (any WallClock)?
    private var isReclaiming = false
    private var sharedReads = SharedReads()

    /// The partitions that may have reservations for producers.
    private var reserving: Set<GroupID> = []

    let engine: ReplicationEngine
    let plane: ControlPlane
    let settings: PartitionSettings
    let output: any PartitionOutput
    let table: PartitionTable
    let compactions: CompactionScheduler
    var firstBatches = FirstBatchGuard()

    public init(
        _ engine: ReplicationEngine,
        plane: ControlPlane,
        resources: NodeResources,
        settings: PartitionSettings,
        output: any PartitionOutput
    ) {
        precondition(resources.shardCount == plane.cluster.map.count, "resources of another node")
        self.engine = engine
        self.plane = plane
        self.resources = resources
        self.settings = settings
        self.output = output
        table = PartitionTable(engine.replicas)
        compactions = CompactionScheduler(engine, table: table)
        repairs = RecordRepair(
            engine,
            plane: plane,
            table: table,
            compactions: compactions,
            output: output,
            bytesPerSecond: settings.copyBytesPerSecond
        )
        memory = RecordMemory(
            engine,
            table: table,
            resources: resources,
            cluster: plane.cluster,
            settings: settings
        )
        diskSpace = DiskSpaceGuard(
            engine,
            table: table,
            resources: resources,
            memory: memory,
            plane: plane
        )
    }

    public func makeMachine(_ replica: PartitionReplica) -> any ReplicatedStateMachine {
        PartitionMachine(replica, service: self)
    }

    public subscript(group: GroupID) -> Partition? { table[group]?.machine.partition }

    /// The bytes of a partition's records on this node, in memory or on disk.
    public func recordBytes(of group: GroupID) -> Int {
        table[group].map { $0.machine.storedByteCount + $0.machine.unflushedByteCount } ?? 0
    }

    /// The segment files of a partition on this node.
    public func segments(of group: GroupID) -> SegmentManifest? { table[group]?.machine.segments }

    /// Has the log date the records of a command that is about to be prepared.
    public func willPrepare(_ kind: CommandKind, in replica: Replica) {
        guard kind == .append || kind == .changePartition || kind.isRecordImport, let wallClock
        else { return }
        table[replica]?.recordClock(wallClock, in: replica)
    }

    /// Completes `waiter` once `count` voters have synced all that is in the leader's log now.
    ///
    /// The result is `StreamOutcome.replicated`. It is `Refusal.timedOut` if too few replicas are in sync or
    /// the request times out, and `Refusal.notLeader` if this node loses the leadership.
    public func awaitReplication(of group: GroupID, on count: Int, for waiter: Waiter) {
        guard let (machine, replica) = table[group] else {
            return engine.context.refuse(waiter, .unknownGroup)
        }
        let deadline = engine.context.requestDeadline
        machine.acknowledgements.add(waiter, count: count, in: replica, deadline: deadline)
        engine.replicas.touch(replica)
    }

    /// Charges the state that a transaction's marker would add to a partition.
    ///
    /// - Returns: False if the memory is full, and nil if this shard has no such partition.
    public func reserve(_ producer: ProducerID, in group: GroupID) -> Bool? {
        guard let (machine, replica) = table[group] else { return nil }
        defer { if machine.hasReservations { reserving.insert(group) } }
        return machine.reserve(producer, in: replica)
    }

    /// Takes back one `reserve`, because the partition has not joined the transaction.
    ///
    /// - Returns: Nil if this shard has no such partition, and otherwise true.
    @discardableResult
    public func cancelReservation(of producer: ProducerID, in group: GroupID) -> Bool? {
        guard let machine = table[group]?.machine else { return nil }
        machine.cancelReservation(of: producer)
        return true
    }

    public func tick() {
        if engine.context.tick.number % PartitionLimits.reservationTicks == 0 {
            expireReservations()
        }
        memory.tick()
        diskSpace.tick()
        repairs.tick()
        compactions.advance()
        guard settings.referencedBytesMin != nil, !isReclaiming, plane.cluster.isReady,
            engine.context.tick.number % PartitionLimits.ticksBetweenReclaims == 0
        else { return }
        isReclaiming = true
        output.submit(.reclaim)
    }

    private func expireReservations() {
        for group in reserving.sorted() {
            let machine = table[group]?.machine
            machine?.expireReservations()
            if machine?.hasReservations != true { reserving.remove(group) }
        }
    }

    /// A `SegmentJob.reclaim` has ended.
    public func didReclaim(hasMore: Bool) {
        isReclaiming = hasMore
        if hasMore { output.submit(.reclaim) }
    }

    var allowsReferences: Bool { settings.referencedBytesMin != nil }

    /// A snapshot or flush is durable, with these segments.
    ///
    /// Returns false if the replica is not a partition.
    ///
    /// `snapshotBytes` is nil for a flush.
    public func didSave(
        _ metadata: SnapshotMetadata,
        segments: SegmentManifest,
        snapshotBytes: Int?,
        in replica: Replica
    ) -> Bool {
        guard let machine = table[replica] else { return false }
        // The save may be that of a replica which has been replaced since.
        guard replica.snapshots.saving?.metadata == metadata else { return true }
        machine.adopt(segments, isInSnapshot: snapshotBytes != nil)
        if let snapshotBytes {
            engine.snapshots.didSave(metadata, byteCount: snapshotBytes, in: replica)
        } else {
            engine.snapshots.didFlush(metadata, in: replica)
        }
        memory.didSave(machine, in: replica)
        repairs.didEndSave(of: machine, isSaved: true)
        if snapshotBytes != nil { compactions.advance() }
        return true
    }

    public func didFailToSave(_ replica: Replica) {
        guard let machine = table[replica] else { return }
        machine.mayHaveReplacedFiles = true
        compactions.postpone(machine, of: replica)
        repairs.didEndSave(of: machine, isSaved: false)
    }
}

// Retention and compaction. Times are in milliseconds since 1970.
extension PartitionService {
    /// Gives the replica its topic's `segment.bytes` and `segment.ms`.
    public func setRollPolicy(_ policy: RollPolicy, of group: GroupID) {
        table[group]?.machine.retention.rollPolicy = policy
    }

    /// Does every replica's share of a retention check.
    ///
    /// It notes the arrival time of undated batches, and requests the snapshot that deletes segment files
    /// before the log start, which an idle partition would otherwise never take.
    public func maintainRecords(of group: GroupID, now: Int64) {
        guard let (machine, replica) = table[group] else { return }
        if let wallClock, machine.partition.timeline.datedEnd < machine.partition.highWatermark {
            machine.recordClock(wallClock, in: replica)
        }
        let start = machine.partition.localStartOffset
        machine.retention.checkpoint(at: now, logStart: start)
        guard let oldest = machine.segments.segments.first, oldest.endOffset <= start,
            !replica.snapshots.isSaving, !replica.raft.isDamaged
        else { return }
        engine.snapshots.request(replica)
    }

    /// Deletes replaced segments, including those that were written and replaced within one snapshot.
    public func requestSweep(of group: GroupID) {
        guard let (machine, replica) = table[group] else { return }
        machine.isSweepDue = true
        engine.replicas.touch(replica)
    }

    /// Whether the segments still have records that the log has compacted away.
    public func awaitsCompaction(_ group: GroupID) -> Bool {
        table[group]?.machine.needsCompaction ?? false
    }

    /// The configuration to propose so that producers expire after `milliseconds`; nil if none is needed.
    public func configuration(
        of group: GroupID,
        producerExpiration milliseconds: Int64
    ) -> PartitionConfiguration? {
        guard let (machine, replica) = table[group] else { return nil }
        return resources.stateMemory.configuration(
            for: machine.partition,
            of: machine.payer.holder,
            producerExpiration: milliseconds,
            at: replica.timestamp(at: engine.context.now)
        )
    }

    /// Decides which records have expired.
    public func retention(of group: GroupID, _ rules: RetentionRules) -> RetentionDecision {
        guard let machine = table[group]?.machine else { return RetentionDecision() }
        return machine.retention.decide(rules, for: machine.partition, machine.segments)
    }

    /// Has a worker scan the oldest segment, for later calls of `retention(of:_:)`.
    public func scanForRetention(_ group: GroupID) {
        guard let machine = table[group]?.machine else { return }
        machine.retention.beginScan()
        let start = machine.partition.logStartOffset
        read(.extents(from: start, machine.retention.rollPolicy), of: group, for: .none)
    }

    public func isScanningForRetention(_ group: GroupID) -> Bool {
        table[group]?.machine.retention.isScanning ?? false
    }

    /// The offset up to which a compacted topic's partition is worth compacting, if it is.
    ///
    /// It waits for a backup, whose records the newer ones would otherwise replace.
    public func compactionEnd(of group: GroupID, _ rules: CompactionRules, now: Int64) -> Offset? {
        guard let (machine, replica) = table[group], !machine.needsCompaction, !replica.isMarked
        else { return nil }
        let (partition, time) = (machine.partition, replica.timestamp(at: engine.context.now))
        let expires = partition.needsTombstoneExpiry(after: rules.tombstoneMilliseconds, at: time)
        return machine.retention.compactionEnd(rules, for: partition, machine.segments, now: now)
            ?? (expires ? partition.compaction.end : nil)
    }
}

// Reads from segments, which a worker carries out.
extension PartitionService {
    /// Completes `waiter` with `StreamOutcome.records`, or refuses it.
    public func read(_ query: RecordQuery, of group: GroupID, for waiter: Waiter) {
        guard let machine = table[group]?.machine else {
            return engine.context.refuse(waiter, .unknownGroup)
        }
        machine.wasRead = true
        let read = RecordRead(
            group: group,
            query: query,
            waiter: waiter,
            segments: machine.segments
        )
        if !sharedReads.join(read) { output.submit(read) }
    }

    public func completed(_ outcome: RecordReadOutcome) {
        let read = outcome.read
        if case .extents = read.query {
            return finishScan(of: read.group, try? outcome.found.get())
        }
        let reads = [read] + sharedReads.finish(read)
        switch outcome.found {
        case .success(let found):
            // Aborted transactions are known only for the current segments, so a compaction voids the result.
            let compaction = table[read.group]?.machine.segments.compaction
            guard compaction ?? read.segments.compaction == read.segments.compaction else {
                for read in reads { self.read(read.query, of: read.group, for: read.waiter) }
                return
            }
            engine.context.counters.recordReads += 1
            engine.context.counters.recordBytesRead += UInt64(found.fetchedBytes)
            for read in reads { output.complete(read.waiter, with: .records(found)) }
            if let segment = outcome.suspect { repairs.suspect(segment, of: read.group) }
        case .failure(let error): for read in reads { failed(read, error, in: outcome.suspect) }
        }
    }

    /// The workers' queue was full, so the read did not start.
    public func refused(_ read: RecordRead) {
        if case .extents = read.query { return finishScan(of: read.group, nil) }
        for read in [read] + sharedReads.finish(read) {
            engine.context.refuse(read.waiter, .tooManyRequests)
        }
    }

    private func finishScan(of group: GroupID, _ found: RecordsFound?) {
        // A replica that was replaced in the meantime has other files.
        guard let machine = table[group]?.machine, machine.retention.isScanning else { return }
        guard case .extents(let scan)? = found else { return machine.retention.finishScan(nil) }
        machine.retention.finishScan(scan)
    }

    private func failed(_ read: RecordRead, _ error: StorageError, in segment: SegmentState?) {
        let context = engine.context
        guard let (machine, replica) = table[read.group] else {
            return context.refuse(read.waiter, .unknownGroup)
        }
        // The segment may have been replaced since the read began.
        guard machine.segments == read.segments else {
            return self.read(read.query, of: read.group, for: read.waiter)
        }
        // An incoming snapshot may have replaced it too, before the shard has heard of that.
        guard !replica.snapshots.isReceiving else { return context.refuse(read.waiter, .timedOut) }
        context.refuse(read.waiter, .groupDamaged)
        guard let segment, !repairs.isKnown(segment, of: read.group) else { return }
        context.report(.recordsUnreadable(read.group, "\(error)"))
        repairs.suspect(segment, of: read.group)
    }
}
