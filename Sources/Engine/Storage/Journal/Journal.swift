public import MartletEnvironment
public import MartletModel

// The write-ahead log shared by all groups of a shard, and the snapshots that let it be truncated.
//
// The journal is a sequence of files. A file is normally zero-filled before use, so that a sync
// writes no metadata, and is recycled under a new number once snapshots cover its entries. It holds
// a header followed by batches, each aligned to 64 bytes:
//
//     file    MRTLJRNL · format: UInt32 · 0: UInt32 · number, salt, size: UInt64
//             · CRC-32C: UInt32                                                               64 bytes
//     batch   magic: UInt32 · CRC of the header: UInt32 · file, number, synced, oldest file: UInt64
//             · previous, length of the body, CRC of the body, 0: UInt32                      56 bytes
//             body: records (see RecordCodec)
//
// A batch is atomic and is written with one call. Batches are numbered consecutively across files.
// Each repeats its predecessor's checksum and records the last batch that was durable when it was
// written (`synced`). Recovery can therefore distinguish two kinds of invalid batch (Alagappan et
// al., Protocol-Aware Recovery for Consensus-Based Storage, FAST '18):
//
// - If no later batch records it as durable, it is treated as a torn, unacknowledged write and is
//   discarded with everything after it.
// - Otherwise acknowledged entries are lost, and recovery reports `StorageError.damaged`.
//
// A replicated journal opens despite damage (`Journal+Damage`). Affected logs end before the
// damage, and their groups are `isDamaged` until a batch records their repair.
//
// Nothing on disk records the newest batches as durable until `seal` is called.
//
// A failed sync is fatal. The kernel may mark unwritten pages clean, so a retry proves nothing
// (Rebello et al., Can Applications Recover from fsync Failures?, ATC '20).
//
// Each file starts with a batch that repeats every group's state and marker, so older files are
// needed only for their entries.

/// The write-ahead log of all groups of one shard, owned by a single thread.
///
/// An operation that throws `StorageError.full` can be retried. After `StorageError.failed`,
/// `append` and `sync` keep throwing that error and the journal must be reopened.
public final class Journal<Storage: Disk> {
    let disk: Storage
    let directory: String
    let settings: JournalSettings
    var files: [JournalFile] = []
    var spares: [String] = []

    /// The prepared, empty file for the next roll; nil while `preparation` is set.
    var next: JournalFile?

    /// The partly allocated file that will become `next`.
    var preparation: Preparation?

    /// Whether preparation hit a full disk, which suspends it until the next roll.
    private var isSpaceShort = false
    var nextFileNumber: UInt64 = 1
    var nextBatchNumber: UInt64 = 1

    /// The number of the last durable batch, always below `nextBatchNumber`.
    var syncedBatchNumber: UInt64 = 0
    var previousChecksum: UInt32 = 0

    /// Each group's latest state, which the first batch of a new file repeats along with its marker.
    var lastStates: [GroupID: JournalState] = [:]
    var lastMarkers: [GroupID: SnapshotMarker] = [:]
    /// For each group, the last index that a durable snapshot covers.
    ///
    /// This is empty after a restart. A marked snapshot may be corrupt, so the caller must read it
    /// and call `release` again.
    var released: [GroupID: LogIndex] = [:]

    /// The number of the oldest file to keep, or zero before any file has been released.
    private var oldestNeeded: UInt64 = 0

    /// The bytes of batch headers and bodies written since the journal was opened.
    public private(set) var writtenByteCount: UInt64 = 0

    /// The groups recovered while damaged, whose indexes may not increase from file to file.
    var disorderedGroups: Set<GroupID> = []

    /// The groups awaiting repair from peers, which the first batch of a new file lists.
    var damagedGroups: Set<GroupID> = []

    /// The damage that recovery tolerated (`JournalSettings.isRepairable`), even if since repaired.
    public internal(set) var damages: [StorageError] = []

    var lastBatches = LatestBatches()

    /// Whether lost batches may have held records of groups that are missing from `lastBatches`.
    var mayLackGroups = false

    /// The names of the files whose header is corrupt.
    var unreadable: [String] = []

    /// Nil unless segments may refer to new payloads.
    var offers: ExtentOffers?

    /// Files with a lower number may hold data that is to be erased, and are not recycled.
    var erasureEnd: UInt64 = 0

    /// Whether files from `erasureEnd` on, or spares, may hold entries.
    var hasUnerasedEntries = true

