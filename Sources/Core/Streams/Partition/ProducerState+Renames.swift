internal import MartletModel

extension ProducerState {
    /// Whether a batch starts another sequence in the same epoch, which it may once after a rename.
    ///
    /// While the topic was away, its client may have started again from 0, or gone on in another topic of
    /// that name. A batch that has the numbers and the time of an earlier one counts as its retry.
    func startsOver(with header: RecordBatchHeader, renamedAt: Offset?) -> Bool {
        guard let renamedAt, let last = kept.last, last.baseOffset < renamedAt,
            header.producerEpoch == epoch, header.baseSequence != nextSequence,
            transactionStart == nil || header.attributes.isTransactional
        else { return false }
        let isRetry = kept.contains {
            $0.baseSequence == header.baseSequence && $0.lastOffsetDelta == header.lastOffsetDelta
                && ($0.maxTimestamp == header.maxTimestamp
                    || header.attributes.timestampType == .logAppendTime)
        }
        return !isRetry
    }
}
