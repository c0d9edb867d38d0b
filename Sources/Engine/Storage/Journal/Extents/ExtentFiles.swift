public import MartletEnvironment
public import MartletModel

/// Consecutive bytes of a file, which the caller has yet to verify.
public enum FilePart: Sendable {
    case read(ByteSlice)

    /// The bytes stay in the file for sendfile(2); the checksum is the CRC-32C of what was there.
    case left(FileBytes, checksum: UInt32)
}

/// Reads and frees referenced ranges of journal files, on any one thread beside the journal's.
public final class ExtentFiles<Storage: Disk> {
    public let cipher: (any BatchCipher)?

    /// Nil for a reader.
    public let ledger: ExtentLedger?
    private let disk: Storage
    private let directory: String

    /// The sizes that `check` has seen; a journal file keeps its size.
    private var sizes: [UInt64: Int] = [:]

    /// Whether a file of the ledger's current round was only partly cleaned.
    private var isInterrupted = false

    /// `directory`, `cipher` and `ledger` are the journal's.
    public init(
        on disk: Storage,
        in directory: String,
        cipher: (any BatchCipher)?,
        ledger: ExtentLedger?
    ) {
        self.disk = disk
        self.directory = directory
        self.cipher = cipher
        self.ledger = ledger
    }

    /// Returns the extents' bytes, up to the first that is missing or fails authentication.
    ///
    /// The caller must verify their checksums.
    public func read(_ extents: [JournalExtent]) throws(DiskError) -> [ByteSlice] {
        try collect(extents) { (run, file) throws(DiskError) in try read(run, from: file) }
    }

    /// As `read`, but leaves extents of the given `sizes` in their files where the disk can send them.
    public func parts(
        of extents: [JournalExtent],
        leaving sizes: ClosedRange<Int>?
    ) throws(DiskError) -> [FilePart] {
        try collect(extents) { (run, file) throws(DiskError) -> [FilePart] in
            guard cipher == nil, let sizes, run.contains(where: { sizes ~= $0.byteCount }),
                let lent = disk.lend(file)
            else {
                // A decrypted slice would keep other entries in memory, which no budget counts.
                return try read(run, from: file).map { .read($0.compacted) }
            }
            var parts: [FilePart] = []
            for extent in run {
                guard sizes ~= extent.byteCount else {
                    guard let bytes = try read(extent, from: file) else { break }
                    parts.append(.read(bytes))
                    continue
                }
                let range = extent.storedRange(under: nil)
                guard let checksum = try disk.checksum(of: range, in: file) else { break }
                let bytes = FileBytes(leaving: range.count, at: range.lowerBound, of: lent)
                parts.append(.left(bytes, checksum: checksum))
            }
            return parts
        }
    }

    /// Starts loading the extents into the page cache, without waiting for them.
    public func prefetch(_ extents: [JournalExtent]) throws(DiskError) {
        _ = try collect(extents) { (run, _) throws(DiskError) in Array(run) }
    }

    /// Prefetches each run of extents in one file, and passes it to `load`, until a result falls short.
    private func collect<Content>(
        _ extents: [JournalExtent],
        _ load: (ArraySlice<JournalExtent>, FileID) throws(DiskError) -> [Content]
    ) throws(DiskError) -> [Content] {
        var contents: [Content] = []
        var rest = extents[...]
        while let number = rest.first?.file, let file = try open(number) {
            defer { disk.close(file) }
            let run = rest.prefix { $0.file == number }
            rest = rest.dropFirst(run.count)
            // Other groups' entries lie in between, which defeats the kernel's readahead.
            for extent in run { disk.prefetch(file, in: extent.storedRange(under: cipher)) }
            let loaded = try load(run, file)
            contents += loaded
            guard loaded.count == run.count else { break }
        }
        return contents
    }

    /// Returns the damage if the extent's file is missing or too short.
    public func check(_ extent: JournalExtent) throws(DiskError) -> StorageError? {
        if sizes[extent.file] == nil, let file = try open(extent.file) {
            defer { disk.close(file) }
            sizes[extent.file] = try disk.size(of: file)
        }
        let size = sizes[extent.file]
        guard size ?? 0 < extent.storedRange(under: cipher).upperBound else { return nil }
        let reason = size == nil ? "the file is missing" : "the file is truncated"
        return .damaged(path: path(extent.file), offset: size ?? 0, reason: reason)
    }

