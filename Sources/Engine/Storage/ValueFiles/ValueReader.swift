public import MartletEnvironment
public import MartletKeyspace
public import MartletModel

/// Reads and verifies values, for one thread at a time; calls block, and leave no file open.
///
/// Corrupt, truncated and missing files throw `StorageError.damaged`, and I/O errors `.failed`.
public final class ValueReader<Storage: Disk> {
    private let disk: Storage
    private let directory: String
    private let blocks: BlockCache
    private let number: Int

    /// Most readers need one value, and their blocks would only displace those of ranges.
    private var hasReadBlock = false

    private var readAhead = ReadAhead()

    /// The complete files that a group's manifest does not list, once a missing value was looked for.
    private var unlisted: [GroupID: [ValueFile]] = [:]

    /// `directory` holds the folders of a shard's groups.
    public init(on disk: Storage, in directory: String, blocks: BlockCache = BlockCache()) {
        self.disk = disk
        self.directory = directory
        self.blocks = blocks
        number = blocks.addReader()
    }

    /// Returns bytes that match the handle's digest, and share no buffer with other values.
    public func value(
        of handle: ValueHandle,
        in manifest: ValueManifest,
        group: GroupID
    ) throws(StorageError) -> ByteSlice {
        let file = manifest.file(holding: handle)
        if let file, let value = try value(at: handle.position, handle.digest, in: file, of: group)
        {
            return value.compacted
        }
        if file != nil, let value = recover(handle, missingFrom: manifest, of: group) {
            return value.compacted
        }
        let folder = ValueFolder(in: directory, of: group)
        throw .damaged(
            path: file.map { folder.path(of: $0.number) } ?? folder.path,
            offset: 0,
            reason: "a value of revision \(handle.position.revision) is missing"
        )
    }

    /// Checks adjacent blocks on the disk, and returns their stored size.
    func verify(
        _ blocks: [BlockLocation],
        of file: ValueFile,
        group: GroupID
    ) throws(StorageError) -> Int {
        try open(file, of: group).verify(blocks)
    }

    /// Checks the bytes that follow the last block.
    public func verifyDirectory(of file: ValueFile, group: GroupID) throws(StorageError) {
        _ = try open(file, of: group).describe(number: file.number, checksum: file.checksum)
    }

    /// Checks every byte of a file.
    public func verify(_ file: ValueFile, group: GroupID) throws(StorageError) {
        let input = try open(file, of: group)
        _ = try input.describe(number: file.number, checksum: file.checksum)
        var next = 0
        while next < file.blockCount {
            let blocks = file.blocks(from: next, bytesMax: ValueFileLimits.blockBytes)
            try input.verify(blocks)
            next += blocks.count
        }
    }

    /// Nil if the file is intact there, but has no such value.
    func value(
        at position: ChangePosition,
        _ digest: ValueDigest,
        in file: ValueFile,
        of group: GroupID
    ) throws(StorageError) -> ByteSlice? {
        guard let block = file.valueBlock(for: position) else { return nil }
        let found = try values(in: block, of: file, group).lastOfPrefix { $0.position <= position }
        guard let found, found.position == position else { return nil }
        guard ValueDigest(of: found.bytes) == digest else {
            throw .damaged(
                path: path(of: file, group),
                offset: block.offset,
                reason: "a value of revision \(position.revision) does not match the index"
            )
        }
        return found.bytes
    }

    private func values(
        in block: BlockLocation,
        of file: ValueFile,
        _ group: GroupID
    ) throws(StorageError) -> [Block.Value] {
        guard hasReadBlock else {
            hasReadBlock = true
            return try read(block, of: file, group)
        }
        let key = BlockCache.Key(
            reader: number,
            group: group,
            file: file.number,
            offset: block.offset,
            checksum: block.checksum
        )
        if let values = blocks.values(of: key) { return values }
        let decoded = try read(block, of: file, group)
        blocks.insert(decoded, for: key)
        return decoded
    }

    private func read(
        _ block: BlockLocation,
        of file: ValueFile,
        _ group: GroupID
    ) throws(StorageError) -> [Block.Value] {
        if let last = readAhead.advance(to: block, of: file, group) {
            // A failure may be that of another block, so only the read below reports one.
            readAhead.run = try? open(file, of: group).read(from: block, through: last)
        }
        if let stored = readAhead.run?.verified(block),
            let values = try? Block(stored: stored).values()
        {
            return values
        }
        return try open(file, of: group).read(block) { (stored) throws(DecodeError) in
            try Block(stored: stored).values()
        }
    }

    private func open(
        _ file: ValueFile,
        of group: GroupID
    ) throws(StorageError) -> ValueFileInput<Storage> {
        try ValueFileInput(path(of: file, group), on: disk, as: file)
    }

    private func path(of file: ValueFile, _ group: GroupID) -> String {
        ValueFolder(in: directory, of: group).path(of: file.number)
    }
}

// A file that was replaced while it was absent may be put back, with the values that are now missing.
extension ValueReader {
    /// Looks for a value in the unlisted files; after a failed read it just stays missing.
    func recover(
        _ handle: ValueHandle,
        missingFrom manifest: ValueManifest,
        of group: GroupID
    ) -> ByteSlice? {
        if unlisted[group] == nil { unlisted[group] = try? files(beside: manifest, of: group) }
        for file in unlisted[group] ?? []
        where file.history == handle.history && file.positions.contains(handle.position) {
            if let value = try? value(at: handle.position, handle.digest, in: file, of: group) {
                return value
            }
        }
        return nil
    }

    /// Whether an older file may have a value that `entry` lacks; an incomplete one may be on its way back.
    func mayComplete(_ entry: ValueManifest.Entry, from number: UInt64, of group: GroupID) -> Bool {
        guard number < entry.file.number else { return false }
        guard let file = try? describe(number, of: group) else { return true }
        guard file.history == entry.file.history else { return false }
        var absent = file.missing.makeIterator()
        for position in entry.missing where file.positions.contains(position) {
            guard !absent.seek(to: position), let block = file.valueBlock(for: position) else {
                continue
            }
            do throws(StorageError) {
                _ = try values(in: block, of: file, group)
            } catch {
                if case .damaged = error { continue }
            }
            return true
        }
        return false
    }

    private func files(
        beside manifest: ValueManifest,
        of group: GroupID
    ) throws(StorageError) -> [ValueFile] {
        let listed = Set(manifest.files.map(\.number))
        return try ValueFolder(in: directory, of: group).numbers(on: disk)
            .filter { !listed.contains($0) }.compactMap { try? describe($0, of: group) }
    }

    private func describe(_ number: UInt64, of group: GroupID) throws(StorageError) -> ValueFile {
        try ValueFileInput(ValueFolder(in: directory, of: group).path(of: number), on: disk)
            .describe(number: number, checksum: nil)
    }
}
