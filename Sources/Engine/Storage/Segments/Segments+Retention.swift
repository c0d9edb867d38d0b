public import MartletEnvironment
public import MartletModel

extension Segments {
    /// Removes the segments that end at or before `offset` from the manifest.
    ///
    /// Their files remain until `sweep`, because the latest snapshot still lists them.
    public func forget(before offset: Offset) throws(StorageError) {
        let gone = sealed.prefix { $0.endOffset <= offset }
        condemned += gone
        sealed.removeFirst(gone.count)
        guard let segment = active, segment.state.endOffset <= offset else { return }
        if let file = segment.file { disk.close(file) }
        condemned.append(segment.state)
        active = nil
    }

    /// Deletes the obsolete segments that `manifest` does not list.
    ///
    /// The manifest must be durable and already in use by readers, which treat a missing file as
    /// damage. After an error or a crash, the next start deletes the rest.
    public func sweep(behind manifest: SegmentManifest) throws(StorageError) {
        try checkAlive()
        guard !condemned.isEmpty else { return }
        let known = Set(manifest.segments.map { SegmentFiles.name(of: $0) })
        for state in condemned where !known.contains(SegmentFiles.name(of: state)) {
            try remove([
                files.path(of: state), files.indexPath(of: state), files.referencesPath(of: state),
            ])
        }
        condemned.removeAll { !known.contains(SegmentFiles.name(of: $0)) }
    }

    func remove(_ paths: [String]) throws(StorageError) {
        try mortal { (disk) throws(DiskError) in
            for path in paths {
                do throws(DiskError) {
                    try disk.delete(path)
                } catch .notFound {
                    // The file was never written, or was deleted before.
                }
            }
        }
    }

    /// Verifies a whole segment and rewrites its index file if that is missing or invalid.
    ///
    /// Segments are numbered from zero, oldest first. The result is the number of bytes read, or
    /// nil if `number` is past the last segment. Corruption throws `StorageError.damaged`.
    public func verify(_ number: Int) throws(StorageError) -> Int? {
        let segments = manifest.segments
        guard number < segments.count else { return nil }
        let state = segments[number]
        guard !state.isMissing else { return 0 }
        _ = try reader.check(state)
        let index = try reader.scan(state)
        if number < sealed.count, (try? reader.storedIndex(of: state)) == nil {
            try write(index, of: state)
        }
        return state.byteCount
    }
}
