public import MartletModel

// While a topic is in the trash, a client may start again from 0, or go on in another topic of that name.
// After a rename a producer is therefore like an unknown one, except that its retries are recognized
// (docs/design/administration.md).
extension Partition {
    /// Whether a batch proposed at `time` must follow the producer's last; otherwise the leader keeps the order.
    ///
    /// Applying that very batch may expire the producer first.
    public func knowsSequence(of producer: ProducerID, at time: GroupTime) -> Bool {
        guard let state = producers[producer], !state.predates(configuration.renamedAt) else {
            return false
        }
        let idle = time.number - state.lastUsed.number
        let mayExpire =
            time >= nextProducerSweep && idle >= configuration.producerExpirationMilliseconds
            || isCrowded && idle >= StreamLimits.producerIdleMillisecondsMin
        return !mayExpire || state.transactionStart != nil
    }

    /// Whether the batch would be stored whatever its sequence number, and so start its producer's sequence.
    public func startsSequence(with header: RecordBatchHeader) -> Bool {
        producers[header.producerID]?.startsOver(with: header, renamedAt: configuration.renamedAt)
            ?? !isCrowded
    }

    /// Whether unapplied entries may fill the table, which then evicts idle producers or rejects new ones.
    private var isCrowded: Bool { producers.count > StreamLimits.producersMax / 2 }
}

extension ProducerState {
    fileprivate func predates(_ renamedAt: Offset?) -> Bool {
        guard let renamedAt, let last = kept.last else { return false }
        return last.baseOffset < renamedAt
    }

    /// Whether this is the first new batch since a rename.
    ///
    /// A batch that has the numbers and the time of an earlier one counts as its retry. A retry of the last
    /// may have a new time. The leader compares their records before it acknowledges either.
    func startsOver(with header: RecordBatchHeader, renamedAt: Offset?) -> Bool {
        guard predates(renamedAt), header.producerEpoch >= epoch,
            transactionStart == nil || header.attributes.isTransactional
        else { return false }
        let isRetry = kept.contains {
            $0.baseSequence == header.baseSequence && $0.lastOffsetDelta == header.lastOffsetDelta
                && ($0.maxTimestamp == header.maxTimestamp || $0 == kept.last
                    || header.attributes.timestampType == .logAppendTime)
        }
        return header.producerEpoch > epoch || !isRetry
    }
}
