public import MartletModel
internal import MartletRaftCore
internal import MartletStorage
internal import MartletStreams

/// Keeps a producer's second batch from reaching the log before its first (KAFKA-15591, docs/design/streams.md).
///
/// A partition lets an unknown producer start at any sequence number, because it may have forgotten the
/// producer, and any producer after a rename. The leader tells the cases apart by rejecting the batch once, after
/// which a client continues with the earliest batch that it has. That batch may never reach the log, so it is
/// noted on arrival, before anything can reject it.
struct FirstBatchGuard {
    private struct Key: Hashable {
        let group: GroupID
        let producer: ProducerID
        let epoch: ProducerEpoch

        /// An election or a stay in the trash may have kept the earliest batch from being seen again.
        let term: Term
        let renameCount: UInt64

        /// Set for a repeated sequence 0, so that a late copy on a broken connection delays no other.
        let connection: UInt64?

        init(
            _ batch: RecordBatchHeader,
            _ partition: Partition,
            _ replica: Replica,
            connection: UInt64? = nil
        ) {
            group = replica.id
            producer = batch.producerID
            epoch = batch.producerEpoch
            term = replica.raft.term
            renameCount = partition.configuration.renameCount
            self.connection = connection
        }
    }

    /// A batch that its producer's later ones must wait for.
    private struct Awaited {
        let sequence: Int32
        let wasRejected: Bool
        let until: Tick
    }

    private var awaited: [Key: Awaited] = [:]

    /// Notes a batch's arrival; false if it follows a repeated sequence 0 that is not known to be a retry.
    mutating func receive(
        _ batch: RecordBatchHeader,
        from connection: UInt64,
        for partition: Partition,
        in replica: Replica,
        at time: GroupTime,
        tick now: Tick
    ) -> Bool {
        guard replica.isLeader else { return true }
        if !partition.knowsSequence(of: batch.producerID, at: time) {
            note(batch.baseSequence, for: Key(batch, partition, replica), at: now)
        }
        let key = Key(batch, partition, replica, connection: connection)
        guard batch.baseSequence == 0 else { return awaited[key].map { $0.until <= now } ?? true }
        let state = partition.producer(batch.producerID)
        let isUsed = state.map { $0.epoch == batch.producerEpoch && $0.lastSequence >= 0 } ?? false
        // A new leader may have yet to apply the producer's batches.
        if isUsed || replica.appliedTerm != replica.raft.term { note(0, for: key, at: now) }
        return true
    }

    /// Lets the batches after an acknowledged sequence 0 pass.
    mutating func didAcknowledge(
        first batch: RecordBatchHeader,
        on connection: UInt64,
        for partition: Partition,
        in replica: Replica
    ) {
        awaited[Key(batch, partition, replica, connection: connection)] = nil
    }

    /// Returns false for a command whose batch may have overtaken its producer's first.
    mutating func admits(
        _ payload: ByteSlice,
        to machine: PartitionMachine,
        in replica: Replica,
        at now: Tick
    ) -> Bool {
        guard replica.isLeader, let batch = Self.batch(in: payload), batch.producerID != .none,
            let time = try? CommandHeader(decoding: payload).time
        else { return true }
        let (key, sequence) = (Key(batch, machine.partition, replica), batch.baseSequence)
        let own = awaited[key].flatMap { $0.sequence == sequence ? $0 : nil }
        let isAdmitted =
            sequence == 0 || machine.partition.knowsSequence(of: batch.producerID, at: time)
            || own.map { $0.wasRejected && now < $0.until } == true
            || Self.isInFlight(batch.producerID, to: machine, in: replica)
        if !isAdmitted {
            note(sequence, for: key, at: now, isRejected: true)
        } else if own != nil {
            awaited[key] = nil
        }
        return isAdmitted
    }

    /// Keeps the earlier of this batch and the awaited one.
    private mutating func note(
        _ sequence: Int32,
        for key: Key,
        at now: Tick,
        isRejected: Bool = false
    ) {
        var wasRejected = isRejected
        if let earlier = awaited[key], now < earlier.until {
            guard !earlier.sequence.precedes(sequence: sequence) else { return }
            if earlier.sequence == sequence, earlier.wasRejected { wasRejected = true }
        }
        if awaited.count >= PartitionLimits.rejectedProducersMax { awaited = [:] }
        let until = now + PartitionLimits.rejectedProducerTicks
        awaited[key] = Awaited(sequence: sequence, wasRejected: wasRejected, until: until)
    }

    /// Whether the log has an unapplied batch that starts the producer's sequence.
    private static func isInFlight(
        _ producer: ProducerID,
        to machine: PartitionMachine,
        in replica: Replica
    ) -> Bool {
        let last = replica.raft.lastIndex
        let count = min(
            last - replica.raft.appliedIndex,
            PartitionLimits.entriesSearchedForProducerMax
        )
        guard count > 0 else { return false }
        let first = LogIndex(last.next.number - UInt64(count))
        return replica.raft.entries(from: first, through: last).reversed().contains {
            guard $0.kind == .command, let batch = batch(in: $0.payload) else { return false }
            return batch.producerID == producer && machine.partition.startsSequence(with: batch)
        }
    }

    /// The header of the produced batch in a command, if it has one.
    static func batch(in payload: ByteSlice) -> RecordBatchHeader? {
        guard let header = try? CommandHeader(decoding: payload) else { return nil }
        let body = CommandHeader.body(of: payload)
        if header.kind == .append { return try? RecordBatch(body).header }
        guard case .appendGuarded(let batch, _)? = try? PartitionCommand(decoding: body) else {
            return nil
        }
        return try? RecordBatch(batch).header
    }
}

extension PartitionService {
    /// Notes a producer's batch before anything can reject it; false if it must wait for an earlier one.
    public func receive(
        _ batch: RecordBatchHeader,
        from connection: UInt64,
        for group: GroupID
    ) -> Bool {
        guard let (machine, replica) = table[group] else { return true }
        return firstBatches.receive(
            batch,
            from: connection,
            for: machine.partition,
            in: replica,
            at: replica.timestamp(at: engine.context.now),
            tick: engine.context.tick
        )
    }

    /// Reports that a batch with sequence 0 was stored, or was shown to be a retry.
    public func didAcknowledge(
        first batch: RecordBatchHeader,
        on connection: UInt64,
        for group: GroupID
    ) {
        guard let (machine, replica) = table[group] else { return }
        firstBatches.didAcknowledge(
            first: batch,
            on: connection,
            for: machine.partition,
            in: replica
        )
    }
}