    /// The batch headers after the end of the log that must be zeroed before the next write.
    var staleHeaders: [(file: FileID, position: Int)] = []

    private var death: StorageError?

    /// Whether the last batch is a seal.
    private var isSealed = false

    init(disk: Storage, directory: String, settings: JournalSettings) {
        self.disk = disk
        self.directory = directory
        self.settings = settings
    }

    public var fileCount: Int { files.count }

    /// The number of the last durable batch, including recovered batches.
    public var durableBatchNumber: UInt64 { syncedBatchNumber }

    public var byteCount: Int { files.reduce(0) { $0 + $1.size } }

    /// The groups that pin the older half of the files, in ascending order; empty with one file.
    ///
    /// Freeing only the oldest file would not keep up, because several can fill during a snapshot.
    public var oldestPinning: [GroupID] { groups(pinning: files.prefix(files.count / 2)) }

    func groups(pinning files: ArraySlice<JournalFile>) -> [GroupID] {
        var pinning: Set<GroupID> = []
        for file in files {
            pinning.formUnion(file.lastIndexes.filter { $0.value > released[$0.key] ?? .zero }.keys)
        }
        return pinning.sorted()
    }

    /// Appends a batch atomically; it is durable only after `sync`.
    ///
    /// If this throws `StorageError.full`, the batch has no effect and can be retried.
    public func append(_ batch: JournalBatch) throws(StorageError) {
        try checkAlive()
        if lastBatches.droppedCount > 0 { try beginAnew(groupsIn: batch) }
        offers?.isUnderLoad = batch.isUnderLoad
        try writeRolling(RecordCodec.encode(batch), entries: batch.entries)
        record(batch)
    }

    /// Writes a batch, first rolling to a new file if it does not fit.
    func writeRolling(_ encoded: EncodedBatch, entries: [JournalEntry] = []) throws(StorageError) {
        if !staleHeaders.isEmpty { try zeroStaleHeaders() }
        if !entries.isEmpty { hasUnerasedEntries = true }
        let length = settings.storedByteCount(of: encoded)
        if let file = files.last, file.position + headLength(of: file) + length > file.size {
            try roll(toHold: length)
        }
        if files.isEmpty { try roll(toHold: length) }
        try writeHeadIfNew()
        let (header, position) = (files[files.count - 1].header, files[files.count - 1].position)
        try write(encoded)
        offers?.record(
            entries,
            batch: nextBatchNumber - 1,
            bodyBytes: encoded.byteCount,
            at: position + BatchHeader.byteCount,
            in: header
        )
    }

    /// Makes all appended batches durable.
    ///
    /// Any failure is fatal, because the file's contents are then unknown even if a retry succeeds.
    public func sync() throws(StorageError) {
        try checkAlive()
        guard let file = files.last, syncedBatchNumber + 1 < nextBatchNumber else { return }
        try mortal { (disk) throws(DiskError) in try disk.sync(file.id) }
        syncedBatchNumber = nextBatchNumber - 1
        offers?.didSync(file)
    }

    /// Appends a batch of links that records all earlier batches as durable.
    ///
    /// Call this when the journal is idle, so that recovery can detect corruption of the last
    /// batches and identify the unaffected groups. It does nothing if a batch is unsynced. The seal
    /// itself needs no sync, because it holds no data.
    public func seal() throws(StorageError) {
        try checkAlive()
        guard !isSealed, nextBatchNumber > 1, syncedBatchNumber + 1 == nextBatchNumber else {
            return
        }
        try writeRolling(RecordCodec.census(of: lastBatches.census))
        isSealed = true
    }

    /// Releases a group's entries through `index`, and recycles the files that are no longer
    /// pinned.
    ///
    /// The caller must first make both the snapshot and its marker durable.
    public func release(_ group: GroupID, upTo index: LogIndex) throws(StorageError) {
        try checkAlive()
        released[group] = max(released[group] ?? .zero, index)
        try dropFiles()
    }

