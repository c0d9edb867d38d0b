internal import MartletEnvironment
internal import MartletModel

// Recovery from corruption: finds where durable batches are missing and where the log resumes.
//
// An affected group's entries after the damage are ignored until its next truncation, because they may
// follow lost entries. New batches go to a new file, so the damaged file is not overwritten.
//
// Later batches distinguish corruption from a torn write (Alagappan et al., Protocol-Aware Recovery
// for Consensus-Based Storage, FAST '18, §3.3).

/// The result of reading all journal files.
struct ReadLog {
    var last = LastBatch()

    /// The index in `Journal.files` of the file that holds the last valid batch.
    var lastFileIndex = 0

    /// Whether the tail is damaged, so that the true end of the log is unknown.
    var hasLostEnd = false
}

extension Journal {
    /// Reads all batches into `groups`, continuing past damage if `settings.isRepairable`.
    func readAll(into groups: inout RecoveredGroups) throws(StorageError) -> ReadLog {
        var log = ReadLog()
        var start: (fileIndex: Int, batch: UInt64)?
        var end: (fileIndex: Int, position: Int)?
        var next: Int? = 0
        while let from = next {
            for fileIndex in files.indices.dropFirst(from) {
                let known = log.last.number
                guard let first = try read(fileIndex, &log.last, into: &groups) else { continue }
                if known == 0 { start = (fileIndex, first) }
                end = (fileIndex, files[fileIndex].position)
            }
            next = nil
            guard let damage = try damage(after: end, log.last) else { continue }
            try tell(damage)
            groups.suspend()
            next = try resume(behind: end, &log)
            log.hasLostEnd = next == nil
        }
        log.lastFileIndex = end?.fileIndex ?? 0
        try checkFiles(log.last, start, &groups)
        let newest = end.map { files[$0.fileIndex].header.number } ?? 0
        // The log may end before the newest file, which can still be empty.
        let isCutOff = files.dropFirst(end?.fileIndex ?? 0).contains { $0.size < $0.header.size }
        if isCutOff || unreadable.contains(where: { Self.number(of: $0) > newest }) {
            groups.suspend()
            log.hasLostEnd = true
        }
        return log
    }

    /// Records `damage` if peers can repair it, and throws it otherwise.
    func tell(_ damage: StorageError) throws(StorageError) {
        guard settings.isRepairable else { throw damage }
        damages.append(damage)
    }

    /// Returns an error if a batch after `end` proves that durable batches are missing.
    private func damage(
        after end: (fileIndex: Int, position: Int)?,
        _ last: LastBatch
    ) throws(StorageError) -> StorageError? {
        for fileIndex in files.indices.dropFirst(end?.fileIndex ?? 0) {
            let scanner = scanner(of: files[fileIndex])
            let start = files[fileIndex].position
            guard let later = try scanner.batch(thatProvesMoreThan: last, from: start) else {
                continue
            }
            // The damage is either where reading stopped or at the start of a later file.
            var isInNext = false
            if let end, end.fileIndex < fileIndex { isInNext = try isBlank(at: end) }
            let (damaged, position) = isInNext ? (fileIndex, start) : end ?? (fileIndex, start)
            return damage(
                damaged,
                position,
                "batch \(last.number + 1) is unreadable, but batch \(later) records it as durable"
            )
        }
        return nil
    }

    /// Seeks to the first valid batch after the damage and returns its file's index, or nil if
    /// none.
    private func resume(
        behind end: (fileIndex: Int, position: Int)?,
        _ log: inout ReadLog
    ) throws(StorageError) -> Int? {
        for fileIndex in files.indices.dropFirst(end?.fileIndex ?? 0) {
            let scanner = scanner(of: files[fileIndex])
            guard
                let (found, position) = try scanner.batch(
                    newerThan: log.last,
                    from: files[fileIndex].position
                )
            else { continue }
            files[fileIndex].position = position
            log.last.number = found.header.number - 1
            log.last.checksum = found.header.previous
            log.last.oldestFile = found.header.oldestFile
            return fileIndex
        }
        return nil
    }

    /// Reports a required file that is missing or has lost its first batch.
    ///
    /// Without this check, a batch in a later file would be mistaken for the start of the log.
    private func checkFiles(
        _ last: LastBatch,
        _ start: (fileIndex: Int, batch: UInt64)?,
        _ groups: inout RecoveredGroups
    ) throws(StorageError) {
        try deleteUnreadable(before: last.oldestFile)
        var damage = missingFile(last)
        if damage == nil, let start { damage = damagedStart(start.fileIndex, start.batch, last) }
        guard let damage else { return }
        try tell(damage)
        groups.loseStart()
    }

    private func damagedStart(
        _ fileIndex: Int,
        _ firstBatch: UInt64,
        _ last: LastBatch
    ) -> StorageError? {
        guard firstBatch > 1, files[fileIndex].header.number > last.oldestFile,
            let unread = files.firstIndex(where: { $0.header.number >= last.oldestFile })
        else { return nil }
        return damage(
            unread,
            files[unread].position,
            "the first batch of a required file is incomplete; the log continues at batch "
                + "\(firstBatch)"
        )
    }

    private func missingFile(_ last: LastBatch) -> StorageError? {
        guard last.number > 0 else { return nil }
        var needed = last.oldestFile
        for file in files where file.header.number >= needed {
            guard file.header.number == needed else { break }
            needed += 1
        }
        guard let newest = files.last, needed <= newest.header.number else { return nil }
        return .damaged(
            path: path(Self.filePrefix + FileNumber.text(needed)),
            offset: 0,
            reason: "the file is missing"
        )
    }

    /// Deletes the files with a corrupt header whose number is below `oldest`.
    func deleteUnreadable(before oldest: UInt64) throws(StorageError) {
        for name in unreadable where Self.number(of: name) < oldest {
            if try keepIfReferenced(name) { continue }
            try mortal { (disk) throws(DiskError) in try disk.delete(path(name)) }
        }
        unreadable.removeAll { Self.number(of: $0) < oldest }
    }

    /// Whether `end` looks unwritten: it is at the end of the file, or its next 8 bytes are zero.
    private func isBlank(at end: (fileIndex: Int, position: Int)) throws(StorageError) -> Bool {
        let file = files[end.fileIndex]
        guard end.position < file.size else { return true }
        let bytes = try mortal { (disk) throws(DiskError) in
            try disk.read(file.id, at: end.position, count: 8)
        }
        return bytes.allSatisfy { $0 == 0 }
    }

    /// The number in a file's name; zero if there is none.
    static func number(of name: String) -> UInt64 {
        // A stray file must not make the next number overflow.
        UInt64(clamping: Int64(name.drop { $0 != "-" }.dropFirst(), radix: 16) ?? 0)
    }
}
