internal import MartletBytes
internal import MartletEnvironment
internal import MartletModel

/// One file of the journal.
struct JournalFile {
    var id: FileID
    var name: String
    var header: FileHeader
    var size: Int

    /// What the checksums of its batches begin from.
    var seed: CRC32C

    /// Where the next batch goes.
    var position: Int

    /// The highest index of each group's entries in it.
    var lastIndexes: [GroupID: LogIndex] = [:]

    /// The highest index of each group that recovery read in it, including overwritten entries.
    var scannedIndexes: [GroupID: LogIndex] = [:]

    /// Where in it batches stand that were written or read whole; between them is damage that was told.
    private(set) var stretches: [BatchStretch] = []

    init(id: FileID, name: String, header: FileHeader, size: Int) {
        self.id = id
        self.name = name
        self.header = header
        self.size = size
        seed = header.seed
        position = FileHeader.byteCount
    }

    mutating func note(_ group: GroupID, _ index: LogIndex) {
        lastIndexes[group] = max(lastIndexes[group] ?? .zero, index)
    }

    /// What it has of the group from `index` on has been replaced, or cut off.
    mutating func void(_ group: GroupID, from index: LogIndex) {
        guard let last = lastIndexes[group], last >= index else { return }
        lastIndexes[group] = LogIndex(max(index.number, 1) - 1)
    }

    /// A batch stands at `position`, and the next goes behind it.
    mutating func note(batch number: UInt64, byteCount: Int) {
        let end = BatchHeader.aligned(position + byteCount)
        if let last = stretches.indices.last, stretches[last].end == position {
            stretches[last].end = end
        } else {
            stretches.append(BatchStretch(start: position, end: end, firstBatch: number))
        }
        position = end
    }
}

/// A file on its way to be the journal's next.
struct Preparation {
    var id: FileID
    var name: String
    var header: FileHeader

    /// How far it is filled with zeros.
    var filled: Int
}

extension Journal {
    static var filePrefix: String { "journal-" }
    static var sparePrefix: String { "spare-" }
    static var unfinishedPrefix: String { "unfinished-" }

    func path(_ name: String) -> String { "\(directory)/\(name)" }

    /// The next file, of at least `size` bytes, now.
    func makeNextFile(size: Int) throws(StorageError) -> JournalFile {
        if let file = next, file.size < size { try unmake(file) }
        if let unfinished = preparation, unfinished.header.size < size { try discard(unfinished) }
        if next == nil, preparation == nil {
            preparation = try attempt { (disk) throws(DiskError) in try begin(size: size) }
        }
        while true {
            if let file = next {
                next = nil
                return file
            }
            // Zeros would hold up whoever waits for a hundred times as long as a write takes.
            try advancePreparation(withZeros: false)
        }
    }

    /// Fills a part of the next file, or gives it its name.
    ///
    /// Without zeros the rest only gets its space: they do no more than make the first writes to it cheaper.
    ///
    /// It gets its name when its header is durable. So a file under its name always has one, and one
    /// without is damaged, however new it is.
    func advancePreparation(withZeros hasZeros: Bool) throws(StorageError) {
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
                file.filled = min(file.filled + Limits.bytesFilledAtOnce, file.header.size)
                // The disk writes them meanwhile; who waits for each part would hold up the next batch.
                try disk.zeroFill(file.id, to: file.filled)
            }
            preparation = file
            guard file.filled == file.header.size else { return }
            next = try finish(file)
            preparation = nil
        }
    }

    /// A spare of the right size, or an empty file.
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
            // Its old bytes are written over: where they are cached, no page is had anew for a short batch.
            let id = try disk.open(path(name), .reopen)
            if try disk.size(of: id) == header.size {
                return Preparation(id: id, name: name, header: header, filled: header.size)
            }
            // Of a journal with other settings.
            disk.close(id)
            try disk.delete(path(name))
        }
        let id = try disk.open(path(name), .create)
        return Preparation(id: id, name: name, header: header, filled: 0)
    }

    private func finish(_ file: Preparation) throws(DiskError) -> JournalFile {
        try disk.write(file.id, at: 0, [file.header.encoded])
        try disk.sync(file.id)
        let name = Self.filePrefix + FileNumber.text(file.header.number)
        try disk.rename(path(file.name), to: path(name))
        try disk.syncDirectory(directory)
        nextFileNumber = file.header.number + 1
        return JournalFile(id: file.id, name: name, header: file.header, size: file.header.size)
    }

    /// If the disk is full, what was begun goes, so that its space is free.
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

    private func discard(_ file: Preparation) throws(StorageError) {
        preparation = nil
        disk.close(file.id)
        try mortal { (disk) throws(DiskError) in try disk.delete(path(file.name)) }
    }

    /// Takes back a file that was made ready but is too small; its number is used again.
    func unmake(_ file: JournalFile) throws(StorageError) {
        disk.close(file.id)
        try mortal { (disk) throws(DiskError) in
            try disk.delete(path(file.name))
            try disk.syncDirectory(directory)
        }
        next = nil
        nextFileNumber = file.header.number
    }

    /// Keeps the file for later, or deletes it if enough are kept: of a small journal on a small disk
    /// few, as snapshots need space, too.
    func retire(_ file: JournalFile) throws(StorageError) {
        disk.close(file.id)
        try mortal { (disk) throws(DiskError) in
            let wanted = min(settings.sparesMax, max(Limits.sparesMin, files.count))
            if spares.count < wanted, file.size == settings.fileBytes {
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
