internal import MartletModel

/// Decides when a leader's new entries leave as one batch (ADR 79).
///
/// A batch leaves once it has as many entries as there were clients at the last commit, so a lone client
/// never waits. It leaves at the latest two commit latencies after the previous batch.
struct BatchPolicy {
    /// The position of a leader's log; `committed ≤ written ≤ last`.
    struct Log {
        var committed: LogIndex
        var written: LogIndex
        var last: LogIndex
    }

    /// Larger batches save too little to give up the overlap of network, disk and CPU.
    static let entriesMax = 24

    private var lastBatch = (count: 0, leftAt: Instant.zero, isCommitted: true)
    private var expectedCount = 1

    /// The batch whose commit latency is being measured, and the moving average in nanoseconds.
    private var timed: (last: LogIndex, leftAt: Instant)?
    private var latency: UInt64 = 0

    /// Returns the time until which the unwritten entries wait, or nil if they leave now.
    ///
    /// It must be called whenever the log has changed. No entry waits longer than `delayMax` nanoseconds.
    mutating func deadline(for log: Log, at now: Instant, delayMax: UInt64) -> Instant? {
        let count = log.last - log.written
        if let batch = timed, log.committed >= batch.last {
            latency = (3 * latency + now.number - batch.leftAt.number) / 4
            timed = nil
        }
        if !lastBatch.isCommitted, log.committed >= log.written {
            lastBatch.isCommitted = true
            expectedCount = lastBatch.count + count
        }
        guard count > 0 else { return nil }
        let deadline = lastBatch.leftAt + min(2 * latency, delayMax)
        let isComplete = count >= Self.entriesMax || lastBatch.isCommitted && count >= expectedCount
        if !isComplete, now < deadline { return deadline }
        lastBatch = (count, now, false)
        if timed == nil { timed = (log.last, now) }
        return nil
    }
}
