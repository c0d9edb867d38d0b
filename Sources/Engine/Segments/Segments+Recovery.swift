internal import MartletBytes
public import MartletEnvironment
public import MartletModel

extension Segments {
    /// Recovers the segments in a snapshot's manifest; pass an empty manifest if there is no
    /// snapshot.
    ///
    /// Unlisted files are deleted, and the active segment is truncated to its recorded length. Only
    /// lengths and headers are checked. Readers and `verify` detect corrupt batches later.
    public convenience init(
        on disk: Storage,
        in directory: String,
        of group: GroupID,
        settings: SegmentSettings = SegmentSettings(),
        manifest: SegmentManifest
    ) throws(StorageError) {
        self.init(on: disk, in: directory, of: group, settings: settings, resuming: manifest)
        let lastSize = try check()
        try removeUnknown(to: manifest)
        // Most partitions need no truncation, so avoid reopening thousands of files.
        guard let active, lastSize > active.state.byteCount else { return }
        let path = files.path(of: active.state)
        try mortal { (disk) throws(DiskError) in
            let file = try disk.open(path, .readWrite)
            defer { disk.close(file) }
            try disk.truncate(file, to: active.state.byteCount)
        }
    }

    /// Checks every segment's header and length, and returns the last file's actual size in bytes.
    @discardableResult
    public func check() throws(StorageError) -> Int {
        var lastSize = 0
        for state in manifest.segments { lastSize = try check(state) }
        return lastSize
    }

    /// Checks one segment's header and length, and returns the file's actual size in bytes.
    func check(_ state: SegmentState) throws(StorageError) -> Int {
        let path = files.path(of: state)
        let (size, head, damage) = try reader.reading(path) { (file) throws(DiskError) in
            (
                try disk.size(of: file),
                try disk.read(file, at: 0, count: SegmentHeader.byteCount),
                try splicer?.check(file, upTo: state.byteCount)
            )
        }
        switch SegmentHeader.read(ByteSlice(head)) {
        case .header(let header):
            guard header.group == group, header.baseOffset == state.baseOffset else {
                throw .damaged(path: path, offset: 0, reason: "the file holds a different segment")
            }
        case .newer(let format):
            throw .newerFormat(path: path, found: format, supported: SegmentHeader.format)
        case .none: throw .damaged(path: path, offset: 0, reason: "invalid segment header")
        }
        guard splicer != nil || size >= state.byteCount else {
            throw .damaged(path: path, offset: size, reason: "the file is truncated")
        }
        if let damage { throw damage }
        return size
    }

    func removeUnknown(to manifest: SegmentManifest) throws(StorageError) {
        var known: Set<String> = []
        for state in manifest.segments {
            let name = SegmentFiles.name(of: state)
            known.insert(name + SegmentFiles.suffix)
            known.insert(name + SegmentFiles.referencesSuffix)
            known.insert(name + SegmentFiles.indexSuffix)
        }
        if manifest.isLastActive, let last = manifest.segments.last {
            // An index file of the active segment was written after the snapshot and is stale.
            known.remove(SegmentFiles.name(of: last) + SegmentFiles.indexSuffix)
        }
        try mortal { (disk) throws(DiskError) in
            for name in try disk.list(files.folder) where !known.contains(name) {
                try disk.delete("\(files.folder)/\(name)")
            }
        }
    }
}
