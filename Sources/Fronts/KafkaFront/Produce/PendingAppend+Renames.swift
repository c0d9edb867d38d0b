internal import MartletBytes
internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

// A producer whose topic was in the trash may reuse sequence numbers for other records (ADR 96).
extension PendingAppend {
    /// Whether the topic was renamed, and its partition has yet to apply that.
    var awaitsRename: Bool {
        context.shard.partition(group).map {
            $0.configuration.renameCount < topic.topic.renameCount
        } ?? false
    }

    /// Tells the partition of a rename, in the log ahead of this batch.
    func announceRename() {
        guard awaitsRename, let partition = context.shard.partition(group) else { return }
        var configuration = partition.configuration
        configuration.renameCount = topic.topic.renameCount
        let level = context.shard.controlPlane.cluster.commonLevel
        configuration.renamedAt = level >= .safeDefaults ? partition.highWatermark : nil
        let body = PartitionCommand.configure(configuration).encoded
        context.shard.propose(.changePartition, body: body, to: group, for: context.waiter { _ in })
    }

    /// Calls `acknowledge` unless the partition took a new batch for a retry of one from before the rename.
    ///
    /// Clients answer UNKNOWN_PRODUCER_ID by sending the batch again in a new epoch (KIP-360).
    func confirm(_ batch: RecordBatch, repeats offset: Offset, acknowledge: @escaping () -> Void) {
        guard let partition = context.shard.partition(group) else { return fail(.notLeader(group)) }
        guard awaitsRename || offset < partition.configuration.renamedAt ?? .zero,
            offset >= partition.logStartOffset
        else { return acknowledge() }
        let decide = { (original: StoredBatch?) in
            guard let original else { return fail(.code(.notEnoughReplicasAfterAppend)) }
            guard original.baseOffset == offset, original.differs(from: batch) else {
                return acknowledge()
            }
            let message = "the topic was restored, and has other records with this sequence number"
            fail(.explained(.unknownProducerID, message))
        }
        if let original = partition.batchInMemory(from: offset) { return decide(original) }
        StoredRecords.read(from: offset, of: group, under: .readUncommitted, context) {
            decide($0?.batch(from: offset))
        }
    }
}

extension StoredBatch {
    /// False for a batch that a compaction has rewritten, whose bytes prove nothing.
    fileprivate func differs(from batch: RecordBatch) -> Bool {
        guard let own = try? RecordBatch(received), !own.header.attributes.hasDeleteHorizon,
            own.header.recordCount == batch.header.recordCount
        else { return false }
        return own.header.baseTimestamp != batch.header.baseTimestamp
            || own.payload != batch.payload
    }
}
