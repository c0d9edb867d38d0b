public import MartletEnvironment
public import MartletModel
internal import MartletStreams

/// Reads batches from the segments that a manifest lists, on a single thread.
///
/// The files of a durable manifest exist until a newer durable manifest omits them. A missing file
/// throws `StorageError.damaged`, so a caller that runs concurrently with the writer must check for
/// a newer manifest before treating that as corruption.
public final class SegmentReader<Storage: Disk> {
    let disk: Storage
    let files: SegmentFiles
    let manifest: SegmentManifest
    let cache: SegmentIndexCache?

    /// The index of the sealed segment that was read last.
    private var lastIndex: (state: SegmentState, index: SegmentIndex)?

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

    /// Returns the first segment that ends after `offset` and its index, or nil if there is none.
    func segment(
        holding offset: Offset
    ) throws(StorageError) -> (SegmentState, SegmentIndex)? {
        guard let state = manifest.segment(holding: offset) else { return nil }
        return (state, try index(of: state))
    }

    /// Returns a segment's index, rebuilding it in memory if its index file is missing or invalid.
    func index(of state: SegmentState) throws(StorageError) -> SegmentIndex {
        guard !state.isMissing else {
            throw .damaged(
                path: files.path(of: state),
                offset: 0,
                reason: "the records are missing"
            )
        }
        if let active = manifest.activeIndex, manifest.segments.last == state { return active }
        if let lastIndex, lastIndex.state == state { return lastIndex.index }
        let path = files.indexPath(of: state)
        let index: SegmentIndex
        if let cached = cache?.index(at: path, of: state) {
            index = cached
        } else {
            if let stored = try? storedIndex(of: state) {
                index = stored
            } else {
                index = try scan(state)
            }
            cache?.insert(index, at: path)
        }
        lastIndex = (state, index)
        return index
    }

    /// Returns nil if the index file is missing or invalid, and throws if it cannot be read.
    func storedIndex(of state: SegmentState) throws(StorageError) -> SegmentIndex? {
        try indexFile(of: state).flatMap { SegmentIndex($0, of: state) }
    }

    func indexFile(of state: SegmentState) throws(StorageError) -> ByteSlice? {
        do throws(StorageError) {
            let bytes = try reading(files.indexPath(of: state)) { (file) throws(DiskError) in
                try disk.read(file, at: 0, count: try disk.size(of: file))
            }
            return ByteSlice(bytes)
        } catch .damaged {
            return nil
        }
    }

    /// Rebuilds a segment's index from its batches; throws `.damaged` if they do not match `state`.
    func scan(_ state: SegmentState) throws(StorageError) -> SegmentIndex {
        let path = files.path(of: state)
        let file = try open(path)
        defer { disk.close(file) }
        var index = SegmentIndex()
        var position = SegmentHeader.byteCount
        var next = state.baseOffset
        while position < state.byteCount {
            let rest = state.byteCount - position
            var bytes = try read(
                file,
                at: position,
                count: min(SegmentLimits.bytesScannedAtOnce, rest)
            )
            if let count = RecordBatch.byteCount(atStartOf: bytes), count > bytes.count,
                count <= rest
            {
                bytes = try read(file, at: position, count: count)
            }
            let batches = StoredBatch.all(in: bytes)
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

    /// Reads a block's batches; throws `.damaged` if they are corrupt or out of order.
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
        let batches = StoredBatch.all(in: bytes)
        var (position, next) = (block.position, block.firstOffset)
        for batch in batches {
            guard batch.baseOffset >= next else {
                throw .damaged(path: path, offset: position, reason: "offsets are out of order")
            }
            (position, next) = (position + batch.byteCount, batch.lastOffset.next)
        }
        guard position == block.end else {
            throw .damaged(path: path, offset: position, reason: "invalid record batch header")
        }
        return batches
    }

    // Unlike a failed write, a failed read changes nothing on disk and is not fatal.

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

extension StoredBatch {
    /// Parses stamped batches up to the first incomplete or malformed one.
    static func all(in bytes: ByteSlice) -> [StoredBatch] {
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
}
