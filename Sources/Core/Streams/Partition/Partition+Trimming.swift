public import MartletModel

extension Partition {
    /// Raises the log start to `offset` (−1 for the high watermark) and returns the new start.
    ///
    /// Producer state is retained. Other negative offsets, and those above the high watermark, fail
    /// with `offsetOutOfRange`.
    public mutating func deleteRecords(
        before offset: Offset,
        at time: GroupTime
    ) -> Result<Offset, PartitionRefusal> {
        advance(to: time)
        let target = offset == Offset(-1) ? highWatermark : offset
        guard target >= .zero, target <= highWatermark else {
            return .failure(
                .offsetOutOfRange(logStart: logStartOffset, highWatermark: highWatermark)
            )
        }
        guard target > logStartOffset else { return .success(logStartOffset) }
        logStartOffset = target
        log.forget(before: target)
        aborted.forget(before: target)
        epochs.forget(before: target)
        remote.forget(before: target)
        return .success(target)
    }

    /// Closes the current chunk, so that all batches so far can be released regardless of later
    /// appends.
    public mutating func prepareRelease() { log.endChunk() }

    /// Frees whole chunks before `offset`, retaining about `byteCount` bytes.
    ///
    /// The batches must already be stored in segments. This is local to the replica and changes no
    /// replicated state.
    public mutating func release(before offset: Offset, keeping byteCount: Int = 0) {
        log.forget(before: offset, keeping: byteCount)
    }
}
