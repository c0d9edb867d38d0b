public import MartletEnvironment
internal import MartletModel
public import MartletStreams

extension Segments {
    /// Writes and syncs the batches that exist only in memory, and returns the new manifest.
    ///
    /// The next snapshot must be made from the same copy of `partition`, with `PartitionChunks`
    /// from the manifest's end on. Segments before its local start offset are forgotten first. A
    /// remainder of at most `restBytesMax` bytes is left for the snapshot.
    public func flush(_ partition: Partition) throws(StorageError) -> SegmentManifest {
        try write(partition)
        return try sync()
    }

    /// Flushes without the final sync, so that the caller can sync many partitions together.
    ///
    /// If `isWhole` is set, even a small remainder is written.
    public func write(_ partition: Partition, whole isWhole: Bool = false) throws(StorageError) {
        try forget(before: partition.localStartOffset)
        var next = max(endOffset ?? .zero, partition.localStartOffset)
        guard partition.byteCount(from: next) > (isWhole ? 0 : settings.restBytesMax) else {
            return
        }
        while next < partition.highWatermark {
            let batches = Self.batches(of: partition, from: next)
            guard let last = batches.last else { break }
            try append(batches)
            next = last.lastOffset.next
            // One large sync would delay the journal, which shares the disk.
            let isLarge = active?.unsyncedBytes ?? 0 >= SegmentLimits.bytesFlushedAtOnce / 2
            if isLarge, next < partition.highWatermark { _ = try sync() }
        }
    }

    /// The file and directory that need a sync, each nil if it is already durable.
    public var unsynced: (file: FileID?, directory: String?) {
        guard let active else { return (nil, nil) }
        return (active.isSynced ? nil : active.file, active.isNameSynced ? nil : files.folder)
    }

    /// Records that the caller has synced everything in `unsynced`.
    public func noteSynced() {
        if !isWorthCaching, let active, let file = unsynced.file {
            disk.uncache(file, byteCount: active.state.byteCount)
        }
        active?.isSynced = true
        active?.unsyncedBytes = 0
        active?.isNameSynced = true
    }

    /// Returns the next batches to flush; `offset` must be within the partition's in-memory range.
    private static func batches(of partition: Partition, from offset: Offset) -> [StoredBatch] {
        let read = try? partition.read(
            from: offset,
            bytesMax: SegmentLimits.bytesFlushedAtOnce,
            isolation: .readUncommitted
        )
        precondition(read != nil, "batches from \(offset) on are neither in segments nor in memory")
        return read?.batches ?? []
    }
}