    /// Prevents new references to the journal file at `path`.
    public func distrust(_ path: String) {
        ledger?.distrust(Journal<Storage>.number(of: String(path.dropFirst(directory.count))))
    }

    /// Frees unreferenced space in a few files, and returns whether more may be left.
    public func reclaim() throws(DiskError) -> Bool {
        for _ in 0..<JournalLimits.filesReclaimedAtOnce {
            guard let ledger, let garbage = ledger.takeGarbage() else {
                return exchange(&isInterrupted, with: false)
            }
            do throws(DiskError) {
                switch try free(garbage, by: ledger.policy) {
                case .complete: ledger.didClean(garbage, isComplete: true)
                case .incomplete: ledger.didClean(garbage, isComplete: false)
                case .interrupted(let rest):
                    ledger.didClean(garbage, isComplete: true, rest: rest)
                    isInterrupted = true
                case .inUse: ledger.postpone(garbage)
                }
            } catch .full {
                // Splitting an extent can need a block of metadata.
                ledger.trim(garbage.file)
                return false
            } catch .notFound {
                // Reads and the scrubber report the loss if anything needs the file.
                ledger.didClean(garbage, isComplete: false)
            }
            guard garbage.referenced.isEmpty else { continue }
            ledger.didDelete(garbage.file)
            sizes[garbage.file] = nil
        }
        return true
    }

    private func free(
        _ garbage: ExtentLedger.Garbage,
        by policy: ExtentPolicy
    ) throws(DiskError) -> ExtentCleaner<Storage>.Outcome {
        guard !garbage.referenced.isEmpty else {
            try disk.delete(path(garbage.file))
            return .complete
        }
        let cleaner = ExtentCleaner(
            disk: disk,
            policy: policy,
            path: path(garbage.file),
            temporaryPath: "\(directory)/\(Journal<Storage>.unfinishedPrefix)records"
        )
        return try cleaner.clean(garbage)
    }

    /// Reads extents of one file, up to the first that is damaged.
    private func read(
        _ extents: ArraySlice<JournalExtent>,
        from file: FileID
    ) throws(DiskError) -> [ByteSlice] {
        var (contents, rest) = ([ByteSlice](), extents)
        while !rest.isEmpty {
            let (span, count) = JournalExtent.span(startOf: rest, under: cipher)
            let parts = try read(rest.prefix(count), within: span, from: file)
            contents += parts
            guard parts.count == count else { break }
            rest = rest.dropFirst(count)
        }
        return contents
    }

    /// Reads extents together, or if their span is damaged, those before the damage.
    private func read(
        _ extents: ArraySlice<JournalExtent>,
        within span: JournalExtent,
        from file: FileID
    ) throws(DiskError) -> [ByteSlice] {
        if let bytes = try read(span, from: file) {
            let start = span.range.lowerBound
            return extents.map { bytes[$0.range.lowerBound - start..<$0.range.upperBound - start] }
        }
        var intact: [ByteSlice] = []
        for extent in extents.dropLast() {
            guard let bytes = try read(extent, from: file) else { break }
            intact.append(bytes)
        }
        return intact
    }

    private func read(_ extent: JournalExtent, from file: FileID) throws(DiskError) -> ByteSlice? {
        let range = extent.storedRange(under: cipher)
        let stored = ByteSlice(try disk.read(file, at: range.lowerBound, count: range.count))
        guard stored.count == range.count else { return nil }
        guard let cipher else { return stored }
        let context = JournalSettings.context(extent.batch, file: extent.file, salt: extent.salt)
        return cipher.open(extent.range, inBodyOf: extent.bodyBytes, from: stored, context: context)
    }

    /// The journal may rename the file between the first two attempts.
    private func open(_ number: UInt64) throws(DiskError) -> FileID? {
        for isReleased in [true, false, true] {
            do throws(DiskError) {
                return try disk.open(path(number, isReleased: isReleased), .read)
            } catch .notFound {
                continue
            }
        }
        sizes[number] = nil
        return nil
    }

    private func path(_ number: UInt64, isReleased: Bool = true) -> String {
        let prefix = isReleased ? Journal<Storage>.recordsPrefix : Journal<Storage>.filePrefix
        return "\(directory)/\(prefix)\(FileNumber.text(number))"
    }
}
