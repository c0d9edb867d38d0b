public import MartletModel

extension Partition {
    /// Writes a transaction marker, which takes one offset, unless it is a duplicate.
    ///
    /// It is written even without an open transaction, to fence the producer's earlier epochs.
    public mutating func write(
        _ marker: TransactionMarker,
        epoch: LeaderEpoch,
        at time: GroupTime
    ) -> Result<MarkerWritten, PartitionRefusal> {
        advance(to: time)
        // No transaction has written here, and a marker would take an offset from the import.
        guard !imports.isActive else {
            return .success(MarkerWritten(offset: highWatermark, isRepeated: true))
        }
        // Only an import reaches the last offset, so there is no transaction to end.
        guard highWatermark.number < RecordLimits.offsetMax else {
            return .success(MarkerWritten(offset: highWatermark, isRepeated: true))
        }
        let state = producers[marker.producerID]
        if let refusal = state?.refusal(of: marker) { return .failure(refusal) }
        if let last = original(of: marker, state) {
            return .success(MarkerWritten(offset: last.offset, isRepeated: true))
        }
        let record = ControlRecord(
            verdict: marker.verdict,
            coordinatorEpoch: marker.coordinatorEpoch
        )
        let bytes = record.batch(
            producerID: marker.producerID,
            producerEpoch: marker.producerEpoch,
            timestamp: marker.timestamp
        )
        do throws(BatchError) {
            let offset = highWatermark
            append(StoredBatch(try RecordBatch(bytes), at: offset, epoch: epoch))
            conclude(marker, state, at: offset)
            return .success(MarkerWritten(offset: offset, isRepeated: false))
        } catch {
            return .failure(.malformed(error))
        }
    }

    /// The marker that this one repeats.
    private func original(of marker: TransactionMarker, _ state: ProducerState?) -> LastMarker? {
        guard let state, let last = state.lastMarker else { return nil }
        if marker.stamp != 0 { return marker.stamp <= last.stamp ? last : nil }
        guard last.epoch == marker.producerEpoch else { return nil }
        return state.transactionStart == nil || marker.isEpochOwn ? last : nil
    }

    private mutating func conclude(
        _ marker: TransactionMarker,
        _ state: ProducerState?,
        at offset: Offset
    ) {
        let id = marker.producerID
        if let start = state?.transactionStart {
            open.remove(startingAt: start)
            if marker.verdict == .abort {
                aborted.append(
                    AbortedTransaction(
                        producerID: id,
                        firstOffset: start,
                        lastOffset: offset,
                        lastStableOffset: open.first?.firstOffset ?? highWatermark
                    )
                )
            }
        }
        guard state != nil || remember(marker) else { return }
        let time = time
        producers.change(id) { state in
            state.enter(marker.producerEpoch)
            state.lastUsed = time
            state.lastTimestamp = marker.timestamp
            state.coordinatorEpoch = max(state.coordinatorEpoch, marker.coordinatorEpoch)
            state.transactionStart = nil
            state.lastMarker = LastMarker(
                offset: offset,
                epoch: marker.producerEpoch,
                stamp: max(marker.stamp, state.lastMarker?.stamp ?? 0)
            )
        }
    }

    /// Adds a producer first seen in a marker; false if the table is full, which does not fail the
    /// marker.
    private mutating func remember(_ marker: TransactionMarker) -> Bool {
        do throws(PartitionRefusal) {
            try makeRoomForProducer()
        } catch {
            return false
        }
        return producers.insert(
            ProducerState(id: marker.producerID, epoch: marker.producerEpoch, lastUsed: time)
        )
    }

    public func producer(_ id: ProducerID) -> ProducerState? { producers[id] }

    /// All producers that are known, by ID: DescribeProducers.
    public var activeProducers: [ProducerState] { producers.sorted }

    /// The open transactions, sorted by first offset.
    public var openTransactions: [OpenTransaction] { open.list }

    /// Returns the aborted transactions that overlap `range`, in marker order.
    public func abortedTransactions(in range: Range<Offset>) -> [AbortedTransaction] {
        aborted.overlapping(range)
    }
}

extension ProducerState {
    fileprivate func refusal(of marker: TransactionMarker) -> PartitionRefusal? {
        if marker.coordinatorEpoch < coordinatorEpoch {
            return .coordinatorFenced(current: coordinatorEpoch)
        }
        return marker.producerEpoch < epoch ? .producerFenced(current: epoch) : nil
    }
}
