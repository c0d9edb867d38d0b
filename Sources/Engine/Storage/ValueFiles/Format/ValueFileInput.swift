internal import MartletEnvironment
internal import MartletModel

/// The stored bytes of adjacent blocks, each of which is verified when it is used.
struct BlockRun {
    let offset: Int
    let bytes: ByteSlice

    /// Nil if the block lies outside the run, or is damaged.
    func verified(_ block: BlockLocation) -> ByteSlice? {
        guard block.offset >= offset, block.end <= offset + bytes.count else { return nil }
        let stored = bytes[(block.offset - offset)..<(block.end - offset)]
        return CRC32C.of(stored) == block.checksum ? stored : nil
    }
}

/// An open value file, which returns only verified bytes; a missing or short file is damaged.
struct ValueFileInput<Storage: Disk>: ~Copyable {
    private let disk: Storage
    private let path: String
    private let id: FileID
    private let file: ValueFile?

    /// With the `file` that is at `path`, an encrypted disk finds a block without reading its whole page.
    init(_ path: String, on disk: Storage, as file: ValueFile? = nil) throws(StorageError) {
        id = try Self.open(path, on: disk)
        self.disk = disk
        self.path = path
        self.file = file
    }

    deinit { disk.close(id) }

    private static func open(_ path: String, on disk: Storage) throws(StorageError) -> FileID {
        do throws(DiskError) {
            return try disk.open(path, .read)
        } catch .notFound {
            throw .damaged(path: path, offset: 0, reason: "the file is missing")
        } catch {
            throw .failed(error)
        }
    }

    func size() throws(StorageError) -> Int {
        try disk.attempt { [id] (disk) throws(DiskError) in try disk.size(of: id) }
    }

    /// Reads the footer and the directory, which must have `checksum` if that is given.
    func describe(number: UInt64, checksum: UInt32?) throws(StorageError) -> ValueFile {
        let size = try size()
        let end = max(0, size - FileFooter.byteCount)
        let footer = try read(at: end, count: FileFooter.byteCount, FileFooter.init(decoding:))
        let supported = FileFooter.currentFormat
        guard footer.format <= supported else {
            throw .newerFormat(path: path, found: footer.format, supported: supported)
        }
        let (count, found) = (footer.directoryBytes, footer.directoryChecksum)
        guard count <= min(end, ValueFileLimits.frameBytesMax), checksum ?? found == found else {
            throw .damaged(path: path, offset: end, reason: "the footer is that of another file")
        }
        let directory = try read(at: end - count, count: count, checksum: found) {
            (bytes) throws(DecodeError) in
            try FileDirectory(decoding: bytes, blockBytes: end - count)
        }
        return ValueFile(number: number, byteCount: size, checksum: found, directory: directory)
    }

    func read<Value>(
        _ block: BlockLocation,
        _ decode: (ByteSlice) throws(DecodeError) -> Value
    ) throws(StorageError) -> Value {
        try read(at: block.offset, count: Int(block.byteCount), checksum: block.checksum, decode)
    }

    /// Checks adjacent blocks with one read, and returns their stored size.
    @discardableResult
    func verify(_ blocks: [BlockLocation]) throws(StorageError) -> Int {
        guard let first = blocks.first, let last = blocks.last else { return 0 }
        let run = try read(from: first, through: last)
        if let block = blocks.first(where: { run.verified($0) == nil }) {
            throw .damaged(path: path, offset: block.offset, reason: "checksum mismatch")
        }
        return run.bytes.count
    }

    func read(
        from first: BlockLocation,
        through last: BlockLocation
    ) throws(StorageError) -> BlockRun {
        BlockRun(offset: first.offset, bytes: try bytes(in: first.offset..<last.end))
    }

    func bytes(in range: Range<Int>) throws(StorageError) -> ByteSlice {
        try read(at: range.lowerBound, count: range.count) { $0 }
    }

    private func read<Value>(
        at offset: Int,
        count: Int,
        checksum: UInt32? = nil,
        _ decode: (ByteSlice) throws(DecodeError) -> Value
    ) throws(StorageError) -> Value {
        let bytes = try disk.attempt { [id, file] (disk) throws(DiskError) in
            guard let file else { return ByteSlice(try disk.read(id, at: offset, count: count)) }
            let range = offset..<offset + count
            return ByteSlice(
                try disk.readBlocks(id, in: range, blocksBefore: file.blockCount(before:))
            )
        }
        guard bytes.count == count else {
            throw .damaged(path: path, offset: offset, reason: "the file is truncated")
        }
        if let checksum, CRC32C.of(bytes) != checksum {
            throw .damaged(path: path, offset: offset, reason: "checksum mismatch")
        }
        do throws(DecodeError) {
            return try decode(bytes)
        } catch {
            throw .damaged(path: path, offset: offset, reason: "\(error)")
        }
    }
}
