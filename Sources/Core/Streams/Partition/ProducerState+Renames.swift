public import MartletModel

// While a topic is in the trash, a client may start again from 0, or go on in another topic of that name.
// After a rename a producer is therefore like an unknown one, except that its retries are recognized (ADR 96).
extension Partition {
    /// Whether the producer's next batch must follow its last; otherwise the leader must keep them in order.
    public func knowsSequence(of producer: ProducerID) -> Bool {
        producers[producer]?.predates(configuration.renamedAt) == false
    }

    /// Whether the batch would be stored whatever its sequence number, and so start its producer's sequence.
    public func startsSequence(with header: RecordBatchHeader) -> Bool {
        producers[header.producerID]?.startsOver(with: header, renamedAt: configuration.renamedAt)
            ?? true
    }
}

extension ProducerState {
    fileprivate func predates(_ renamedAt: Offset?) -> Bool {
        guard let renamedAt, let last = kept.last else { return false }
        return last.baseOffset < renamedAt
    }

    /// Whether this is the first new batch since a rename.
    ///
    /// A batch that has the numbers and the time of an earlier one counts as its retry.
    func startsOver(with header: RecordBatchHeader, renamedAt: Offset?) -> Bool {
        guard predates(renamedAt), header.producerEpoch >= epoch,
            transactionStart == nil || header.attributes.isTransactional
        else { return false }
        let isRetry = kept.contains {
            $0.baseSequence == header.baseSequence && $0.lastOffsetDelta == header.lastOffsetDelta
                && ($0.maxTimestamp == header.maxTimestamp
                    || header.attributes.timestampType == .logAppendTime)
        }
        return header.producerEpoch > epoch || !isRetry
    }
}
