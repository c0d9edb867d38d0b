internal import MartletEnvironment
internal import MartletModel

/// An open journal file, whose handle the journal owns.
struct JournalFile {
    var id: FileID
    var name: String
    var header: FileHeader
    var size: Int

    /// The cached value of `header.seed`.
    var seed: CRC32C

    /// The byte offset of the next batch; at or beyond `size` if the file accepts no more.
    var position: Int

    /// Each group's highest live entry index in this file, which pins the file until it is
    /// released.
    var lastIndexes: [GroupID: LogIndex] = [:]

    /// The highest index of each group that recovery read in it, including overwritten entries.
    var scannedIndexes: [GroupID: LogIndex] = [:]

    /// The ranges of valid batches in file order; gaps between them are damage already reported.
    private(set) var stretches: [BatchStretch] = []

    init(id: FileID, name: String, header: FileHeader, size: Int) {
        self.id = id
        self.name = name
        self.header = header
        self.size = size
        seed = header.seed
        position = FileHeader.byteCount
    }

    mutating func record(_ group: GroupID, _ index: LogIndex) {
        lastIndexes[group] = max(lastIndexes[group] ?? .zero, index)
    }

    /// Stops counting the group's entries from `index` on, which were overwritten or truncated.
    mutating func void(_ group: GroupID, from index: LogIndex) {
        guard let last = lastIndexes[group], last >= index else { return }
        lastIndexes[group] = LogIndex(max(index.number, 1) - 1)
    }

    /// Records a batch of `byteCount` bytes, including its header, and advances `position` past it.
    mutating func record(batch number: UInt64, byteCount: Int) {
        precondition(position == BatchHeader.aligned(position), "a batch must be aligned")
        precondition(
            position >= (stretches.last?.end ?? FileHeader.byteCount),
            "a batch must not overlap the header or an earlier batch"
        )
        precondition(position + byteCount <= size, "a batch must end within its file")
        let end = BatchHeader.aligned(position + byteCount)
        if let last = stretches.indices.last, stretches[last].end == position {
            stretches[last].end = end
        } else {
            stretches.append(BatchStretch(start: position, end: end, firstBatch: number))
        }
        position = end
    }
}

/// The next journal file while it is being preallocated under a temporary name.
struct Preparation {
    var id: FileID
    var name: String
    var header: FileHeader

    /// The number of bytes allocated so far, in `0...header.size`.
    var filled: Int
}

extension Journal {
    static var filePrefix: String { "journal-" }
    static var recordsPrefix: String { "records-" }
    static var sparePrefix: String { "spare-" }
    static var unfinishedPrefix: String { "unfinished-" }

    func path(_ name: String) -> String { "\(directory)/\(name)" }

    /// Returns the next file with at least `size` bytes, finishing its preparation if necessary.
    func makeNextFile(size: Int) throws(StorageError) -> JournalFile {
        precondition(next == nil || preparation == nil, "only one file is prepared at a time")
        if let file = next, file.size < size { try unmake(file) }
        if let unfinished = preparation, unfinished.header.size < size { try discard(unfinished) }
        if next == nil, preparation == nil {
            preparation = try attempt { (disk) throws(DiskError) in try begin(size: size) }
        }
        while true {
            if let file = next {
                next = nil
                precondition(file.size >= size, "the next file must have the requested size")
                precondition(file.position == FileHeader.byteCount, "the next file must be empty")
                return file
            }
            // A write is waiting, and zero-filling would take about a hundred times as long as that
            // write.
            try advancePreparation(withZeros: false)
        }
    }

    /// Allocates another part of the next file, and publishes it as `next` once it is complete.
    ///
    /// Without zeros, the remaining space is only reserved; zero-filling just makes the first
    /// writes cheaper. The file is renamed after its header is durable, so an invalid header under
    /// a final name always means corruption.
    func advancePreparation(withZeros hasZeros: Bool) throws(StorageError) {
        precondition(next == nil, "the next file is already prepared")
        var file: Preparation
        if let preparation {
            file = preparation
        } else {
            file = try attempt { (disk) throws(DiskError) in try begin(size: nextFileBytes) }
        }
        preparation = file
        try attempt { (disk) throws(DiskError) in
            if !hasZeros {
                file.filled = file.header.size
                try disk.reserve(file.id, to: file.filled)
            } else if file.filled < file.header.size {
                file.filled = min(file.filled + JournalLimits.bytesFilledAtOnce, file.header.size)
                // Not synced here, because waiting for each part would delay the next batch.
                try disk.zeroFill(file.id, to: file.filled)
            }
            preparation = file
            guard file.filled == file.header.size else { return }
            next = try finish(file)
            preparation = nil
        }
    }

