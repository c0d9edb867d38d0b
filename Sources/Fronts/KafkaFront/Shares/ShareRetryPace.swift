internal import MartletModel
internal import MartletStreams

/// Paces the failing records of a share group without a delivery limit, in one partition.
///
/// They are retried one at a time and in turn, and never twice in a row while other records wait.
struct ShareRetryPace {
    /// The record that was retried last.
    private(set) var last: Offset?
    private var due = Instant.zero
    private var mayPrecedeOthers = false

    /// The record that the next acquisition should retry, if any.
    func next(
        in share: SharePartition,
        before end: Offset,
        _ rules: ShareRules,
        at now: Instant
    )
        -> Offset?
    {
        guard now >= due, let next = share.nextRetry(after: last, rules) else { return nil }
        return mayPrecedeOthers || share.availableCount(before: end, rules) == 0 ? next : nil
    }

    /// Notes an acquisition; `retry` is nil if it took other records.
    mutating func didOffer(retry: Offset?, at now: Instant) {
        mayPrecedeOthers = retry == nil
        if retry != nil { (last, due) = (retry, now + Limits.shareFailingRecordNanoseconds) }
    }

    /// Once a retry succeeds, the cause of the failures is probably gone, and the next need not wait.
    mutating func didAcknowledge(_ acknowledgements: [ShareAcknowledgement]) {
        guard let last else { return }
        if acknowledgements.contains(where: { $0.kind == .accept && $0.offsets.contains(last) }) {
            due = .zero
        }
    }
}
