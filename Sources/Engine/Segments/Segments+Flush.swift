public import MartletEnvironment
internal import MartletModel
public import MartletStreams

extension Segments {
    /// Writes what a partition has in memory and the segments have not, and makes it durable.
    ///
    /// `partition` is a copy, of which the next snapshot is made: `PartitionChunks` from the
    /// manifest's end on. Segments wholly before its local start are forgotten first. Very little is
    /// left for the snapshot.
    public func flush(_ partition: Partition) throws(StorageError) -> SegmentManifest {
        try write(partition)
        return try sync()
    }

    /// A flush without its last sync, for whoever syncs many partitions' segments at once.
    ///
    /// If `isWhole`, nothing is left for the snapshot, however little there is.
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
            // One sync for all would hold up the journal's, which shares the disk.
            if next < partition.highWatermark { _ = try sync() }
        }
    }

    /// What `sync` would sync.
    public var unsynced: (file: FileID?, directory: String?) {
        guard let active else { return (nil, nil) }
        return (active.isSynced ? nil : active.file, active.isNameSynced ? nil : files.folder)
    }

    /// That has been synced: all that was written is durable.
    public func noteSynced() {
        if !isWorthCaching, let active, let file = unsynced.file {
            disk.uncache(file, byteCount: active.state.byteCount)
        }
        active?.isSynced = true
        active?.isNameSynced = true
    }

    /// Some of them, none behind the last; what is not in memory has been written.
    private static func batches(of partition: Partition, from offset: Offset) -> [StoredBatch] {
        let read = try? partition.read(
            from: offset,
            bytesMax: Limits.bytesFlushedAtOnce,
            isolation: .readUncommitted
        )
        precondition(read != nil, "batches from \(offset) on are neither in segments nor in memory")
        return read?.batches ?? []
    }
}
