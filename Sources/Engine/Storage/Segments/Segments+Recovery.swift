public import MartletEnvironment
public import MartletModel

extension Segments {
    /// Recovers the segments in the newest snapshot's manifest; pass an empty manifest if there is no
    /// snapshot.
    ///
    /// Unlisted files are deleted, and the active segment is truncated to its recorded length.
    public convenience init(
        on disk: Storage,
        in directory: String,
        of group: GroupID,
        settings: SegmentSettings = SegmentSettings(),
        manifest: SegmentManifest
    ) throws(StorageError) {
        self.init(on: disk, in: directory, of: group, settings: settings, resuming: manifest)
        try removeUnknown(to: manifest)
        // Most partitions need no truncation, so avoid reopening thousands of files.
        guard let state = active?.state, let size = try size(ofIntact: state),
            size > state.byteCount
        else { return }
        let path = files.path(of: state)
        try mortal { (disk) throws(DiskError) in
            let file = try disk.open(path, .readWrite)
            defer { disk.close(file) }
            try disk.truncate(file, to: state.byteCount)
        }
    }

    /// Returns the segments that have a wrong header or length, or no file.
    ///
    /// Readers and `verify` detect corrupt batches later.
    public func findFlawed() throws(StorageError) -> [SegmentState] {
        var flawed: [SegmentState] = []
        for state in manifest.segments where !state.isMissing {
            if try size(ofIntact: state) == nil { flawed.append(state) }
        }
        return flawed
    }

    /// Returns a segment's actual size in bytes, or nil if it is flawed.
    func size(ofIntact state: SegmentState) throws(StorageError) -> Int? {
        do throws(StorageError) {
            return try SegmentReader(on: disk, files, SegmentManifest()).check(state)
        } catch .damaged {
            return nil
        }
    }

    /// Throws `StorageError.damaged` if a segment has no file.
    public func requireFile(of state: SegmentState) throws(StorageError) {
        disk.close(try reader.open(files.path(of: state)))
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

extension SegmentReader {
    /// Checks one segment's header and length, and returns the file's actual size in bytes.
    ///
    /// `StorageError.damaged` names the segment's file, even if the damage is in one that it refers to.
    func check(_ state: SegmentState) throws(StorageError) -> Int {
        let (path, splicer) = (files.path(of: state), disk as? any SplicingDisk)
        let (size, head, damage) = try reading(path) { (file) throws(DiskError) in
            (
                try disk.size(of: file),
                try disk.read(file, at: 0, count: SegmentHeader.byteCount),
                try splicer?.check(file, upTo: state.byteCount)
            )
        }
        try check(header: head, of: state)
        guard splicer != nil || size >= state.byteCount else {
            throw .damaged(path: path, offset: size, reason: "the file is truncated")
        }
        guard case .damaged(let other, let offset, let reason)? = damage else { return size }
        throw .damaged(
            path: path,
            offset: offset,
            reason: other == path ? reason : "\(other): \(reason)"
        )
    }

    func checkHeader(of state: SegmentState) throws(StorageError) {
        let head = try reading(files.path(of: state)) { (file) throws(DiskError) in
            try disk.read(file, at: 0, count: SegmentHeader.byteCount)
        }
        try check(header: head, of: state)
    }

    private func check(header bytes: [UInt8], of state: SegmentState) throws(StorageError) {
        let path = files.path(of: state)
        switch SegmentHeader.read(ByteSlice(bytes)) {
        case .header(let header):
            guard header.group == files.group, header.baseOffset == state.baseOffset else {
                throw .damaged(path: path, offset: 0, reason: "the file holds a different segment")
            }
        case .newer(let format):
            throw .newerFormat(path: path, found: format, supported: SegmentHeader.format)
        case .none: throw .damaged(path: path, offset: 0, reason: "invalid segment header")
        }
    }
}
