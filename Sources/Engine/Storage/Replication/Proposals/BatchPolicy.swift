internal import MartletModel

/// Decides when a leader's new entries leave as one batch (docs/design/raft.md).
///
/// A batch leaves once it has as many entries as there were clients at the last commit, so a lone client
/// never waits. It leaves at the latest a few commit latencies after the previous batch.
struct BatchPolicy {
    /// The position of a leader's log; `committed ≤ written ≤ last`.
    struct Log {
        var committed: LogIndex
        var written: LogIndex
        var last: LogIndex
    }

    /// How far a kind of group trades latency for fewer rounds.
    struct Bounds {
        /// Multiplies the longest wait, which is otherwise two commit latencies or `delayMax`.
        let waitFactor: UInt64

        /// Larger batches save too little to give up the overlap of network, disk and CPU.
        let entriesMax: Int

        /// With this much in progress, a round's fixed cost no longer matters.
        let uncommittedBytesMax: Int

        /// For partitions and coordinators; producers batch their records themselves.
        static let streams = Bounds(waitFactor: 1, entriesMax: 24, uncommittedBytesMax: 32 << 10)

        /// For keyspaces and the metadata, whose commands are small and come from many clients (docs/design/raft.md).
        static let keys = Bounds(waitFactor: 2, entriesMax: 128, uncommittedBytesMax: 512 << 10)
    }

    private var lastBatch = (count: 0, leftAt: Instant.zero, isCommitted: true)
    private var expectedCount = 1

    /// The batch whose commit latency is being measured, and the moving average in nanoseconds.
    private var timed: (last: LogIndex, leftAt: Instant)?
    private var latency: UInt64 = 0

    /// Returns the time until which the unwritten entries wait, or nil if they leave now.
    ///
    /// It must be called whenever the log has changed. `delayMax` is in nanoseconds.
    mutating func deadline(
        for log: Log,
        at now: Instant,
        delayMax: UInt64,
        within bounds: Bounds
    ) -> Instant? {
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
        let deadline = lastBatch.leftAt + bounds.waitFactor * min(2 * latency, delayMax)
        let isComplete =
            count >= bounds.entriesMax || lastBatch.isCommitted && count >= expectedCount
        if !isComplete, now < deadline { return deadline }
        lastBatch = (count, now, false)
        if timed == nil { timed = (log.last, now) }
        return nil
    }
}
