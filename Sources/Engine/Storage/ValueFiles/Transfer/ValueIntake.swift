public import MartletEnvironment
internal import MartletKeyspace
public import MartletModel

/// What an interrupted `ValueIntake` passes on to the next.
public struct IntakeProgress {
    /// The files that are known to be intact and durable, and those among them that a peer has sent.
    fileprivate var verified: [ValueFile] = []
    fileprivate var received: [ValueFile] = []

    public init() {}
}

/// Receives those files of a peer's snapshot whose positions no file on this disk covers.
///
/// It changes no existing file. What an interrupted transfer or a lost snapshot has left is used once it
/// has been verified.
public final class ValueIntake<Storage: Disk> {
    private enum Stage {
        case copying(ValueFileOutput<Storage>)

        /// Waits for the last byte of a skipped file, so that other jobs run and the sender sees progress.
        case yielding
        case finished
    }

    public private(set) var progress: IntakeProgress

    private let wanted: ValueListing
    private let group: GroupID
    private let store: ValueStore<Storage>
    private let reader: ValueReader<Storage>

    /// Files that have every wanted version within their ranges.
    private var usable: [ValueFile]

    /// The other complete files in the folder, oldest first.
    private var unchecked: [ValueFile] = []

    /// The wanted files that are not covered yet, and the offset of the first.
    private var remaining: ArraySlice<ValueListing.Entry>
    private var start = 0
    private var stage = Stage.finished

    /// `held` are the files of an older snapshot on this disk, which are used without being read.
    public init(
        _ wanted: ValueListing,
        of group: GroupID,
        in store: ValueStore<Storage>,
        held: [ValueFile],
        after progress: IntakeProgress
    ) throws(StorageError) {
        self.wanted = wanted
        self.group = group
        self.store = store
        self.progress = progress
        reader = ValueReader(on: store.disk, in: store.directory)
        usable = held
        remaining = wanted.entries[...]
        // A replica without a state takes no snapshot that would delete what has become obsolete.
        let obsolete = progress.received.filter { wantedEntries(within: $0).isEmpty }
        try store.delete(obsolete.map(\.number), of: group)
        self.progress.received.removeAll(where: obsolete.contains)
        self.progress.verified.removeAll(where: obsolete.contains)
        let listed = Set(held.map(\.number))
        // A file that cannot be read is only copied again.
        unchecked = try store.numbers(of: group).filter { !listed.contains($0) }
            .compactMap { try? store.open($0, of: group) }
        try advance()
    }

    /// The offset in the `ValueExport` that is needed next; nil if all versions are here.
    public var next: Int? {
        switch stage {
        case .copying(let output): start + output.byteCount
        case .yielding: start - 1
        case .finished: nil
        }
    }

    /// The size of the files that remain to be copied, if the unchecked ones prove usable.
    public var neededByteCount: Int {
        let files = usable + unchecked
        return remaining.filter { !$0.isCovered { files.first(where: $0) } }.reduce(0) {
            $0 + $1.byteCount
        }
    }

    /// Takes the bytes at `next`; after an error the caller must abandon the intake.
    public func append(_ bytes: ByteSlice) throws(StorageError) {
        guard case .copying(let output) = stage, let entry = remaining.first else {
            return try advance()
        }
        guard !bytes.isEmpty, output.byteCount + bytes.count <= entry.byteCount else {
            throw malformed("invalid length of an incoming file")
        }
        try output.append([bytes])
        guard output.byteCount == entry.byteCount else { return }
        try output.finish()
        let file = try framed(store.open(output.number, of: group, checksum: entry.checksum))
        try reader.verify(file, group: group)
        usable.append(file)
        progress.verified.append(file)
        progress.received.append(file)
        start += remaining.removeFirst().byteCount
        try advance()
    }

    /// Lists the wanted versions in this disk's files, and stops pinning any.
    public func finish() throws(StorageError) -> ValueListing {
        defer { (usable, unchecked, progress) = ([], [], IntakeProgress()) }
        guard let listing = wanted.reassigned(to: usable) else {
            throw malformed("the incoming files do not match their snapshot")
        }
        return listing
    }

