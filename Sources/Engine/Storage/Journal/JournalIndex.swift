public import MartletEnvironment
public import MartletModel

/// What a scan found in a journal: every group's state, and where its entries are.
///
/// It holds no payloads. Any thread can read the entries with it, but only until the journal is next
/// written to, because files can then be released.
public struct JournalIndex: Sendable {
    /// The groups in ascending order, each with empty `entries`.
    public let groups: [RecoveredGroup]

    private let logs: [GroupID: LogOutline]
    private let files: [IndexedFile]
    private let directory: String
    private let settings: JournalSettings

    init(
        _ scanned: [ScannedGroup],
        files: [IndexedFile],
        directory: String,
        settings: JournalSettings
    ) {
        groups = scanned.map(\.recovered)
        logs = Dictionary(uniqueKeysWithValues: scanned.map { ($0.group, $0.log) })
        self.files = files
        self.directory = directory
        self.settings = settings
    }

    /// Returns the indexes of a group's log; nil if it has no entries.
    public func indexes(of group: GroupID) -> ClosedRange<LogIndex>? {
        guard let first = logs[group]?.firstIndex, let last = logs[group]?.lastIndex else {
            return nil
        }
        return first...last
    }

    /// Reads each group's log from the index that `start` gives for it, or not at all if that is nil.
    ///
    /// `body` gets one group's entries in order, interleaved with those of others, and returns whether
    /// to continue. Each payload has its own storage. One batch is in memory at a time, and its checksum
    /// is verified again.
    public func readEntries<Storage: Disk>(
        on disk: Storage,
        from start: (GroupID) -> LogIndex?,
        _ body: (JournalEntry) -> Bool
    ) throws(StorageError) {
        var cursors: [GroupID: LogCursor] = [:]
        for recovered in groups {
            guard let log = logs[recovered.group], let index = start(recovered.group) else {
                continue
            }
            cursors[recovered.group] = LogCursor(log, from: index)
        }
        for file in files {
            let isNeeded = file.highestIndexes.contains { group, highest in
                cursors[group].map { $0.next <= highest } ?? false
            }
            guard isNeeded else { continue }
            let isComplete = try readBatches(of: file, on: disk) { number, batch in
                for (ordinal, var entry) in batch.entries.enumerated() {
                    let position = RecordPosition(batch: number, ordinal: ordinal)
                    guard cursors[entry.group]?.take(entry, at: position) == true else { continue }
                    if cursors[entry.group]?.isAtEnd == true { cursors[entry.group] = nil }
                    entry.payload = entry.payload.compacted
                    guard body(entry) else { return false }
                }
                return true
            }
            guard isComplete else { return }
        }
        if let group = cursors.keys.min() {
            let reason = "entries of group \(group) disappeared during recovery"
            throw .damaged(path: directory, offset: 0, reason: reason)
        }
    }

    /// Returns false if `body` did.
    private func readBatches<Storage: Disk>(
        of file: IndexedFile,
        on disk: Storage,
        _ body: (UInt64, JournalBatch) -> Bool
    ) throws(StorageError) -> Bool {
        let id: FileID
        do throws(DiskError) { id = try disk.open(file.path, .read) } catch { throw .failed(error) }
        defer { disk.close(id) }
        let scanner = BatchScanner(file.header, size: file.size, settings: settings) {
            (position, count) throws(StorageError) in
            do throws(DiskError) { return try disk.read(id, at: position, count: count) } catch {
                throw .failed(error)
            }
        }
        for stretch in file.stretches {
            var position = stretch.start
            while position < stretch.end {
                guard let found = try scanner.batch(at: position, after: LastBatch()),
                    let records = settings.opened(found, in: file.header),
                    let batch = try? RecordCodec.decode(records)
                else {
                    let reason = "a batch changed during recovery"
                    throw .damaged(path: file.path, offset: position, reason: reason)
                }
                guard body(found.header.number, batch) else { return false }
                position = BatchHeader.aligned(position + BatchHeader.byteCount + found.body.count)
            }
        }
        return true
    }
}

/// A journal file as the scan left it.
struct IndexedFile: Sendable {
    var path: String
    var header: FileHeader
    var size: Int
    var stretches: [BatchStretch]

    /// The highest index of each group's entry records in the file, including overwritten ones.
    var highestIndexes: [GroupID: LogIndex]
}

/// Picks the entries of a log out of its group's entry records, which include overwritten ones.
private struct LogCursor {
    private var runs: ArraySlice<LogOutline.Run>
    private(set) var next: LogIndex

    /// Nil if the log has no entry from `index` on.
    init?(_ log: LogOutline, from index: LogIndex) {
        runs = log.runs.drop { $0.last < index }
        guard let run = runs.first else { return nil }
        next = max(index, run.first)
    }

    var isAtEnd: Bool { runs.isEmpty }

    /// Returns whether the record is the log's next entry, and if so advances.
    mutating func take(_ entry: JournalEntry, at position: RecordPosition) -> Bool {
        guard let run = runs.first, entry.index == next, entry.term == run.term,
            position >= run.start
        else { return false }
        if next == run.last { runs.removeFirst() }
        if !isAtEnd { next = next.next }
        return true
    }
}
