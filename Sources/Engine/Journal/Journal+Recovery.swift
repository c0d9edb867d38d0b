internal import MartletBytes
public import MartletEnvironment
internal import MartletModel

extension Journal {
    /// Opens the journal in `directory`, which is created if necessary, and indexes its contents.
    ///
    /// Every batch is verified, and damage is reported as `settings` say. No entry stays in memory.
    public static func scan(
        on disk: Storage,
        in directory: String,
        settings: JournalSettings
    ) throws(StorageError) -> (journal: Journal<Storage>, index: JournalIndex) {
        let journal = Journal(disk: disk, directory: directory, settings: settings)
        let groups = try journal.recover()
        let files = journal.takeIndexedFiles()
        let index = JournalIndex(groups, files: files, directory: directory, settings: settings)
        return (journal, index)
    }

    /// Opens the journal as `scan` does and reads all of its entries, so it must fit in memory.
    public static func open(
        on disk: Storage,
        in directory: String,
        settings: JournalSettings
    ) throws(StorageError) -> (journal: Journal<Storage>, recovered: [RecoveredGroup]) {
        let (journal, index) = try scan(on: disk, in: directory, settings: settings)
        var logs: [GroupID: [JournalEntry]] = [:]
        try index.readEntries(on: disk, from: { _ in .zero }) { entry in
            logs[entry.group, default: []].append(entry)
            return true
        }
        var groups = index.groups
        for place in groups.indices { groups[place].entries = logs[groups[place].group] ?? [] }
        return (journal, groups)
    }

    private func takeIndexedFiles() -> [IndexedFile] {
        defer { for place in files.indices { files[place].scannedIndexes = [:] } }
        return files.map { file in
            IndexedFile(
                path: path(file.name),
                header: file.header,
                size: file.size,
                stretches: file.stretches,
                highestIndexes: file.scannedIndexes
            )
        }
    }

    private func recover() throws(StorageError) -> [ScannedGroup] {
        try mortal { (disk) throws(DiskError) in try disk.makeDirectory(directory) }
        var groups = RecoveredGroups()
        files = try openFiles()
        let log = try readAll(into: &groups)
        nextFileNumber = max(nextFileNumber, (files.last?.header.number ?? 0) + 1)
        nextBatchNumber = log.last.number + 1
        if log.hasLostEnd { nextBatchNumber += Limits.batchNumbersSkipped }
        syncedBatchNumber = nextBatchNumber - 1
        previousChecksum = log.last.checksum
        let recovered = try groups.checked(in: directory, toleratesDamage: !damages.isEmpty)
        try makeDurable(log)
        groups.breakLinks()
        lastBatches = groups.lastBatches
        mayLackGroups = groups.mayLackGroups
        for group in recovered {
            lastStates[group.group] = group.state
            lastMarks[group.group] = group.mark
            if group.isDropped { dropped.insert(group.group) }
            if group.isDamaged { damagedGroups.insert(group.group) }
        }
        if !damages.isEmpty || files.last?.header.format != FileHeader.format { leaveLastFile() }
        if files.isEmpty {
            files.append(try makeNextFile(size: min(settings.fileBytes, Limits.firstFileBytes)))
        }
        return recovered
    }

    /// The next batch goes to a new file.
    ///
    /// Behind the damage may stand what says that it is newer; and the file that was damaged may go with
    /// that batch, which must then say whom that has damaged. A file of an older format holds nothing that
    /// its version does not read.
    private func leaveLastFile() {
        guard let place = files.indices.last else { return }
        files[place].position = max(files[place].position, files[place].size)
    }

    /// A program that died, and not the machine, leaves in the disk's cache what was never synced.
    ///
    /// What is found there must not be believed, nor built on, before it is durable. If it died of a
    /// failed sync, the cache may take for clean what is not on the disk (ext4, XFS): so whatever
    /// nothing proves is written again, as it was read.
    private func makeDurable(_ log: ReadLog) throws(StorageError) {
        if !log.hasLostEnd { try eraseTornTail(from: log.lastPlace) }
        try mortal { (disk) throws(DiskError) in
            for place in files.indices {
                guard let start = log.last.unproven.first(where: { $0.file == place })?.position
                else { continue }
                let file = files[place]
                let end = min(file.position, file.size)
                for position in stride(from: start, to: end, by: Limits.rewriteBytes) {
                    let count = min(Limits.rewriteBytes, end - position)
                    let bytes = try disk.read(file.id, at: position, count: count)
                    try disk.write(file.id, at: position, [ByteSlice(bytes)])
                }
            }
            for file in files { try disk.sync(file.id) }
            try disk.syncDirectory(directory)
        }
    }

    /// What a crash left behind the log's end can follow no batch any more.
    ///
    /// A batch of the tail may be whole, and only the one before it lost. If that one were written once
    /// more, byte for byte, as a seal is, the tail would follow it again; and what has gone to
    /// the next file meanwhile would not.
    private func eraseTornTail(from place: Int) throws(StorageError) {
        let nothing = ByteSlice([UInt8](repeating: 0, count: BatchHeader.byteCount))
        for file in files.dropFirst(place) {
            for position in try scanner(of: file).headers(from: file.position) {
                try mortal { (disk) throws(DiskError) in
                    try disk.write(file.id, at: position, [nothing])
                }
            }
        }
    }

