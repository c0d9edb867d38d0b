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
        for position in groups.indices {
            groups[position].entries = logs[groups[position].group] ?? []
        }
        return (journal, groups)
    }

    private func takeIndexedFiles() -> [IndexedFile] {
        defer { for fileIndex in files.indices { files[fileIndex].scannedIndexes = [:] } }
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
        if log.hasLostEnd { nextBatchNumber += JournalLimits.batchNumbersSkipped }
        syncedBatchNumber = nextBatchNumber - 1
        previousChecksum = log.last.checksum
        let recovered = try groups.checked(in: directory, toleratesDamage: !damages.isEmpty)
        try makeDurable(log)
        groups.breakLinks()
        lastBatches = LatestBatches(groups.lastBatches)
        mayLackGroups = groups.mayLackGroups
        for group in recovered {
            lastStates[group.group] = group.state
            lastMarkers[group.group] = group.marker
            if group.isDropped { lastBatches.markDropped(group.group) }
            if group.isDamaged { damagedGroups.insert(group.group) }
        }
        if !damages.isEmpty { leaveLastFile() }
        if files.isEmpty {
            files.append(
                try makeNextFile(size: min(settings.fileBytes, JournalLimits.firstFileBytes))
            )
        }
        for case .damaged(let path, _, _) in damages {
            settings.ledger?.distrust(Self.number(of: String(path.dropFirst(directory.count))))
        }
        // Without holes, one topic's retention could not free space while another's records remain.
        if let ledger = settings.ledger, let file = files.last,
            (try? disk.punchHole(file.id, in: file.size..<file.size + 1)) == true
        {
            offers = ExtentOffers(to: ledger)
        }
        return recovered
    }

    /// Forces the next batch into a new file.
    ///
    /// A damaged file may contain later batches, and can be released only once a new file lists the
    /// damaged groups.
    private func leaveLastFile() {
        guard let fileIndex = files.indices.last else { return }
        files[fileIndex].position = max(files[fileIndex].position, files[fileIndex].size)
    }

    /// Makes everything that recovery read durable before the caller relies on it.
    ///
    /// A process crash can leave unsynced data in the page cache. After a failed sync, ext4 and XFS
    /// may even mark such pages clean, so every batch not proven durable is rewritten first.
    private func makeDurable(_ log: ReadLog) throws(StorageError) {
        if !log.hasLostEnd { try eraseTornTail(from: log.lastFileIndex) }
        try mortal { (disk) throws(DiskError) in
            for fileIndex in files.indices {
                guard let start = log.last.unproven.first(where: { $0.file == fileIndex })?.position
                else { continue }
                let file = files[fileIndex]
                let end = min(file.position, file.size)
                for position in stride(from: start, to: end, by: JournalLimits.rewriteBytes) {
                    let count = min(JournalLimits.rewriteBytes, end - position)
                    let bytes = try disk.read(file.id, at: position, count: count)
                    do throws(DiskError) {
                        try disk.write(file.id, at: position, [ByteSlice(bytes)])
                    } catch .full {
                        // Only copy-on-write needs space for this, and Btrfs keeps no such pages.
                    }
                }
            }
            for file in files { try disk.sync(file.id) }
            try disk.syncDirectory(directory)
        }
    }

    /// Zeroes the batch headers that a crash left after the end of the log.
    ///
    /// A torn tail can hold a valid batch after a lost one. If the lost batch were rewritten
    /// identically, as a seal can be, the stale batch would rejoin the chain and hide newer files.
    private func eraseTornTail(from fileIndex: Int) throws(StorageError) {
        for file in files.dropFirst(fileIndex) {
            staleHeaders += try scanner(of: file).headers(from: file.position).map { (file.id, $0) }
        }
        do throws(StorageError) {
            try zeroStaleHeaders()
        } catch .full {
            // Copy-on-write needs space even to overwrite. The node can serve reads until there is some.
        }
    }

    func zeroStaleHeaders() throws(StorageError) {
        let nothing = ByteSlice([UInt8](repeating: 0, count: BatchHeader.byteCount))
        do throws(DiskError) {
            for (file, position) in staleHeaders { try disk.write(file, at: position, [nothing]) }
        } catch .full(let path) {
            throw .full(path: path)
        } catch {
            throw die(error)
        }
        for file in files where staleHeaders.contains(where: { $0.file == file.id }) {
            try mortal { (disk) throws(DiskError) in try disk.sync(file.id) }
        }
        staleHeaders = []
    }

    /// Opens the journal files in ascending order, collects spares and deletes unfinished files.
    private func openFiles() throws(StorageError) -> [JournalFile] {
        var found: [JournalFile] = []
        let names = try mortal { (disk) throws(DiskError) in try disk.list(directory) }
        let kept = Set(names.filter { $0.hasPrefix(Self.recordsPrefix) })
        for name in names {
            let number = Self.number(of: name)
            let keptName = Self.recordsPrefix + FileNumber.text(number)
            if name == keptName {
                nextFileNumber = max(nextFileNumber, number + 1)
                settings.ledger?.addRecovered(number)
                settings.ledger?.trim(number)
            } else if name.hasPrefix(Self.filePrefix) {
                // Copying a directory twice can leave an outdated copy under the file's earlier name.
                if kept.contains(keptName) {
                    try mortal { (disk) throws(DiskError) in try disk.delete(path(name)) }
                    continue
                }
                settings.ledger?.addRecovered(number)
                if let file = try openFile(name) { found.append(file) }
            } else if name.hasPrefix(Self.sparePrefix) {
                spares.append(name)
            } else if name.hasPrefix(Self.unfinishedPrefix) {
                try mortal { (disk) throws(DiskError) in try disk.delete(path(name)) }
            }
        }
        return found.sorted { $0.header.number < $1.header.number }
    }

    /// Opens a journal file; reports damage and returns nil if its header is corrupt.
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

    /// Reports damage like `tell(_:)`, closing the file if that throws.
    private func tell(_ damage: StorageError, closing id: FileID) throws(StorageError) {
        do throws(StorageError) { try tell(damage) } catch {
            disk.close(id)
            throw error
        }
    }

    /// Reads a file up to its first invalid batch; returns the first batch number read, if any.
    func read(
        _ fileIndex: Int,
        _ last: inout LastBatch,
        into groups: inout RecoveredGroups
    ) throws(StorageError) -> UInt64? {
        let scanner = scanner(of: files[fileIndex])
        var first: UInt64?
        while let found = try scanner.batch(at: files[fileIndex].position, after: last) {
            let position = files[fileIndex].position
            do throws(RecoveryGap) {
                let batch = try decode(found, in: files[fileIndex].header)
                try groups.apply(
                    batch,
                    number: found.header.number,
                    startsFile: position == FileHeader.byteCount
                )
                for entry in batch.entries {
                    record(entry, in: fileIndex, isIntact: groups.isIntact(entry.group))
                }
            } catch {
                throw damage(fileIndex, position, error.description)
            }
            first = first ?? found.header.number
            last.number = found.header.number
            last.checksum = found.checksum
            last.oldestFile = found.header.oldestFile
            last.record(found.header, file: fileIndex, position: position)
            files[fileIndex].record(
                batch: found.header.number,
                byteCount: BatchHeader.byteCount + found.header.length
            )
        }
        return first
    }

    /// Records that a file holds `entry`; a damaged group's entry never releases earlier ones.
    private func record(_ entry: JournalEntry, in fileIndex: Int, isIntact: Bool) {
        if files[fileIndex].scannedIndexes[entry.group].map({ $0 < entry.index }) ?? true {
            files[fileIndex].scannedIndexes[entry.group] = entry.index
        }
        if isIntact {
            record(entry.group, entry.index...entry.index, in: fileIndex)
        } else {
            disorderedGroups.insert(entry.group)
            files[fileIndex].record(entry.group, entry.index)
        }
    }

    private func decode(
        _ found: BatchScanner.Found,
        in file: FileHeader
    ) throws(RecoveryGap) -> JournalBatch {
        guard found.header.isConsistent else {
            throw RecoveryGap(description: "a batch header refers to a later batch or file")
        }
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

    func damage(_ fileIndex: Int, _ position: Int, _ reason: String) -> StorageError {
        .damaged(path: path(files[fileIndex].name), offset: position, reason: reason)
    }
}
