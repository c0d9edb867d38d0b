internal import MartletEnvironment
internal import MartletStreams

/// Segments that a compaction or a repair writes beside those that they will replace.
///
/// No manifest lists them yet, so a crash discards them.
struct NewEdition {
    /// The edition of the files, or zero until the first one is created.
    var number: UInt32 = 0

    /// The complete segments in offset order, all of which precede `open`.
    var finished: [SegmentState] = []
    var open: ActiveSegment?
}

extension Segments {
    /// Returns the edition's last segment with its file open, or a new one that starts with `batch`.
    func openSegment(
        of edition: inout NewEdition,
        for batch: StoredBatch
    ) throws(StorageError) -> ActiveSegment {
        guard var segment = edition.open else {
            if edition.number == 0 { edition.number = try nextEdition() }
            let segment = try begin(with: batch, edition: edition.number)
            edition.open = segment
            return segment
        }
        guard segment.file == nil else { return segment }
        let path = files.path(of: segment.state)
        segment.file = try mortal { (disk) throws(DiskError) in try disk.open(path, .readWrite) }
        edition.open = segment
        return segment
    }

    /// Syncs and closes the open file; the next write reopens it.
    func restSegment(of edition: inout NewEdition) throws(StorageError) {
        guard let file = edition.open?.file else { return }
        try mortal { (disk) throws(DiskError) in try disk.sync(file) }
        disk.close(file)
        edition.open?.file = nil
    }

    /// Makes the open segment durable and immutable.
    func finishSegment(of edition: inout NewEdition) throws(StorageError) {
        guard let segment = edition.open else { return }
        try restSegment(of: &edition)
        // This makes the segment's name durable, too.
        try write(segment.index, of: segment.state)
        edition.open = nil
        edition.finished.append(segment.state)
    }

    /// Deletes all files of an edition that no manifest lists.
    func discard(_ edition: NewEdition) throws(StorageError) {
        if let file = edition.open?.file { disk.close(file) }
        try checkAlive()
        guard edition.number > 0 else { return }
        let names = try mortal { (disk) throws(DiskError) in try disk.list(files.folder) }
        let ours = names.filter { SegmentFiles.edition(of: $0) == edition.number }
        try remove(ours.map { "\(files.folder)/\($0)" })
    }
}
