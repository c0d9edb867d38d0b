internal import MartletController
internal import MartletEnvironment
internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage
internal import MartletStreams

/// A partition's state on this node.
final class PartitionMachine: BulkStateMachine {
    private(set) var partition: Partition

    /// The durable segments, which readers use.
    private(set) var segments: SegmentManifest

    var retention: PartitionRetention
    var acknowledgements = PartitionAcknowledgements()

    /// Whether the segments are being compacted, and whether the partition is in the compaction queue.
    var isBeingCompacted = false
    var isQueuedForCompaction = false

    /// The rewrite of a damaged segment that the next snapshot is to do, and whether one has begun it.
    var repair: SegmentRepair?
    var isRepairSubmitted = false

    /// Set while a repair needs the records in front of the damage replaced.
    var replacement: PrefixReplacement?

    /// The bytes that `RecordMemory` has charged for the partition.
    var chargedBytes = 0

    /// The oldest batches in memory, which are charged to the `RecordCache` instead.
    var cached = RecordCache.Holding()

    /// The holder of `chargedBytes`, and the version of the metadata that named it.
    var payer: (holder: BudgetHolder, version: UInt64?) = (.soleTenant, nil)

    /// Whether the segments were read since the last snapshot began.
    var wasRead = false

    /// Whether segment files exist that the manifest no longer names.
    var isSweepDue = false

    /// Whether the next snapshot needs a sweep.
    ///
    /// Comparing manifests does not show every replaced file: a compaction can replace one that the same
    /// save has written, and a failed save reports none.
    var mayHaveReplacedFiles = false

    /// The sequence number of the last `dateRecords` that this replica has proposed.
    private var clockProposal: UInt64?

    private unowned let service: PartitionService
    private var isWorthCaching = true
    private var keepsRest = true
    private var origins = BatchOrigins()
    private var stateCharge = PartitionStateMemory.Charge()

    /// The segments that recovery found flawed, until the replica is open.
    private var flawed: [SegmentState]

    /// Whether a command was applied since waiting fetches were last notified.
    private var hasChanges = false

    init(_ replica: PartitionReplica, service: PartitionService) {
        partition = replica.partition
        segments = replica.segments
        flawed = replica.flawed
        retention = PartitionRetention(replica.partition)
        self.service = service
        partition.forgetCompacted(before: segments.compaction.end)
    }

    /// Consumers read from the leader; those in a follower's rack may see a record a tick later.
    var traits: MachineTraits { MachineTraits(isReadOnFollowers: false) }

    var time: GroupTime? { partition.time }

    var storedByteCount: Int { segments.byteCount }

    var unflushedByteCount: Int { partition.byteCount(from: segments.endOffset ?? .zero) }

    /// Whether the log asks for more compaction than the segments have had.
    var needsCompaction: Bool { partition.compaction != segments.compaction }

    /// Whether a flush would delete none of the segments that the snapshot on disk names.
    var flushOnlyAddsSegments: Bool {
        !isBeingCompacted
            && segments.segments.first.map { $0.endOffset > partition.localStartOffset } ?? true
    }

    var canLead: Bool { service.resources.diskPressure != .exhausted }

    var needsStep: Bool { isSweepDue }

    func apply(_ command: CommittedCommand, in replica: Replica) {
        let service = service
        let (term, time) = (command.term, command.header.time)
        // A command that does not decode is skipped, on every replica alike.
        guard let result = partition.apply(command.header.kind, command.body, in: term, at: time)
        else {
            if let waiter = command.waiter {
                service.engine.context.refuse(waiter, .malformedCommand)
            }
            return
        }
        hasChanges = true
        if !stateCharge.reservations.isEmpty { settleReservation(of: command) }
        if case .success(.appended(let appended)) = result {
            retention.note(appended)
            if !appended.isDuplicate, endsWithLargeBatch(command) {
                let offset = appended.baseOffset
                origins.add(offset, group: replica.id, index: command.index, term: command.term)
            }
        }
        if case .success(.compacted) = result { service.compactions.enqueue(self, of: replica) }
        if let waiter = command.waiter { service.output.complete(waiter, with: .partition(result)) }
    }