    /// Deletes the unfinished file, and keeps the others.
    public func abandon() {
        if case .copying(let output) = exchange(&stage, with: .finished) { output.abandon() }
    }

    /// Replaces a received file with a copy that has a frame for each block, if the disk needs that and has room.
    ///
    /// Only the end of a file tells where its blocks are.
    private func framed(_ file: ValueFile) throws(StorageError) -> ValueFile {
        guard store.disk.storesFrames else { return file }
        let number: UInt64
        do throws(StorageError) {
            number = try copy(file)
        } catch .full {
            return file
        }
        try store.delete([file.number], of: group)
        return try store.open(number, of: group, checksum: file.checksum)
    }

    private func copy(_ file: ValueFile) throws(StorageError) -> UInt64 {
        let input = try ValueFileInput(
            store.folder(of: group).path(of: file.number),
            on: store.disk
        )
        let output = try store.create(in: group)
        do throws(StorageError) {
            var next = 0
            while next < file.blockCount {
                let blocks = file.blocks(from: next, bytesMax: ValueFileLimits.blockBytes)
                let bytes = try input.bytes(in: output.byteCount..<blocks[blocks.count - 1].end)
                try output.append([bytes], blockLengths: blocks.map { Int($0.byteCount) })
                next += blocks.count
            }
            try output.append([try input.bytes(in: output.byteCount..<file.byteCount)])
            try output.finish()
        } catch {
            output.abandon()
            throw error
        }
        return output.number
    }

    private func advance() throws(StorageError) {
        stage = .finished
        var checkedBytes = 0
        while let entry = remaining.first {
            guard checkedBytes <= store.settings.fileBytes else { return stage = .yielding }
            guard entry.isCovered(by: { usableFile(where: $0, &checkedBytes) }) else {
                return stage = .copying(try store.create(in: group))
            }
            start += remaining.removeFirst().byteCount
        }
    }

    private func usableFile(
        where matches: (ValueFile) -> Bool,
        _ checkedBytes: inout Int
    ) -> ValueFile? {
        while !usable.contains(where: matches), let index = unchecked.lastIndex(where: matches) {
            let file = unchecked.remove(at: index)
            checkedBytes += file.byteCount
            if (try? isUsable(file)) == true { usable.append(file) }
        }
        return usable.first(where: matches)
    }

    /// An unlisted file may be torn or unsynced, or may have been written after a later compaction.
    private func isUsable(_ file: ValueFile) throws(StorageError) -> Bool {
        let folder = store.folder(of: group)
        let path = folder.path(of: file.number)
        if !progress.verified.contains(file) {
            try store.disk.attempt { (disk) throws(DiskError) in
                let id = try disk.open(path, .readWrite)
                defer { disk.close(id) }
                try disk.sync([id], [folder.path])
            }
            try reader.verify(file, group: group)
            progress.verified.append(file)
        }
        var needed = Set<ChangePosition>()
        for entry in wantedEntries(within: file) {
            needed.formUnion(entry.retained.filter(file.positions.contains))
        }
        let input = try ValueFileInput(path, on: store.disk)
        for block in file.directory.indexBlocks {
            let versions = try input.read(block) { (stored) throws(DecodeError) in
                try Block(stored: stored).records()
            }
            needed.subtract(versions.map(\.record.position))
        }
        return needed.isEmpty
    }

    private func wantedEntries(within file: ValueFile) -> [ValueListing.Entry] {
        wanted.entries.filter {
            $0.history == file.history && $0.retained.bounds.overlaps(file.positions)
        }
    }

    private func malformed(_ reason: String) -> StorageError {
        .damaged(path: store.folder(of: group).path, offset: 0, reason: reason)
    }
}

extension ValueListing.Entry {
    /// Whether `find` has a file for every retained position.
    fileprivate func isCovered(by find: (_ matches: (ValueFile) -> Bool) -> ValueFile?) -> Bool {
        var covered: Range<ChangePosition>?
        for position in retained where covered?.contains(position) != true {
            covered = find { $0.history == history && $0.positions.contains(position) }?.positions
            if covered == nil { return false }
        }
        return true
    }
}
