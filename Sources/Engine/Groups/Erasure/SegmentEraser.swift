internal import MartletEnvironment
internal import MartletModel
internal import MartletStorage
internal import MartletStreams

/// Rewrites the segments that keep deleted data, during the snapshots of an erasure pass.
struct SegmentEraser {
    private enum Stage {
        case requested

        /// The offsets are fixed at the first snapshot, so that a busy partition finishes too.
        case rewriting(logStart: Offset, end: Offset)
        case rewritten
        case failed
    }

    private var stages: [GroupID: Stage] = [:]

    /// The bytes that may be rewritten before the next step, so that flushes have their turn.
    private var allowance = 0

    /// See `ErasureJob.groups`.
    mutating func beginStep(active: [GroupID], beginning: [GroupID], byteCount: Int) {
        stages = active.reduce(into: [:]) { $0[$1] = stages[$1] }
        for group in beginning { stages[group] = .requested }
        allowance = byteCount
    }

    /// Does a snapshot's share of the work, after its flush.
    ///
    /// Damage or a lack of space fails only the erasure, because the snapshot frees memory and journal files.
    mutating func advance(
        _ replica: PartitionReplica,
        of group: GroupID,
        in segments: Segments<some Disk>
    ) throws(StorageError) {
        guard stages[group] != nil else { return }
        do throws(StorageError) {
            if case .requested? = stages[group] {
                let logStart = replica.partition.logStartOffset
                // The last few batches would otherwise go into the snapshot, deleted or not.
                try segments.write(replica.partition, whole: logStart > .zero)
                stages[group] = .rewriting(logStart: logStart, end: segments.endOffset ?? .zero)
            }
            while case .rewriting(let logStart, let end)? = stages[group], allowance > 0,
                !replica.isBeingCompacted, replica.repair == nil
            {
                let byteCount = try segments.eraseNext(logStart: logStart, before: end)
                if let byteCount { allowance -= byteCount } else { stages[group] = .rewritten }
            }
        } catch {
            stages[group] = .failed
        }
        // This also throws the error of a failed write again.
        _ = try segments.sync()
    }

    /// The progress of a group that has taken a snapshot; `segments` is nil unless a partition's are open.
    func progress(
        of group: GroupID,
        in segments: Segments<some Disk>?
    ) throws(StorageError) -> ErasureProgress {
        switch (stages[group], segments) {
        case (.requested?, nil): .done
        // A transfer has taken over the files.
        case (_, nil): .failed
        case (.failed?, _), (nil, _): .failed
        case (.requested?, _), (.rewriting?, _): .needsSnapshot
        case (.rewritten?, let segments?): try segments.removeLeftovers() ? .done : .waiting
        }
    }
}