    /// The files by number; what a crash left unfinished goes.
    private func openFiles() throws(StorageError) -> [JournalFile] {
        var found: [JournalFile] = []
        let names = try mortal { (disk) throws(DiskError) in try disk.list(directory) }
        for name in names {
            if name.hasPrefix(Self.filePrefix) {
                if let file = try openFile(name) { found.append(file) }
            } else if name.hasPrefix(Self.sparePrefix) {
                spares.append(name)
            } else if name.hasPrefix(Self.unfinishedPrefix) {
                try mortal { (disk) throws(DiskError) in try disk.delete(path(name)) }
            }
        }
        return found.sorted { $0.header.number < $1.header.number }
    }

    /// Nil if its header is damaged, which was told then: without it nothing of the file is known.
    private func openFile(_ name: String) throws(StorageError) -> JournalFile? {
        let (id, size, head) = try mortal {
            (disk) throws(DiskError) -> (FileID, Int, ByteSlice) in
            let id = try disk.open(path(name), .readWrite)
            let head = try disk.read(id, at: 0, count: FileHeader.byteCount)
            return (id, try disk.size(of: id), ByteSlice(head))
        }
        switch FileHeader.read(head) {
        case .header(let header) where name == Self.filePrefix + FileNumber.text(header.number):
            if size < header.size {
                try tell(
                    .damaged(
                        path: path(name),
                        offset: size,
                        reason: "the file is truncated: expected \(header.size) bytes"
                    ),
                    closing: id
                )
            }
            return JournalFile(id: id, name: name, header: header, size: size)
        case .newer(let format):
            disk.close(id)
            throw .newerFormat(path: path(name), found: format, supported: FileHeader.format)
        case .header, .none:
            try tell(
                .damaged(path: path(name), offset: 0, reason: "invalid file header"),
                closing: id
            )
            disk.close(id)
            nextFileNumber = max(nextFileNumber, Self.number(of: name) + 1)
            unreadable.append(name)
            return nil
        }
    }

    /// Notes damage that peers can repair; without peers it is an error.
    private func tell(_ damage: StorageError, closing id: FileID) throws(StorageError) {
        do throws(StorageError) { try tell(damage) } catch {
            disk.close(id)
            throw error
        }
    }

    /// Reads a file's batches until one is not whole or does not follow; the number of the first.
    func read(
        _ place: Int,
        _ last: inout LastBatch,
        into groups: inout RecoveredGroups
    ) throws(StorageError) -> UInt64? {
        let scanner = scanner(of: files[place])
        var first: UInt64?
        while let found = try scanner.batch(at: files[place].position, after: last) {
            let position = files[place].position
            do throws(RecoveryGap) {
                let batch = try decode(found, in: files[place].header)
                try groups.apply(
                    batch,
                    number: found.header.number,
                    checksLinks: checksLinks
                )
                for entry in batch.entries {
                    note(entry, in: place, isWhole: groups.isWhole(entry.group))
                }
            } catch {
                throw damage(place, position, error.description)
            }
            first = first ?? found.header.number
            last.number = found.header.number
            last.checksum = found.checksum
            last.oldestFile = found.header.oldestFile
            last.note(found.header, file: place, position: position)
            files[place].note(
                batch: found.header.number,
                byteCount: BatchHeader.byteCount + found.header.length
            )
        }
        return first
    }

    /// Of a damaged group it is not known what replaces what.
    private func note(_ entry: JournalEntry, in place: Int, isWhole: Bool) {
        if files[place].scannedIndexes[entry.group].map({ $0 < entry.index }) ?? true {
            files[place].scannedIndexes[entry.group] = entry.index
        }
        if isWhole {
            note(entry.group, entry.index...entry.index, in: place)
        } else {
            disorderedGroups.insert(entry.group)
            files[place].note(entry.group, entry.index)
        }
    }

    private var checksLinks: Bool {
        true
    }

    private func decode(
        _ found: BatchScanner.Found,
        in file: FileHeader
    ) throws(RecoveryGap) -> JournalBatch {
        guard let body = settings.opened(found, in: file) else {
            throw RecoveryGap(
                description: "a batch with a valid checksum cannot be decrypted: "
                    + "it was modified, or written with another node's keys"
            )
        }
        do throws(DecodeError) {
            return try RecordCodec.decode(body)
        } catch {
            throw RecoveryGap(
                description: "a batch with a valid checksum cannot be decoded: \(error)"
            )
        }
    }

    func scanner(of file: JournalFile) -> BatchScanner {
        let id = file.id
        return BatchScanner(file.header, size: file.size, settings: settings) {
            (position, count) throws(StorageError) in
            try self.mortal { (disk) throws(DiskError) in
                try disk.read(id, at: position, count: count)
            }
        }
    }

    func damage(_ place: Int, _ position: Int, _ reason: String) -> StorageError {
        .damaged(path: path(files[place].name), offset: position, reason: reason)
    }
}
