internal import Bytes
internal import Model
internal import RaftCore
internal import Streams

/// The earliest batch of each producer that was refused, as its partition does not know the producer.
struct RefusedBeginnings {
    private struct Key: Hashable {
        let group: GroupID
        let producer: ProducerID
        let epoch: ProducerEpoch
    }

    private var earliest: [Key: (sequence: Int32, until: Tick)] = [:]

    /// Whether an unknown producer may begin with this batch: it is the first of its sequence, or has come
    /// again with none before it.
    mutating func admits(_ batch: RecordBatchHeader, to group: GroupID, at now: Tick) -> Bool {
        let key = Key(group: group, producer: batch.producerID, epoch: batch.producerEpoch)
        let refused = earliest[key].flatMap { now < $0.until ? $0.sequence : nil }
        if batch.baseSequence == 0 || batch.baseSequence == refused {
            earliest[key] = nil
            return true
        }
        if let refused, refused.precedes(sequence: batch.baseSequence) { return false }
        if earliest.count >= Limits.refusedBeginningsMax { earliest = [:] }
        earliest[key] = (batch.baseSequence, now + Limits.refusedBeginningTicks)
        return false
    }
}

// A partition lets a producer that it does not know begin anywhere, as it may have forgotten it. So a new
// producer's second batch must not reach the log while its first is refused or lost: the first would have no
// place any more (KAFKA-15591). The leader tells the two cases apart by a refusal, after which a client goes
// on with the earliest batch that it has. ADR 20.
extension Shard {
    /// Whether the command is a batch that may have overtaken its producer's first.
    func mayOvertakeFirstBatch(_ payload: ByteSlice, in group: Group) -> Bool {
        #if MARTLET_MUTANTS
        if settings.mutant == .secondBatchMayBeFirst { return false }
        #endif
        guard case .partition(let machine) = group.machine, group.isLeader,
            let batch = Self.batch(in: payload), batch.producerID != .none,
            machine.partition.producer(batch.producerID) == nil,
            batch.baseSequence == 0 || !isUnderWay(batch.producerID, in: group)
        else { return false }
        return !refusedBeginnings.admits(batch, to: group.id, at: tick)
    }

    /// Whether the log has a batch of the producer that is not applied yet.
    private func isUnderWay(_ producer: ProducerID, in group: Group) -> Bool {
        let last = group.raft.lastIndex
        let count = min(last - group.raft.appliedIndex, Limits.entriesSearchedForProducerMax)
        guard count > 0 else { return false }
        let first = LogIndex(last.next.number - UInt64(count))
        return group.raft.entries(from: first, through: last).reversed().contains {
            $0.kind == .command && Self.batch(in: $0.payload)?.producerID == producer
        }
    }

    private static func batch(in payload: ByteSlice) -> RecordBatchHeader? {
        guard let header = try? CommandHeader(decoding: payload) else { return nil }
        let body = CommandHeader.body(of: payload)
        if header.kind == .append { return try? RecordBatch(body).header }
        guard case .appendGuarded(let batch, _)? = try? PartitionCommand(decoding: body) else {
            return nil
        }
        return try? RecordBatch(batch).header
    }
}
