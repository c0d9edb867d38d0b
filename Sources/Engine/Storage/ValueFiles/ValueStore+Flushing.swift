public import MartletEnvironment
internal import MartletKeyspace
public import MartletModel

/// What a flush has made durable.
public struct ValueFlush: Sendable {
    /// For the snapshot of the keyspace that was flushed.
    public var manifest = ValueManifest()

    /// The files that could not be cleaned, because they could not be read.
    public var unreadable: [(number: UInt64, error: StorageError)] = []
}

extension ValueStore {
    /// Writes new versions to files, and replaces damaged, mostly dead and small files.
    ///
    /// The files of `replica` stay as they are. A keyspace without a layout gets an empty manifest.
    public func flush(
        _ replica: KeyspaceReplica,
        of group: GroupID
    ) throws(StorageError) -> ValueFlush {
        guard replica.keyspace.valueLayout != nil else { return ValueFlush() }
        track(replica.files, of: group)
        return try deletingOnFailure(in: group) { () throws(StorageError) in
            try writeFiles(of: replica, in: group)
        }
    }

    private func writeFiles(
        of replica: KeyspaceReplica,
        in group: GroupID
    ) throws(StorageError) -> ValueFlush {
        var flush = ValueFlush()
        // The files of a failed snapshot must stay, so writing them again would fill the disk.
        let earlier = unsaved[group].flatMap { $0.base == replica.files ? $0.result : nil }
        var cleaner = ValueCleaner(replica, of: group, in: self)
        if earlier != nil { cleaner.bytesLeft = 0 }
        for keyspace in replica.keyspace.histories {
            guard let layout = keyspace.valueLayout else { continue }
            var history =
                (earlier ?? replica.files)[layout.history]
                ?? .init(id: layout.history)
            history.applyCompaction(of: keyspace)
            if flush.manifest.histories.isEmpty, !replica.isLoading {
                history.compactRevision = keyspace.compactRevision
            }
            let bytesMin =
                replica.flushesTail || replica.keepsLostValues ? 0 : settings.flushBytesMin
            while case let tail = RetainedVersions(of: keyspace, from: history.flushedEnd),
                tail.reaches(bytesMin)
            {
                history.entries.append(
                    try writeFile(from: tail, in: group, layout: layout, of: replica)
                )
            }
            history.entries = try cleaner.clean(history.entries, of: keyspace, layout: layout)
            flush.manifest.histories.append(history)
        }
        flush.manifest.nextNumber = nextNumber
        flush.manifest.hasMoreToClean = cleaner.hasMore
        flush.unreadable = cleaner.unreadable
        unsaved[group] = (replica.files, flush.manifest)
        return flush
    }

    private func writeFile(
        from versions: RetainedVersions,
        in group: GroupID,
        layout: ValueLayout,
        of replica: KeyspaceReplica
    ) throws(StorageError) -> ValueManifest.Entry {
        try write(in: group, layout: layout) { (writer) throws(StorageError) in
            for var version in versions {
                if let digest = version.digest, !replica.keepsLostValues {
                    guard let fetch = replica.fetch else {
                        preconditionFailure("an unflushed value was evicted")
                    }
                    let (history, position) = (layout.history, version.record.position)
                    let handle = ValueHandle(history: history, position: position, digest: digest)
                    if let value = try fetch(handle) {
                        (version.record.value, version.digest) = (value, nil)
                    }
                }
                try writer.append(version)
                if writer.isFull { break }
            }
        }
    }
}

extension ValueManifest.History {
    /// Removes the versions that were compacted away, and the files that have no others.
    fileprivate mutating func applyCompaction(of keyspace: Keyspace) {
        guard compactRevision != keyspace.compactRevision else { return }
        entries = entries.compactMap { entry in
            let bounds = entry.retained.bounds
            if bounds.lowerBound.revision > keyspace.compactRevision { return entry }
            // The count excludes tombstones, so a file that retains any is always scanned.
            if !keyspace.isCompacting, keyspace.putCount(in: bounds) == entry.retained.count {
                return entry
            }
            var rest = ValueManifest.Entry(file: entry.file)
            for version in RetainedVersions(of: keyspace, among: entry.retained) {
                rest.retain(version)
            }
            return rest.retained.isEmpty ? nil : rest
        }
    }
}
