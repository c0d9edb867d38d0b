internal import MartletBytes
public import MartletEnvironment
public import MartletModel
internal import MartletStreams

/// Reads batches where a manifest says that they lie; for one thread.
///
/// The manifest is a durable one, so what it names is there until another is durable that does not
/// name it any longer. A file that is gone all the same is told as damage: whoever reads beside the
/// thread that writes looks whether there is a newer manifest before it believes that.
public final class SegmentReader<Storage: Disk> {
    let disk: Storage
    let files: SegmentFiles
    let manifest: SegmentManifest
    let cache: SegmentIndexCache?

    /// The index of the sealed segment that was read last.
    private var lastIndex: (state: SegmentState, index: SegmentIndex)?

    /// Of the group's segments below `directory`.
    public convenience init(
        on disk: Storage,
        in directory: String,
        of group: GroupID,
        manifest: SegmentManifest,
        cache: SegmentIndexCache? = nil
    ) {
        let files = SegmentFiles(in: directory, of: group)
        self.init(on: disk, files, manifest, cache)
    }

    init(
        on disk: Storage,
        _ files: SegmentFiles,
        _ manifest: SegmentManifest,
        _ cache: SegmentIndexCache? = nil
    ) {
        self.disk = disk
        self.files = files
        self.manifest = manifest
        self.cache = cache
    }

    /// The segment that holds `offset`, or the first one behind it.
    func segment(
        holding offset: Offset
    ) throws(StorageError) -> (SegmentState, SegmentIndex)? {
        let segments = manifest.segments
        var low = 0
        var high = segments.count
        while low < high {
            let middle = (low + high) / 2
            if segments[middle].endOffset <= offset { low = middle + 1 } else { high = middle }
        }
        guard low < segments.count else { return nil }
        return (segments[low], try index(of: segments[low]))
    }

    /// Of the last segment from the manifest, of a sealed one from its file, or from the segment's
    /// bytes, if that file is missing or wrong.
    func index(of state: SegmentState) throws(StorageError) -> SegmentIndex {
        if let active = manifest.activeIndex, manifest.segments.last == state { return active }
        if let lastIndex, lastIndex.state == state { return lastIndex.index }
        let path = files.indexPath(of: state)
        let index: SegmentIndex
        if let cached = cache?.index(at: path, of: state) {
            index = cached
        } else {
            if let stored = storedIndex(of: state) {
                index = stored
            } else {
                index = try scan(state)
            }
            cache?.insert(index, at: path)
        }
        lastIndex = (state, index)
        return index
    }

    func storedIndex(of state: SegmentState) -> SegmentIndex? {
        let bytes = try? reading(files.indexPath(of: state)) { (file) throws(DiskError) in
            try disk.read(file, at: 0, count: try disk.size(of: file))
        }
        return bytes.flatMap { SegmentIndex(ByteSlice($0), of: state) }
    }

    /// The index of a segment, made from its bytes, all of which are checked.
    func scan(_ state: SegmentState) throws(StorageError) -> SegmentIndex {
        let path = files.path(of: state)
        let file = try open(path)
        defer { disk.close(file) }
        var index = SegmentIndex()
        var position = SegmentHeader.byteCount
        var next = state.baseOffset
        while position < state.byteCount {
            let rest = state.byteCount - position
            var bytes = try read(file, at: position, count: min(Limits.bytesScannedAtOnce, rest))
            if let count = RecordBatch.byteCount(atStartOf: bytes), count > bytes.count,
                count <= rest
            {
                bytes = try read(file, at: position, count: count)
            }
            let batches = Self.batches(in: bytes)
            guard !batches.isEmpty else {
                throw .damaged(path: path, offset: position, reason: "invalid record batch header")
            }
            for batch in batches {
                guard batch.baseOffset >= next else {
                    throw .damaged(path: path, offset: position, reason: "offsets are out of order")
                }
                next = batch.lastOffset.next
                index.add(batch, batch.stamp, at: position, isChecked: false)
                position += batch.byteCount
            }
        }
        guard index.checksum == state.checksum, next == state.endOffset else {
            throw .damaged(path: path, offset: position, reason: "segment checksum mismatch")
        }
        return index
    }

    /// A block's batches; its checksum tells whether they are what was written.
    func batches(
        of block: SegmentIndex.Block,
        in state: SegmentState
    ) throws(StorageError) -> [StoredBatch] {
        let path = files.path(of: state)
        let file = try open(path)
        defer { disk.close(file) }
        let bytes = try read(file, at: block.position, count: block.byteCount)
        guard bytes.count == block.byteCount, CRC32C.of(bytes) == block.checksum.value else {
            throw block.damage(in: path)
        }
        return Self.batches(in: bytes)
    }

    /// The whole batches that the bytes begin with.
    static func batches(in bytes: ByteSlice) -> [StoredBatch] {
        var batches: [StoredBatch] = []
        var position = 0
        while position < bytes.count {
            let rest = bytes[position..<bytes.count]
            guard let count = RecordBatch.byteCount(atStartOf: rest), count <= rest.count,
                let batch = try? StoredBatch(stamped: rest[0..<count])
            else { break }
            batches.append(batch)
            position += count
        }
        return batches
    }

    // Reading finds damage, and then the file is no worse than before: it is not the end.

    func open(_ path: String) throws(StorageError) -> FileID {
        do throws(DiskError) {
            return try disk.open(path, .read)
        } catch .notFound {
            throw .damaged(path: path, offset: 0, reason: "the file is missing")
        } catch {
            throw .failed(error)
        }
    }

    func read(_ file: FileID, at position: Int, count: Int) throws(StorageError) -> ByteSlice {
        do throws(DiskError) {
            return ByteSlice(try disk.read(file, at: position, count: count))
        } catch {
            throw .failed(error)
        }
    }

    func reading<Value>(
        _ path: String,
        _ body: (FileID) throws(DiskError) -> Value
    ) throws(StorageError) -> Value {
        let file = try open(path)
        defer { disk.close(file) }
        do throws(DiskError) {
            return try body(file)
        } catch {
            throw .failed(error)
        }
    }
}

extension SegmentIndex.Block {
    func damage(in path: String) -> StorageError {
        .damaged(path: path, offset: position, reason: "block checksum mismatch")
    }
}
