internal import MartletBytes
internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

// A producer whose topic was in the trash may reuse sequence numbers for other records (ADR 96).
extension PendingAppend {
    /// Tells the partition of a rename that it has yet to apply, in the log ahead of this batch.
    ///
    /// Until then `FirstBatchGuard` trusts the old sequences, so a batch that may have overtaken another waits.
    func announceRename(before header: RecordBatchHeader) throws(ProduceError) {
        guard let partition = context.shard.partition(group),
            partition.configuration.renameCount < topic.topic.renameCount
        else { return }
        var configuration = partition.configuration
        configuration.renameCount = topic.topic.renameCount
        let level = context.shard.controlPlane.cluster.commonLevel
        configuration.renamedAt = level >= .safeDefaults ? partition.highWatermark : nil
        let body = PartitionCommand.configure(configuration).encoded
        context.shard.propose(.changePartition, body: body, to: group, for: context.waiter { _ in })
        guard header.baseSequence == 0 else { throw .code(.notEnoughReplicas) }
    }

    /// Calls `acknowledge` if a batch that the partition took for a retry is the one at `offset`.
    func confirm(_ batch: RecordBatch, repeats offset: Offset, acknowledge: @escaping () -> Void) {
        guard let partition = context.shard.partition(group) else { return fail(.notLeader(group)) }
        let decide = { (original: RecordBatch?) in
            batch.repeats(original) ? acknowledge() : fail(.reusedSequence)
        }
        guard offset >= partition.logStartOffset else { return decide(nil) }
        if let stored = partition.batchInMemory(from: offset) {
            return decide(stored.intact(at: offset, like: batch))
        }
        StoredRecords.read(from: offset, of: group, under: .readUncommitted, context) {
            guard let stored = $0?.batch(from: offset) else {
                return fail(.code(.notEnoughReplicasAfterAppend))
            }
            decide(stored.intact(at: offset, like: batch))
        }
    }
}

extension ProduceError {
    /// Clients answer UNKNOWN_PRODUCER_ID by sending the batch again in a new epoch, or by failing (KIP-360).
    static var reusedSequence: Self {
        .explained(
            .unknownProducerID,
            "the topic was restored, and this sequence number was already used"
        )
    }
}

extension StoredBatch {
    /// Nil for a batch that a compaction has rewritten, whose bytes prove nothing.
    fileprivate func intact(at offset: Offset, like batch: RecordBatch) -> RecordBatch? {
        guard baseOffset == offset, let own = try? RecordBatch(received),
            !own.header.attributes.hasDeleteHorizon,
            own.header.recordCount == batch.header.recordCount
        else { return nil }
        return own
    }
}

extension RecordBatch {
    /// Without the original, only the producer's timestamp tells, which the partition has compared.
    fileprivate func repeats(_ original: RecordBatch?) -> Bool {
        guard let original else { return header.attributes.timestampType != .logAppendTime }
        return original.header.baseTimestamp == header.baseTimestamp && original.payload == payload
    }
}