    /// Retires the oldest files up to the first pinned one, always keeping the newest.
    ///
    /// The new oldest file number is synced first, so recovery can tell released files from lost
    /// ones.
    func dropFiles() throws(StorageError) {
        let count = files.dropLast().prefix { !isPinned($0) }.count
        guard count > 0 else { return }
        do throws(StorageError) {
            oldestNeeded = files[count].header.number
            try writeRolling(RecordCodec.encode(JournalBatch()))
        } catch .full {
            // The next release retries.
            return
        }
        try sync()
        var leaving: Set<GroupID> = []
        for _ in 0..<count {
            let file = files.removeFirst()
            precondition(file.header.number < oldestNeeded, "recovery would miss a retired file")
            leaving.formUnion(file.lastIndexes.keys.filter(lastBatches.isDropped))
            try retire(file)
        }
        forgetDropped(among: leaving)
        forgetUnmentionedGroups()
    }

    private func isPinned(_ file: JournalFile) -> Bool {
        file.lastIndexes.contains { $0.value > released[$0.key] ?? .zero }
    }

    /// Preallocates another part of the next file; call this when no write is waiting.
    public func prepareNextFile() throws(StorageError) {
        try checkAlive()
        guard next == nil, !isSpaceShort, let file = files.last, file.position > file.size / 4
        else { return }
        do throws(StorageError) {
            try advancePreparation(withZeros: !hasLongBatches(file))
        } catch .full(let path) {
            isSpaceShort = true
            throw .full(path: path)
        }
    }

    /// Whether the file's average batch is too large for zero-filling to pay off.
    ///
    /// Zero-filling doubles the bytes written and saves only a fixed cost per sync.
    private func hasLongBatches(_ file: JournalFile) -> Bool {
        if offers?.isDense(file) == true { return true }
        guard let first = file.stretches.first?.firstBatch else { return false }
        return file.position / JournalLimits.longBatchBytes >= nextBatchNumber - first
    }

    private func write(_ unlinked: EncodedBatch) throws(StorageError) {
        precondition(!files.isEmpty, "an open journal must have a file")
        let linked = RecordCodec.link(unlinked) { group in
            let previous = lastBatches[group] ?? (mayLackGroups ? JournalLimits.brokenLink : 0)
            let link = JournalLink(group: group, previous: previous)
            precondition(link.isValid(inBatch: nextBatchNumber), "a link must point backwards")
            return previous
        }
        let fileIndex = files.count - 1
        let file = files[fileIndex]
        let encoded = settings.sealed(linked, number: nextBatchNumber, in: file.header)
        precondition(file.position == BatchHeader.aligned(file.position), "a batch must be aligned")
        precondition(
            encoded.slices.reduce(0) { $0 + $1.bytes.count } == encoded.byteCount,
            "a body must have the length that its header states"
        )
        precondition(
            file.position + BatchHeader.byteCount + encoded.byteCount <= file.size,
            "a batch must fit in the preallocated file"
        )
        let header = BatchHeader(
            file: file.header.number,
            number: nextBatchNumber,
            synced: syncedBatchNumber,
            oldestFile: max(oldestNeeded, files[0].header.number),
            previous: previousChecksum,
            length: encoded.byteCount,
            bodyChecksum: encoded.checksum(from: file.seed)
        )
        precondition(header.isConsistent, "a batch cannot vouch for itself or release its own file")
        let head = header.encoded(from: file.seed)
        do throws(DiskError) {
            try disk.append(file.id, at: file.position, [head.bytes] + encoded.slices.map(\.bytes))
        } catch .full(let path) {
            throw .full(path: path)
        } catch {
            throw die(error)
        }
        for group in encoded.groups { lastBatches[group] = nextBatchNumber }
        let byteCount = BatchHeader.byteCount + encoded.byteCount
        files[fileIndex].record(batch: nextBatchNumber, byteCount: byteCount)
        nextBatchNumber += 1
        previousChecksum = head.checksum
        writtenByteCount += UInt64(byteCount)
        isSealed = false
    }

    /// Writes every group's state and marker if the current file is empty.
    ///
    /// This also covers an empty file left by a crash, so that older files can be released.
    private func writeHeadIfNew() throws(StorageError) {
        guard let file = files.last, file.position == FileHeader.byteCount else { return }
        let carried = carriedBatch
        if carried.byteCount > 0 { try write(carried) }
    }

    /// Switches to a new file with room for a batch of `length` bytes.
    ///
    /// The current file is synced first, because later syncs cover only the new file.
    func roll(toHold length: Int, preferring size: Int? = nil) throws(StorageError) {
        if !files.isEmpty { try sync() }
        let needed =
            FileHeader.byteCount + BatchHeader.aligned(length)
            + BatchHeader.aligned(settings.storedByteCount(of: carriedBatch))
        let file = try makeFile(toHold: needed, preferring: size ?? nextFileBytes)
        precondition(
            file.header.number > files.last?.header.number ?? 0,
            "recovery reads files in the order of their numbers"
        )
        files.append(file)
        isSpaceShort = false
    }