    func snapshot() -> any MachineSnapshot { value }

    func restore(from snapshot: any MachineSnapshot, in replica: Replica) -> Bool {
        guard let restored = snapshot as? PartitionReplica else { return false }
        partition = restored.partition
        origins = BatchOrigins()
        retention = PartitionRetention(partition, rollPolicy: retention.rollPolicy)
        segments = restored.segments
        partition.forgetCompacted(before: segments.compaction.end)
        hasChanges = true
        replacement = nil
        service.memory.forget(self)
        service.compactions.enqueue(self, of: replica)
        service.repairs.trackMissing(in: self, of: replica.id)
        return true
    }

    func reserveSpace(for payload: ByteSlice, in replica: Replica) -> Refusal? {
        let memory = service.resources.stateMemory
        guard memory.admits(payload, to: partition, charged: stateCharge) else {
            return .memoryFull
        }
        return service.diskSpace.reserve(for: payload, in: replica) ? nil : .storageFull
    }

    func validate(_ payload: ByteSlice, in replica: Replica) -> Refusal? {
        let tick = service.engine.context.tick
        return service.firstBatches.admits(payload, to: self, in: replica, at: tick)
            ? nil : .unknownProducer
    }

    func accepts(_ append: AppendEntries, in replica: Replica) -> Bool {
        service.memory.accepts(append, in: replica, for: payer.holder)
            && service.diskSpace.reserve(for: append)
    }

    func hasSpace(forCopyOf byteCount: Int) -> Bool {
        service.diskSpace.hasSpace(forCopyOf: byteCount, replacing: storedByteCount)
    }

    func prepareSave(
        at metadata: SnapshotMetadata,
        isSnapshotRequired: Bool,
        in replica: Replica
    ) -> SaveKind {
        let isFlush = !isSnapshotRequired && service.memory.defersSnapshot(of: self, in: replica)
        keepsRest = service.memory.mayKeepRest(of: self)
        partition.prepareRelease()
        // Followers' copies are rarely read, and would push the others out of the page cache.
        isWorthCaching = replica.isLeader || wasRead || segments.compaction.end > .zero
        wasRead = false
        guard isFlush else {
            isRepairSubmitted = repair != nil
            return .snapshot
        }
        service.output.submit(.flush(replica.id, metadata, value))
        return .flush
    }

    func isIdle(in replica: Replica) -> Bool { !acknowledgements.hasReplicationWaits }

    func didOpen(_ replica: Replica) {
        service.table.register(self, for: replica)
        service.memory.recount(self, in: replica)
        recountState()
        service.compactions.enqueue(self, of: replica)
        service.repairs.trackMissing(in: self, of: replica.id)
        for segment in exchange(&flawed, with: []) {
            service.repairs.suspect(segment, of: replica.id)
        }
    }

    func willClose(_ replica: Replica, failingWith refusal: Refusal) {
        acknowledgements.failAll(with: refusal, service.engine.context)
        service.memory.forget(self)
        service.resources.stateMemory.release(&stateCharge)
        service.table.register(nil, for: replica)
    }

    func didStep(_ replica: Replica) {
        let service = service
        acknowledgements.answer(for: partition, in: replica, service)
        if hasChanges {
            hasChanges = false
            service.memory.recount(self, in: replica)
            recountState()
            service.output.partitionDidAdvance(replica.id)
        }
        // A follower may still be sent one of the files.
        guard isSweepDue, !replica.snapshots.isStreaming else { return }
        isSweepDue = false
        service.output.submit(.sweep(replica.id, segments))
    }

    func didLoseLeadership(_ replica: Replica) { acknowledgements.discardForecast() }

