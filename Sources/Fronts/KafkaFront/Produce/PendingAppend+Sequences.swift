internal import MartletCompression
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStorage
internal import MartletStreams

// A producer that has seen its topic disappear may reuse sequence numbers for other records (docs/design/streams.md).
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

    /// Calls `acknowledge` if a batch that the partition took for a retry has the records of `original`.
    func confirm(
        _ batch: RecordBatch,
        repeats original: Appended,
        acknowledge: @escaping () -> Void
    ) {
        guard let partition = context.shard.partition(group) else { return fail(.notLeader(group)) }
        let (header, offset) = (batch.header, original.baseOffset)
        let decide = { (isRetry: Bool) in isRetry ? acknowledge() : fail(.reusedSequence) }
        // Older Sarama versions and the HTTP API give a retry new timestamps, but have one batch in flight.
        let isLast = partition.producer(header.producerID)?.lastSequence == header.lastSequence
        let compare = { (stored: RecordBatch?) in
            guard let stored else {
                // Retention or compaction has left only the producer's timestamp.
                guard header.attributes.timestampType == .createTime else {
                    return fail(.undecidableSequence)
                }
                return decide(header.maxTimestamp == original.maxTimestamp)
            }
            guard isLast || stored.header.baseTimestamp == header.baseTimestamp else {
                return decide(false)
            }
            guard stored.payload != batch.payload else { return decide(true) }
            let isAccepted = context.router.offload(to: context.environment.codecWorkers) {
                batch.hasRecords(of: stored)
            } completion: {
                decide($0)
            }
            if !isAccepted { fail(.code(.notEnoughReplicasAfterAppend)) }
        }
        guard offset >= partition.localStartOffset else { return compare(nil) }
        if let stored = partition.batchInMemory(from: offset) {
            return compare(stored.intact(at: offset, like: batch))
        }
        StoredRecords.read(from: offset, of: group, under: .readUncommitted, context) {
            guard let stored = $0?.batch(from: offset) else {
                return fail(.code(.notEnoughReplicasAfterAppend))
            }
            compare(stored.intact(at: offset, like: batch))
        }
    }
}

extension ProduceError {
    /// Clients report this code without a retry; a success could lose the batch, and a new epoch repeat it.
    fileprivate static var undecidableSequence: Self {
        .explained(
            .unknownServerError,
            "the records with this sequence number are gone, so it is unknown whether they were these"
        )
    }

    /// Clients answer UNKNOWN_PRODUCER_ID by sending the batch again in a new epoch, or by failing (KIP-360).
    static var reusedSequence: Self {
        .explained(
            .unknownProducerID,
            "this sequence number was already used: send the records again in a new producer epoch"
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
    /// Whether the keys, values and headers are the same; only for workers, because it may decompress.
    fileprivate func hasRecords(of other: RecordBatch) -> Bool {
        let isSame = try? DecompressionGate.run { limit in
            var own = records(in: try decompressedPayload(limit: limit))
            var others = other.records(in: try other.decompressedPayload(limit: limit))
            while let record = try own.next() {
                guard let same = try others.next(), same.key == record.key,
                    same.value == record.value, same.headers == record.headers
                else { return false }
            }
            return true
        } isTooLarge: { (error: any Error) in
            if case CompressionError.tooLarge = error { true } else { false }
        }
        return isSame ?? false
    }
}
