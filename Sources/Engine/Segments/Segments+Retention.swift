public import MartletEnvironment
public import MartletModel

extension Segments {
    /// Takes the segments that end at or before `offset` out of the manifest.
    ///
    /// Their files stay until `sweep`, as the last snapshot still speaks of them.
    public func forget(before offset: Offset) throws(StorageError) {
        let gone = sealed.prefix { $0.endOffset <= offset }
        condemned += gone
        sealed.removeFirst(gone.count)
        guard let segment = active, segment.state.endOffset <= offset else { return }
        if let file = segment.file { disk.close(file) }
        condemned.append(segment.state)
        active = nil
    }

    /// Deletes what was forgotten and `manifest`, that of a snapshot that is durable, does not have.
    ///
    /// Only when readers go by that manifest: they would take for damage that a file is gone.
    /// If it fails, or the power goes, the next start deletes the rest.
    public func sweep(behind manifest: SegmentManifest) throws(StorageError) {
        try checkAlive()
        guard !condemned.isEmpty else { return }
        let known = Set(manifest.segments.map { SegmentFiles.name(of: $0) })
        for state in condemned where !known.contains(SegmentFiles.name(of: state)) {
            try remove([files.path(of: state), files.indexPath(of: state)])
        }
        condemned.removeAll { !known.contains(SegmentFiles.name(of: $0)) }
    }

    /// Deletes everything: the partition is no more.
    public func removeAll() throws(StorageError) {
        try checkAlive()
        if let file = active?.file { disk.close(file) }
        active = nil
        sealed = []
        condemned = []
        rewrite = nil
        let names = try mortal { (disk) throws(DiskError) in try disk.list(files.folder) }
        try remove(names.map { "\(files.folder)/\($0)" })
    }

    func remove(_ paths: [String]) throws(StorageError) {
        try mortal { (disk) throws(DiskError) in
            for path in paths {
                do throws(DiskError) {
                    try disk.delete(path)
                } catch .notFound {
                    // An index that was never written, or a file deleted before.
                }
            }
        }
    }

    /// Reads a segment through, and says if a byte of it is not what was written; an index that is
    /// missing or wrong is written anew.
    ///
    /// `number` counts from the oldest; how many bytes were read, nil behind the last.
    public func verify(_ number: Int) throws(StorageError) -> Int? {
        let segments = manifest.segments
        guard number < segments.count else { return nil }
        let state = segments[number]
        _ = try check(state)
        let index = try reader.scan(state)
        if number < sealed.count, reader.storedIndex(of: state) == nil {
            try write(index, of: state)
        }
        return state.byteCount
    }
}
