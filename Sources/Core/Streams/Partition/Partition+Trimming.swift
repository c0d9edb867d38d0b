public import MartletModel

extension Partition {
    /// Moves the log start to `offset`, −1 being the high watermark; the log start afterwards.
    ///
    /// It never moves back. What producers have written is remembered.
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

    /// A copy is about to be written elsewhere: all that it holds can be released later, whatever comes.
    public mutating func prepareRelease() { log.endChunk() }

    /// Drops batches from memory that lie elsewhere, all of them before `offset`.
    ///
    /// A replica's own affair: no other answer changes than whence it comes. Whole chunks go;
    /// about the last `byteCount` bytes stay.
    public mutating func release(before offset: Offset, keeping byteCount: Int = 0) {
        log.forget(before: offset, keeping: byteCount)
    }
}
