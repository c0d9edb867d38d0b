public import MartletModel

extension Partition {
    /// Applies a produced batch at group time `time`; a rejection only advances the time.
    ///
    /// With `ifLastMarkerIs`, the batch may open a transaction only if the producer's last marker
    /// is at that offset; `.some(nil)` requires that there is none.
    public mutating func append(
        _ bytes: ByteSlice,
        epoch: LeaderEpoch,
        at time: GroupTime,
        ifLastMarkerIs marker: Offset?? = nil
    ) -> Result<Appended, PartitionRefusal> {
        advance(to: time)
        guard !imports.isActive else { return .failure(.readOnly) }
        do throws(PartitionRefusal) {
            let batch = try Self.batch(bytes)
            guard batch.header.producerID != .none else {
                return .success(try store(batch, epoch: epoch))
            }
            return .success(try appendInSequence(batch, epoch: epoch, marker))
        } catch {
            return .failure(error)
        }
    }

    /// Validates the batch again, because the proposing node may have checked less.
    private static func batch(_ bytes: ByteSlice) throws(PartitionRefusal) -> RecordBatch {
        do throws(BatchError) {
            let batch = try RecordBatch(bytes)
            if let fault = batch.header.fault { throw .invalid(fault) }
            return batch
        } catch {
            throw .malformed(error)
        }
    }

    private mutating func appendInSequence(
        _ batch: RecordBatch,
        epoch: LeaderEpoch,
        _ marker: Offset??
    ) throws(PartitionRefusal) -> Appended {
        let header = batch.header
        let id = header.producerID
        let state = producers[id]
        let startsOver = state?.startsOver(with: header, renamedAt: configuration.renamedAt) == true
        if !startsOver, let original = try state?.original(of: header) {
            return Appended(
                baseOffset: original.baseOffset,
                lastOffset: original.baseOffset + Int64(original.lastOffsetDelta),
                maxTimestamp: original.maxTimestamp,
                isDuplicate: true
            )
        }
        if let marker, isBehindItsEnd(state, after: marker) { throw .transactionEnded }
        let opens = header.attributes.isTransactional && state?.transactionStart == nil
        if opens { try makeRoomForTransaction() }
        if state == nil { try makeRoomForProducer() }
        let appended = try store(batch, epoch: epoch)
        if startsOver, header.baseSequence != state?.nextSequence {
            producers.change(id) { $0.kept = [] }
        }
        remember(header, appended, isNew: state == nil, opens: opens)
        return appended
    }

    /// Whether the batch's transaction ended after its coordinator verified it.
    private func isBehindItsEnd(_ state: ProducerState?, after marker: Offset?) -> Bool {
        state?.transactionStart == nil && state?.lastMarker?.offset != marker
    }

    /// Appends a batch at the high watermark, or throws `offsetsExhausted`.
    private mutating func store(
        _ batch: RecordBatch,
        epoch: LeaderEpoch
    ) throws(PartitionRefusal) -> Appended {
        guard highWatermark.number < RecordLimits.producedOffsetMax else { throw .offsetsExhausted }
        let stored = StoredBatch(batch, at: highWatermark, epoch: epoch)
        append(stored)
        return Appended(
            baseOffset: stored.baseOffset,
            lastOffset: stored.lastOffset,
            maxTimestamp: stored.maxTimestamp,
            isDuplicate: false
        )
    }

    mutating func append(_ batch: StoredBatch) {
        epochs.note(batch.leaderEpoch, at: batch.baseOffset)
        log.append(batch, from: highWatermark)
        highWatermark = batch.lastOffset.next
    }

    private mutating func remember(
        _ header: RecordBatchHeader,
        _ appended: Appended,
        isNew: Bool,
        opens: Bool
    ) {
        let id = header.producerID
        if isNew {
            let state = ProducerState(id: id, epoch: header.producerEpoch, lastUsed: time)
            let isInserted = producers.insert(state)
            precondition(isInserted, "a new producer is already in the table")
        }
        let time = time
        producers.change(id) { state in
            state.enter(header.producerEpoch)
            state.keep(
                KeptBatch(
                    baseSequence: header.baseSequence,
                    lastOffsetDelta: header.lastOffsetDelta,
                    baseOffset: appended.baseOffset,
                    maxTimestamp: appended.maxTimestamp
                )
            )
            state.lastUsed = time
            state.lastTimestamp = appended.maxTimestamp
            if opens { state.transactionStart = appended.baseOffset }
        }
        if opens { open.append(OpenTransaction(firstOffset: appended.baseOffset, producerID: id)) }
    }

    private func makeRoomForTransaction() throws(PartitionRefusal) {
        // Replicas drop earlier entries at different times, so those must not count.
        let known = aborted.count(from: max(logStartOffset, compaction.end))
        guard open.list.count < StreamLimits.transactionsOpenMax,
            open.list.count + known < StreamLimits.transactionsAbortedMax
        else { throw .tooManyTransactions }
    }

    mutating func makeRoomForProducer() throws(PartitionRefusal) {
        guard producers.count >= StreamLimits.producersMax else { return }
        guard time >= noRoomForProducersBefore else { throw .tooManyProducers }
        forgetProducers(silentFor: StreamLimits.producerIdleMillisecondsMin)
        guard producers.count >= StreamLimits.producersMax else { return }
        // Avoid scanning the full table for every rejected producer.
        let oldest = producers.oldestUse ?? time
        noRoomForProducersBefore = oldest + StreamLimits.producerIdleMillisecondsMin
        throw .tooManyProducers
    }
}

extension ProducerState {
    /// Returns the batch that this one retries, or nil if it is next in sequence.
    ///
    /// A new epoch must start at sequence 0. Unknown producers are not checked, because their state
    /// may have expired.
    fileprivate func original(
        of header: RecordBatchHeader
    ) throws(PartitionRefusal) -> KeptBatch? {
        guard header.producerEpoch >= epoch else { throw .producerFenced(current: epoch) }
        if header.producerEpoch == epoch {
            let original = kept.last {
                $0.baseSequence == header.baseSequence
                    && $0.lastOffsetDelta == header.lastOffsetDelta
            }
            if let original { return original }
            try checkOrder(of: header)
        } else if header.baseSequence != 0 {
            throw .outOfOrderSequence(expected: 0)
        }
        guard transactionStart == nil || header.attributes.isTransactional else {
            throw .transactionExpected
        }
        return nil
    }

    /// Throws unless the batch is next in sequence.
    ///
    /// Clients treat `duplicateSequence` as success, so it is never reported for a batch known to
    /// be unwritten.
    private func checkOrder(of header: RecordBatchHeader) throws(PartitionRefusal) {
        let expected = nextSequence
        guard header.baseSequence != expected else { return }
        let keepsAll = kept.count < StreamLimits.batchesKeptPerProducer
        guard let oldest = kept.first, header.lastSequence.precedes(sequence: expected),
            !keepsAll || !header.baseSequence.precedes(sequence: oldest.baseSequence)
        else { throw .outOfOrderSequence(expected: expected) }
        throw .duplicateSequence
    }

    /// Adopts a higher epoch, which resets the sequence.
    mutating func enter(_ epoch: ProducerEpoch) {
        guard epoch > self.epoch else { return }
        self.epoch = epoch
        kept.removeAll(keepingCapacity: true)
    }
}
