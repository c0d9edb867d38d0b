public import MartletBytes
public import MartletEnvironment
internal import MartletKeyspace
public import MartletModel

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

    /// The files that are known to be intact and durable, for the next attempt.
    public private(set) var verified: [ValueFile]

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
        verified: [ValueFile]
    ) throws(StorageError) {
        self.wanted = wanted
        self.group = group
        self.store = store
        self.verified = verified
        reader = ValueReader(on: store.disk, in: store.directory)
        usable = held
        remaining = wanted.entries[...]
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
        let file = try store.open(output.number, of: group, checksum: entry.checksum)
        try reader.verify(file, group: group)
        usable.append(file)
        verified.append(file)
        start += remaining.removeFirst().byteCount
        try advance()
    }

    /// Lists the wanted versions in this disk's files, and stops pinning any.
    public func finish() throws(StorageError) -> ValueListing {
        defer { (usable, unchecked, verified) = ([], [], []) }
        guard let listing = wanted.reassigned(to: usable) else {
            throw malformed("the incoming files do not match their snapshot")
        }
        return listing
    }

    /// Deletes the unfinished file, and keeps the others.
    public func abandon() {
        if case .copying(let output) = exchange(&stage, with: .finished) { output.abandon() }
    }

    private func advance() throws(StorageError) {
        stage = .finished
        var checkedBytes = 0
        while let entry = remaining.first {
            guard checkedBytes <= store.settings.fileBytes else { return stage = .yielding }
            guard covers(entry, &checkedBytes) else {
                return stage = .copying(try store.create(in: group))
            }
            start += remaining.removeFirst().byteCount
        }
    }

    private func covers(_ entry: ValueListing.Entry, _ checkedBytes: inout Int) -> Bool {
        var covered: Range<ChangePosition>?
        for position in entry.retained where covered?.contains(position) != true {
            func matches(_ file: ValueFile) -> Bool {
                file.history == entry.history && file.positions.contains(position)
            }
            while !usable.contains(where: matches) {
                guard let index = unchecked.lastIndex(where: matches) else { return false }
                let file = unchecked.remove(at: index)
                checkedBytes += file.byteCount
                if (try? isUsable(file)) == true { usable.append(file) }
            }
            covered = usable.first(where: matches)?.positions
        }
        return true
    }

    /// An unlisted file may be torn or unsynced, or may have been written after a later compaction.
    private func isUsable(_ file: ValueFile) throws(StorageError) -> Bool {
        let folder = store.folder(of: group)
        let path = folder.path(of: file.number)
        if !verified.contains(file) {
            try store.disk.attempt { (disk) throws(DiskError) in
                let id = try disk.open(path, .readWrite)
                defer { disk.close(id) }
                try disk.sync([id], [folder.path])
            }
            try reader.verify(file, group: group)
            verified.append(file)
        }
        var needed = Set<ChangePosition>()
        for entry in wanted.entries
        where entry.history == file.history && entry.retained.bounds.overlaps(file.positions) {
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

    private func malformed(_ reason: String) -> StorageError {
        .damaged(path: store.folder(of: group).path, offset: 0, reason: reason)
    }
}
