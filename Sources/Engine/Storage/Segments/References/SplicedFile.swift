internal import MartletEnvironment
internal import MartletModel

/// An open segment: its `.log` file, with the ranges that its `.refs` file lists spliced in.
///
/// References are added only at the logical end, and removed only by `truncate`. A write therefore
/// never moves bytes that a manifest lists, and a torn one affects nothing before its offset.
final class SplicedFile<Base: Disk> {
    private let disk: Base
    private let log: FileID
    private let logPath: String
    private let path: String
    private let extents: ExtentFiles<Base>

    /// Dropped at each write, because thousands of segments stay open between flushes.
    private var cachedTable: ReferenceTable?

    /// Nil before the first write and after a failed one.
    private var tail: Tail?

    /// The `.refs` file, which is open only while it needs a sync.
    private(set) var unsyncedFile: FileID?
    private var isNameSynced = false

    private struct Tail {
        var count: Int
        var last: SegmentReference?

        /// Whether the `.refs` file ends with `last`.
        var isClean: Bool

        /// An upper bound of the size of the `.log` file.
        var logBytes: Int

        var omittedBytes: Int { last?.omittedBytes ?? 0 }
    }

    init(_ log: FileID, at logPath: String, on disk: Base, extents: ExtentFiles<Base>) {
        self.disk = disk
        self.log = log
        self.logPath = logPath
        self.extents = extents
        path = logPath.dropLast(SegmentFiles.suffix.count) + SegmentFiles.referencesSuffix
    }

    var unsyncedDirectory: String? {
        guard unsyncedFile != nil, !isNameSynced else { return nil }
        return String(path[..<(path.lastIndex(of: "/") ?? path.startIndex)])
    }

    /// The referenced bytes as of the last write.
    var omittedBytes: Int { tail?.omittedBytes ?? 0 }

    func didSync() {
        if unsyncedFile != nil { isNameSynced = true }
        closeReferences()
    }

    func closeReferences() {
        if let file = unsyncedFile.take() { disk.close(file) }
    }

    func table() throws(DiskError) -> ReferenceTable {
        if let cachedTable { return cachedTable }
        let table = try ReferenceTable(at: path, on: disk) ?? ReferenceTable()
        cachedTable = table
        return table
    }

    /// The logical size, plus one if the references have a torn tail, so that recovery truncates it.
    func size() throws(DiskError) -> Int {
        let tail = try readTail()
        return max(tail.last?.end ?? 0, tail.logBytes + tail.omittedBytes) + (tail.isClean ? 0 : 1)
    }

    /// See `SplicingDisk.check`.
    func check(upTo byteCount: Int) throws(DiskError) -> StorageError? {
        let table = try table()
        let (count, last) = table.head(before: byteCount)
        for case (let number, let reference?) in table[..<count].enumerated() {
            if reference.isCorrected { return damage(ofReference: number) }
            if let damage = try extents.check(reference.extent) { return damage }
        }
        let size = try disk.size(of: log) + (last?.omittedBytes ?? 0)
        guard size < byteCount else { return nil }
        guard count < table.count, table[count] == nil else {
            return .damaged(path: logPath, offset: size, reason: "the file is truncated")
        }
        return damage(ofReference: count)
    }

    private func damage(ofReference number: Int) -> StorageError {
        let offset = number * SegmentReference.encodedBytes
        return .damaged(path: path, offset: offset, reason: "reference checksum mismatch")
    }

    /// The result ends early where bytes are missing.
    func read(at offset: Int, count: Int) throws(DiskError) -> [UInt8] {
        let table = try table()
        guard !table.isEmpty else { return try disk.read(log, at: offset, count: count) }
        let pieces = table.pieces(of: offset..<offset + count)
        var referenced = try extents.read(pieces.compactMap(\.extent))[...]
        var result = ByteWriter(capacity: count)
        for piece in pieces {
            switch piece {
            case .stored(let range):
                let bytes = try disk.read(log, at: range.lowerBound, count: range.count)
                result.slice(ByteSlice(bytes))
                guard bytes.count == range.count else { return result.bytes }
            case .referenced:
                guard let bytes = referenced.popFirst() else { return result.bytes }
                result.slice(bytes)
            }
        }
        return result.bytes
    }

    /// See `SplicingDisk.parts`.
    func parts(
        in range: Range<Int>,
        leaving sizes: ClosedRange<Int>?
    ) throws(DiskError) -> [FilePart]? {
        let pieces = try table().pieces(of: range)
        let wanted = pieces.compactMap(\.extent)
        guard !wanted.isEmpty else { return nil }
        var referenced = try extents.parts(of: wanted, leaving: sizes)[...]
        // The stored pieces are adjacent in the `.log` file, unless a reference is lost.
        let ranges = pieces.compactMap(\.storedRange)
        let (start, count) = (ranges.first?.lowerBound ?? 0, ranges.reduce(0) { $0 + $1.count })
        let stored = ByteSlice(try disk.read(log, at: start, count: count))
        var (parts, position) = ([FilePart](), 0)
        for piece in pieces {
            switch piece {
            case .stored(let range):
                guard position + range.count <= stored.count else { return parts }
                parts.append(.read(stored[position..<position + range.count]))
                position += range.count
            case .referenced:
                guard let part = referenced.popFirst() else { return parts }
                parts.append(part)
            }
        }
        return parts
    }

