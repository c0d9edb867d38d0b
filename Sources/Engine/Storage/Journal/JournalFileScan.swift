internal import MartletEnvironment
internal import MartletModel

/// The scrubber's cursor in one cold journal file.
struct JournalFileScan {
    enum Step {
        /// This many bytes were verified.
        case read(Int)

        case ended
        case damaged(StorageError)
    }

    let file: ColdJournalFile
    private var stretches: ArraySlice<BatchStretch>
    private var isHeaderRead = false
    private var position = 0

    /// The number and header checksum of the previous batch; nil at the start of a stretch.
    private var last: (number: UInt64, checksum: UInt32)?

    init(_ file: ColdJournalFile) {
        self.file = file
        stretches = file.stretches[...]
        position = file.stretches.first?.start ?? 0
    }

    var path: String { file.path }

    /// Verifies the header on the first call, then about `limit` bytes (at least one batch) per
    /// call.
    mutating func advance<Storage: Disk>(
        on disk: Storage,
        upTo limit: Int
    ) throws(DiskError) -> Step {
        guard let stretch = stretches.first else { return .ended }
        let id = try disk.open(path, .read)
        defer { disk.close(id) }
        guard isHeaderRead else { return try readHeader(id, on: disk) }
        let start = position
        var count = min(max(limit, BatchHeader.byteCount), JournalLimits.scrubWindowBytes)
        while true {
            let bytes = ByteSlice(
                try disk.read(id, at: start, count: min(count, stretch.end - start))
            )
            switch check(bytes, from: start, in: stretch) {
            case .intact:
                let read = position - start
                if position >= stretch.end { leaveStretch() }
                return .read(read)
            case .longer(let needed) where needed > count: count = needed
            case .longer: return damaged("truncated batch", at: position)
            case .damaged(let reason): return damaged(reason, at: position)
            }
        }
    }

    private enum Verdict {
        /// At least one batch was verified, and `position` has advanced past it.
        case intact

        /// The first batch needs a read of this many bytes.
        case longer(Int)

        case damaged(String)
    }

    /// Checks the batches that lie within `bytes`.
    private mutating func check(
        _ bytes: ByteSlice,
        from start: Int,
        in stretch: BatchStretch
    ) -> Verdict {
        let seed = file.header.seed
        while position < stretch.end {
            let head = position - start
            let body = head + BatchHeader.byteCount
            guard body <= bytes.count else { break }
            guard
                let (batch, checksum) = BatchHeader.read(
                    bytes[head..<body],
                    of: file.header.number,
                    from: seed
                ), follows(batch, in: stretch)
            else { return .damaged("invalid batch header") }
            guard body + batch.length <= bytes.count else {
                return position > start ? .intact : .longer(body + batch.length)
            }
            var found = seed
            found.add(bytes[body..<body + batch.length])
            guard found.value == batch.bodyChecksum else {
                return .damaged("batch checksum mismatch")
            }
            last = (batch.number, checksum)
            position = BatchHeader.aligned(position + BatchHeader.byteCount + batch.length)
        }
        return position > start ? .intact : .longer(BatchHeader.byteCount)
    }

    /// Whether the file has not been released.
    ///
    /// A released file is renamed before it is overwritten, and its number is never reused.
    func isStillThere<Storage: Disk>(on disk: Storage) throws(DiskError) -> Bool {
        do throws(DiskError) {
            disk.close(try disk.open(path, .read))
            return true
        } catch .notFound {
            return false
        }
    }

    private mutating func readHeader<Storage: Disk>(
        _ id: FileID,
        on disk: Storage
    ) throws(DiskError) -> Step {
        let head = try disk.read(id, at: 0, count: FileHeader.byteCount)
        guard case .header(let found) = FileHeader.read(ByteSlice(head)),
            found.number == file.header.number, found.salt == file.header.salt
        else { return damaged("invalid file header", at: 0) }
        let size = try disk.size(of: id)
        guard size >= file.size else {
            return damaged("the file is truncated: expected \(file.size) bytes", at: size)
        }
        isHeaderRead = true
        return .read(FileHeader.byteCount)
    }

    private func follows(_ batch: BatchHeader, in stretch: BatchStretch) -> Bool {
        let end = position + BatchHeader.byteCount + batch.length
        guard BatchHeader.aligned(end) <= stretch.end else { return false }
        guard let last else { return batch.number == stretch.firstBatch }
        return batch.number == last.number + 1 && batch.previous == last.checksum
    }

    private mutating func leaveStretch() {
        stretches.removeFirst()
        last = nil
        position = stretches.first?.start ?? 0
    }

    private func damaged(_ reason: String, at offset: Int) -> Step {
        .damaged(.damaged(path: path, offset: offset, reason: reason))
    }
}
