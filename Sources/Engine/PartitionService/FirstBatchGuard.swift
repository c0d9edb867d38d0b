internal import MartletBytes
internal import MartletModel
internal import MartletRaftCore
internal import MartletReplication
internal import MartletStreams

/// Keeps a new producer's second batch from reaching the log before its first (KAFKA-15591, ADR 20).
///
/// A partition lets an unknown producer start at any sequence number, because it may have forgotten the
/// producer, and any producer after a rename. The leader tells the cases apart by rejecting the batch once, after
/// which a client continues with the earliest batch that it has.
struct FirstBatchGuard {
    private struct Key: Hashable {
        let group: GroupID
        let producer: ProducerID
        let epoch: ProducerEpoch

        /// An election or a stay in the trash may have kept the earliest batch from being seen again.
        let term: Term
        let renameCount: UInt64
    }

    /// The earliest rejected batch of each producer.
    private var earliest: [Key: (sequence: Int32, until: Tick)] = [:]

    /// Returns false for a batch that may have overtaken its producer's first.
    mutating func admits(
        _ payload: ByteSlice,
        to machine: PartitionMachine,
        in replica: Replica,
        at now: Tick
    ) -> Bool {
        guard replica.isLeader, let batch = Self.batch(in: payload), batch.producerID != .none,
            !machine.partition.knowsSequence(of: batch.producerID),
            batch.baseSequence == 0 || !Self.isInFlight(batch.producerID, to: machine, in: replica)
        else { return true }
        let key = Key(
            group: replica.id,
            producer: batch.producerID,
            epoch: batch.producerEpoch,
            term: replica.raft.term,
            renameCount: machine.partition.configuration.renameCount
        )
        let rejected = earliest[key].flatMap { now < $0.until ? $0.sequence : nil }
        if batch.baseSequence == 0 || batch.baseSequence == rejected {
            earliest[key] = nil
            return true
        }
        if let rejected, rejected.precedes(sequence: batch.baseSequence) { return false }
        if earliest.count >= PartitionLimits.rejectedProducersMax { earliest = [:] }
        earliest[key] = (batch.baseSequence, now + PartitionLimits.rejectedProducerTicks)
        return false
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
