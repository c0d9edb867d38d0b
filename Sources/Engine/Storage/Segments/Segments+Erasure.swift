public import MartletEnvironment
public import MartletModel
internal import MartletStreams

// Retention deletes whole segments. An erasure also rewrites the one that holds the log start (docs/design/journal.md).
extension Segments {
    /// Rewrites one segment that keeps deleted data, and returns its size; nil if there is none.
    ///
    /// That is the first one if it has records before `logStart`, or one before `end` that refers to
    /// encrypted journal files, whose records it shares with other groups' entries. The next manifest
    /// must go into a snapshot, and the old files remain until `sweep`.
    public func eraseNext(logStart: Offset, before end: Offset) throws(StorageError) -> Int? {
        try checkAlive()
        guard let number = try nextToErase(logStart: logStart, before: end) else { return nil }
        if number == sealed.count { try seal() }
        try abandonCompaction()
        let (old, reader) = (sealed[number], reader)
        var output = NewEdition()
        do throws(StorageError) {
            let index = try reader.index(of: old)
            for block in index.blocks[index.block(of: max(logStart, old.baseOffset))...] {
                let kept = try reader.batches(of: block, in: old)
                    .filter { $0.lastOffset >= logStart }.map { $0.trimmed(to: logStart) ?? $0 }
                for start in stride(from: 0, to: kept.count, by: SegmentLimits.batchesPerWrite) {
                    var segment = try openSegment(of: &output, for: kept[start])
                    try put(kept[start...].prefix(SegmentLimits.batchesPerWrite), into: &segment)
                    output.open = segment
                }
            }
            try finishSegment(of: &output)
        } catch {
            try discard(output)
            throw error
        }
        precondition(
            old.endOffset <= logStart || output.finished.last?.endOffset == old.endOffset,
            "an erasure must keep the records from the log start on"
        )
        condemned.append(old)
        sealed.replaceSubrange(number...number, with: output.finished)
        precondition(manifest.segments.areInOrder, "rewritten segments must not overlap")
        return old.byteCount
    }

    /// Deletes what failed writes and interrupted transfers have left; none may be in progress.
    ///
    /// Returns false, doing nothing, while replaced segments await `sweep` or a compaction runs.
    public func removeLeftovers() throws(StorageError) -> Bool {
        try checkAlive()
        guard condemned.isEmpty, rewrite == nil else { return false }
        try removeUnknown(to: manifest)
        return true
    }

    private func nextToErase(logStart: Offset, before end: Offset) throws(StorageError) -> Int? {
        let (states, reader) = (manifest.segments, reader)
        if let first = states.first, !first.isMissing, first.baseOffset < logStart,
            let block = try reader.index(of: first).blocks.first,
            let batch = try reader.batches(of: block, in: first).first,
            batch.lastOffset < logStart || batch.trimmed(to: logStart) != nil
        {
            return 0
        }
        guard splicer?.isJournalEncrypted == true else { return nil }
        let stored = Set(try mortal { (disk) throws(DiskError) in try disk.list(files.folder) })
        return states.firstIndex {
            $0.baseOffset < end
                && stored.contains(SegmentFiles.name(of: $0) + SegmentFiles.referencesSuffix)
        }
    }
}

extension StoredBatch {
    /// The batch without its records before `start`; nil if it has none or cannot be rebuilt.
    fileprivate func trimmed(to start: Offset) -> StoredBatch? {
        guard baseOffset < start, header?.attributes.codec != nil else { return nil }
        return withDecompressedPayload { payload in
            Compactor.records(of: self, from: start, payload: payload).flatMap(recompressed)
        }
    }
}