    func prefetch(_ range: Range<Int>) throws(DiskError) {
        try extents.prefetch(try table().pieces(of: range).compactMap(\.extent))
    }

    /// See `SplicingDisk.write`.
    func write(
        at offset: Int,
        _ slices: [ByteSlice],
        origins: [Int: JournalEntryID]
    ) throws(DiskError) -> Int {
        var tail = try takeTail()
        defer { cachedTable = nil }
        guard offset >= tail.last?.end ?? 0 else { return try overwrite(at: offset, slices) }
        let start = offset - tail.omittedBytes
        let mayRefer = tail.isClean && start == tail.logBytes
        var (stored, references) = ([ByteSlice](), [ByteSlice]())
        var end = start
        for (number, slice) in slices.enumerated() {
            guard mayRefer, let entry = origins[number], let extent = claim(slice, of: entry) else {
                stored.append(slice)
                end += slice.count
                continue
            }
            let position = end + tail.omittedBytes
            let reference = SegmentReference(
                position: position,
                storedPosition: end,
                extent: extent
            )
            references.append(reference.encoded(number: tail.count + references.count))
            tail.last = reference
        }
        try disk.write(log, at: start, stored)
        if !references.isEmpty { try append(references, after: tail.count) }
        tail.count += references.count
        tail.logBytes = max(tail.logBytes, end)
        self.tail = tail
        return end - start
    }

    func truncate(to size: Int) throws(DiskError) {
        let table = try table()
        let (count, last) = table.head(before: size)
        guard size >= last?.end ?? 0 else {
            throw .failed(path: path, reason: "cannot truncate at byte \(size), inside a batch")
        }
        (tail, cachedTable) = (nil, nil)
        if count < table.count {
            try disk.truncate(try openReferences(), to: count * SegmentReference.encodedBytes)
            let kept = table[..<count].map { $0?.claim }
            extents.ledger?.setClaims(kept, of: path, cipher: extents.cipher)
        }
        try disk.truncate(log, to: size - (last?.omittedBytes ?? 0))
    }

    private func claim(_ bytes: ByteSlice, of entry: JournalEntryID) -> JournalExtent? {
        extents.ledger?.claim(last: bytes.count, of: entry, for: path, cipher: extents.cipher)
    }

    private func readTail() throws(DiskError) -> Tail {
        let table = try table()
        let (count, last) = table.head(before: .max)
        let logBytes = try disk.size(of: log)
        return Tail(count: count, last: last, isClean: count == table.count, logBytes: logBytes)
    }

    private func takeTail() throws(DiskError) -> Tail {
        if let tail = tail.take() { return tail }
        let table = try ReferenceTable(at: path, on: disk)
        // An earlier truncation may not be durable. If its references came back after a power
        // failure, they would displace the bytes written now.
        if table != nil { _ = try openReferences() }
        cachedTable = table ?? ReferenceTable()
        return try readTail()
    }

    /// Repeats an abandoned write, skipping the referenced ranges, which hold the same batches.
    private func overwrite(at offset: Int, _ slices: [ByteSlice]) throws(DiskError) -> Int {
        var writer = ByteWriter()
        for slice in slices { writer.slice(slice) }
        var position = 0
        for piece in try table().pieces(of: offset..<offset + writer.count) {
            switch piece {
            case .stored(let range):
                let bytes = writer.slice[position..<position + range.count]
                try disk.write(log, at: range.lowerBound, [bytes])
                position += range.count
            case .referenced(let extent): position += extent.byteCount
            }
        }
        return writer.count
    }

    private func append(_ references: [ByteSlice], after count: Int) throws(DiskError) {
        let (file, end) = (try openReferences(), count * SegmentReference.encodedBytes)
        do throws(DiskError) {
            try disk.write(file, at: end, references)
        } catch .full(let path) {
            // A partial reference would later look like a corrupt one.
            if try disk.size(of: file) > end { try disk.truncate(file, to: end) }
            throw .full(path: path)
        }
    }

    private func openReferences() throws(DiskError) -> FileID {
        if let unsyncedFile { return unsyncedFile }
        let file: FileID
        do throws(DiskError) {
            file = try disk.open(path, .reopen)
        } catch .notFound where !isNameSynced {
            file = try disk.open(path, .create)
        }
        unsyncedFile = file
        return file
    }
}