    /// Starts the next file by recycling a spare of `size` bytes or creating an empty file.
    private func begin(size: Int) throws(DiskError) -> Preparation {
        let header = FileHeader(
            number: nextFileNumber,
            salt: settings.salt,
            size: size
        )
        let name = Self.unfinishedPrefix + FileNumber.text(nextFileNumber)
        while size == settings.fileBytes, let spare = spares.last {
            try disk.rename(path(spare), to: path(name))
            spares.removeLast()
            // Overwriting in place reuses cached pages, so a short batch needs no new page.
            let id = try disk.open(path(name), .reopen)
            if try disk.size(of: id) == header.size {
                return Preparation(id: id, name: name, header: header, filled: header.size)
            }
            // The spare was created with a different `fileBytes` setting.
            disk.close(id)
            try disk.delete(path(name))
        }
        let id = try disk.open(path(name), .create)
        return Preparation(id: id, name: name, header: header, filled: 0)
    }

    private func finish(_ file: Preparation) throws(DiskError) -> JournalFile {
        precondition(file.filled == file.header.size, "a new file must be fully allocated")
        precondition(file.header.number == nextFileNumber, "file numbers must not be skipped")
        precondition(
            nextFileNumber > (files.last?.header.number ?? 0),
            "file numbers must increase"
        )
        try disk.write(file.id, at: 0, [file.header.encoded])
        try disk.sync(file.id)
        let name = Self.filePrefix + FileNumber.text(file.header.number)
        try disk.rename(path(file.name), to: path(name))
        try disk.syncDirectory(directory)
        nextFileNumber = file.header.number + 1
        return JournalFile(id: file.id, name: name, header: file.header, size: file.header.size)
    }

    /// Runs a preparation step; a full disk discards the partial file, and other errors are fatal.
    private func attempt<Value>(
        _ body: (Storage) throws(DiskError) -> Value
    ) throws(StorageError) -> Value {
        do throws(DiskError) {
            return try body(disk)
        } catch .full(let path) {
            if let preparation { try discard(preparation) }
            throw .full(path: path)
        } catch {
            throw die(error)
        }
    }

    func discard(_ file: Preparation) throws(StorageError) {
        preparation = nil
        disk.close(file.id)
        try mortal { (disk) throws(DiskError) in try disk.delete(path(file.name)) }
    }

    /// Deletes a prepared file that is too small, and frees its number for reuse.
    func unmake(_ file: JournalFile) throws(StorageError) {
        precondition(file.stretches.isEmpty, "a file with batches must not be discarded")
        disk.close(file.id)
        try mortal { (disk) throws(DiskError) in
            try disk.delete(path(file.name))
            try disk.syncDirectory(directory)
        }
        next = nil
        nextFileNumber = file.header.number
    }

    /// Renames a released file if segments may refer to it, and returns whether it did.
    func keepIfReferenced(_ name: String) throws(StorageError) -> Bool {
        let number = Self.number(of: name)
        guard name == Self.filePrefix + FileNumber.text(number), let ledger = settings.ledger,
            ledger.release(number)
        else { return false }
        try mortal { (disk) throws(DiskError) in
            try disk.rename(path(name), to: path(Self.recordsPrefix + FileNumber.text(number)))
            // Under its old name, recovery would take the file's holes for damage.
            try disk.syncDirectory(directory)
        }
        ledger.trim(number)
        return true
    }

    /// Closes a released file and keeps it for its records or as a spare, or else deletes it.
    ///
    /// A small journal keeps fewer spares, to leave disk space for snapshots.
    func retire(_ file: JournalFile) throws(StorageError) {
        precondition(
            file.header.number < (files.first?.header.number ?? 0),
            "files must be retired oldest first, and the newest must remain"
        )
        disk.close(file.id)
        if try keepIfReferenced(file.name) { return }
        try mortal { (disk) throws(DiskError) in
            let wanted = min(settings.sparesMax, max(JournalLimits.sparesMin, files.count))
            if spares.count < wanted, file.size == settings.fileBytes,
                file.header.number >= erasureEnd
            {
                let spare = Self.sparePrefix + FileNumber.text(file.header.number)
                try disk.rename(path(file.name), to: path(spare))
                spares.append(spare)
            } else {
                try disk.delete(path(file.name))
            }
            try disk.syncDirectory(directory)
        }
    }
}