    /// Creates a file of the preferred size, or of the minimum size if the disk is nearly full.
    private func makeFile(
        toHold needed: Int,
        preferring size: Int
    ) throws(StorageError) -> JournalFile {
        let wanted = max(size, needed)
        let least = max(min(JournalLimits.firstFileBytes, settings.fileBytes), needed)
        do throws(StorageError) {
            return try makeNextFile(size: wanted)
        } catch .full where least < wanted {
            return try makeNextFile(size: least)
        }
    }

    /// The preferred size of the next file, which doubles up to `fileBytes` to spare small disks.
    var nextFileBytes: Int {
        min(settings.fileBytes, max(JournalLimits.firstFileBytes, 2 * (files.last?.size ?? 0)))
    }

    private func headLength(of file: JournalFile) -> Int {
        guard file.position == FileHeader.byteCount else { return 0 }
        return BatchHeader.aligned(settings.storedByteCount(of: carriedBatch))
    }

    private var carriedBatch: EncodedBatch {
        var batch = JournalBatch()
        batch.states = lastStates.sorted { $0.key < $1.key }
            .map { JournalGroupState(group: $0.key, state: $0.value) }
        batch.markers = lastMarkers.values.sorted { $0.group < $1.group }
        batch.damageStatuses = damagedGroups.sorted().map {
            DamageStatus(group: $0, isIntact: false)
        }
        return RecordCodec.encode(batch)
    }

    private func record(_ batch: JournalBatch) {
        for change in batch.states { lastStates[change.group] = change.state }
        for marker in batch.markers { lastMarkers[marker.group] = marker }
        for truncation in batch.truncations { record(truncation) }
        for status in batch.damageStatuses {
            if status.isIntact {
                damagedGroups.remove(status.group)
            } else {
                damagedGroups.insert(status.group)
            }
        }
        guard var first = batch.entries.first?.index else { return }
        // A group's entries are usually adjacent, so record each ascending run once.
        for position in batch.entries.indices {
            let group = batch.entries[position].group
            let next = position + 1
            if next < batch.entries.count, batch.entries[next].group == group,
                batch.entries[next].index > batch.entries[position].index
            {
                continue
            }
            record(group, first...batch.entries[position].index, in: files.count - 1)
            if next < batch.entries.count { first = batch.entries[next].index }
        }
    }

    /// Pins `files[fileIndex]` for the entries in `row`, and unpins the entries that they overwrite.
    func record(_ group: GroupID, _ row: ClosedRange<LogIndex>, in fileIndex: Int) {
        let last = files[fileIndex].lastIndexes[group]
        files[fileIndex].lastIndexes[group] = row.upperBound
        if let last, row.lowerBound > last { return }
        for earlier in files.indices.prefix(fileIndex).reversed() {
            guard let known = files[earlier].lastIndexes[group] else { continue }
            // Indexes increase from file to file, so earlier files hold no overwritten entries.
            guard known >= row.lowerBound || disorderedGroups.contains(group) else { return }
            files[earlier].void(group, from: row.lowerBound)
        }
    }

    /// Marks the group as damaged and discards its entries and marker beyond the truncation.
    private func record(_ truncation: JournalTruncation) {
        damagedGroups.insert(truncation.group)
        for fileIndex in files.indices {
            files[fileIndex].void(truncation.group, from: truncation.index.next)
        }
        // Mirror recovery: after a truncation at zero, even a repeated reset marker would look new and
        // replace the log.
        guard let marker = lastMarkers[truncation.group],
            truncation.index < marker.index || truncation.index == .zero
        else {
            return
        }
        lastMarkers[truncation.group] = truncation.marker
    }

    func checkAlive() throws(StorageError) {
        if let death { throw death }
    }

    /// Puts the journal into its permanent failed state and returns the error to throw.
    func die(_ error: DiskError) -> StorageError {
        let failure = StorageError.failed(error)
        death = failure
        return failure
    }

    func mortal<Value>(
        _ body: (Storage) throws(DiskError) -> Value
    ) throws(StorageError) -> Value {
        do throws(DiskError) {
            return try body(disk)
        } catch {
            throw die(error)
        }
    }
}