    /// Logs the leader's wall clock, unless the log has one for this term that is still right.
    func recordClock(_ wallClock: any WallClock, in replica: Replica) {
        let (term, context) = (replica.raft.term, service.engine.context)
        guard replica.isLeader, replica.appliedTerm == term, let epoch = LeaderEpoch(term) else {
            return
        }
        let offset = wallClock.milliseconds - replica.timestamp(at: context.now).number
        if let clock = partition.timeline.clock, clock.epoch == epoch,
            (clock.milliseconds &- offset).magnitude <= PartitionLimits.clockDriftMillisecondsMax
        {
            return
        }
        let proposals = service.engine.proposals
        guard service.plane.cluster.image.level ?? .first >= .safeDefaults,
            clockProposal.map({ proposals.isPending($0, in: replica) }) != true
        else { return }
        var body = ByteWriter()
        ClockOffset(epoch: epoch, milliseconds: offset).write(to: &body)
        clockProposal = proposals.propose(.dateRecords, body: body.slice, in: replica)
    }

    /// Switches readers to segments that have become durable.
    func adopt(_ manifest: SegmentManifest, isInSnapshot: Bool) {
        if !manifest.names(allOf: segments) || manifest.compaction != segments.compaction {
            mayHaveReplacedFiles = true
        }
        if isInSnapshot, exchange(&mayHaveReplacedFiles, with: false) { isSweepDue = true }
        segments = manifest
        origins.forget(before: max(manifest.endOffset ?? .zero, partition.localStartOffset))
        partition.forgetCompacted(before: manifest.compaction.end)
        recountState()
    }

    /// Frees the records before `end`, which must be in segments, except for about the last `byteCount` bytes.
    func release(before end: Offset, keeping byteCount: Int = 0) {
        partition.release(before: end, keeping: byteCount)
    }

    /// Returns false if the budget has no room for the state that a producer's marker would add.
    func reserve(_ producer: ProducerID, in replica: Replica) -> Bool {
        stateCharge.replicaCount = max(1, replica.raft.configuration.voters.count)
        return service.resources.stateMemory.reserve(producer, in: partition, charged: &stateCharge)
    }

    func cancelReservation(of producer: ProducerID) {
        stateCharge.reservations.cancel(producer)
        recountState()
    }

    var hasReservations: Bool { !stateCharge.reservations.isEmpty }

    func expireReservations() {
        stateCharge.reservations.expire()
        recountState()
    }

    private func settleReservation(of command: CommittedCommand) {
        var producer: ProducerID?
        if command.header.kind == .append {
            producer = try? RecordBatch(command.body).header.producerID
        } else if command.header.kind == .changePartition {
            switch try? PartitionCommand(decoding: command.body) {
            case .appendGuarded(let batch, _): producer = try? RecordBatch(batch).header.producerID
            case .writeMarker(let marker): producer = marker.producerID
            case .deleteRecords, .configure, .compact, .skip, nil: break
            }
        }
        guard let producer, partition.producer(producer) != nil else { return }
        stateCharge.reservations.remove(producer)
    }

    private func recountState() {
        service.resources.stateMemory.recount(&stateCharge, of: partition, for: payer.holder)
    }

    private func endsWithLargeBatch(_ command: CommittedCommand) -> Bool {
        guard command.body.count >= service.settings.referencedBytesMin ?? .max else {
            return false
        }
        guard command.header.kind == .changePartition,
            case .appendGuarded? = try? PartitionCommand(decoding: command.body)
        else { return command.header.kind == .append }
        return true
    }

    private var value: PartitionReplica {
        var replica = PartitionReplica(partition, segments: segments)
        // A save would otherwise keep evicted records in memory until it ends.
        replica.partition.release(before: cached.end)
        replica.repair = isRepairSubmitted ? repair : nil
        replica.isBeingCompacted = isBeingCompacted && repair == nil
        replica.isWorthCaching = isWorthCaching
        replica.keepsRest = keepsRest
        replica.origins = service.allowsReferences ? origins : nil
        replica.rollPolicy = retention.rollPolicy
        return replica
    }
}
