internal import MartletEnvironment
internal import MartletModel

/// The last valid batch that recovery has read so far.
struct LastBatch {
    /// The batch number, or zero before the first batch is read.
    var number: UInt64 = 0

    /// The header checksum, which the next batch must repeat; unused while `number` is zero.
    var checksum: UInt32 = 0

    /// The number of the oldest file that must exist, according to this batch.
    var oldestFile: UInt64 = 0

    /// The locations of the batches that no later batch records as durable, oldest first.
    var unproven: [(number: UInt64, file: Int, position: Int)] = []

    /// Adds a batch to `unproven` and removes those that its header records as durable.
    mutating func record(_ header: BatchHeader, file: Int, position: Int) {
        unproven.removeAll { $0.number <= header.synced }
        unproven.append((header.number, file, position))
    }
}

/// Finds batches in a journal file, holding one window or one batch in memory at a time.
final class BatchScanner {
    typealias Read = (_ position: Int, _ count: Int) throws(StorageError) -> [UInt8]

    private let file: UInt64
    private let seed: CRC32C
    private let size: Int
    private let settings: JournalSettings
    private let read: Read
    private var window = ByteSlice.empty
    private var windowStart = 0

    init(_ header: FileHeader, size: Int, settings: JournalSettings, read: @escaping Read) {
        file = header.number
        seed = header.seed
        self.size = size
        self.settings = settings
        self.read = read
    }

    struct Found {
        var header: BatchHeader

        /// The checksum of the header.
        var checksum: UInt32

        var body: ByteSlice
    }

    /// Returns the batch at byte `position`, or nil if it is invalid or does not follow `last`.
    func batch(at position: Int, after last: LastBatch) throws(StorageError) -> Found? {
        guard let (header, checksum) = try header(at: position) else { return nil }
        let start = position + BatchHeader.byteCount
        guard header.length <= size - start else { return nil }
        // The first batch has no predecessor to check, because earlier files may have been
        // released.
        if last.number > 0 {
            guard header.number == last.number + 1, header.previous == last.checksum else {
                return nil
            }
        }
        guard let body = try bytes(at: start, count: header.length) else { return nil }
        let found = Found(header: header, checksum: checksum, body: body)
        return isIntact(found) ? found : nil
    }

    private func isIntact(_ found: Found) -> Bool {
        var checksum = seed
        checksum.add(found.body)
        return checksum.value == found.header.bodyChecksum
    }

    /// Returns the number of a batch at or after `position` that proves a durable batch was lost.
    ///
    /// A valid header is sufficient proof, even if its body is corrupt. A batch in a torn tail
    /// never qualifies, because the first batch of that tail was not durable when it was written.
    func batch(
        thatProvesMoreThan last: LastBatch,
        from position: Int
    ) throws(StorageError) -> UInt64? {
        var position = BatchHeader.aligned(position)
        while position + BatchHeader.byteCount <= size {
            if let (header, _) = try header(at: position), proves(header, moreThan: last) {
                return header.number
            }
            position += BatchHeader.alignment
        }
        return nil
    }

    /// Returns the first valid batch at or after `position` with a higher number than `last`.
    func batch(
        newerThan last: LastBatch,
        from position: Int
    ) throws(StorageError) -> (found: Found, position: Int)? {
        var position = BatchHeader.aligned(position)
        while position + BatchHeader.byteCount <= size {
            if let found = try batch(at: position, after: LastBatch()),
                found.header.number > last.number
            {
                return (found, position)
            }
            position += BatchHeader.alignment
        }
        return nil
    }

    /// Returns the offsets of all valid batch headers from `position` on, ignoring their bodies.
    func headers(from position: Int) throws(StorageError) -> [Int] {
        var found: [Int] = []
        let first = BatchHeader.aligned(position)
        for position in stride(from: first, to: size, by: BatchHeader.alignment)
        where try header(at: position) != nil {
            found.append(position)
        }
        return found
    }

    private func proves(_ header: BatchHeader, moreThan last: LastBatch) -> Bool {
        guard header.number > last.number else { return false }
        if header.synced > last.number { return true }
        // Its predecessor was durable but differs from the batch that recovery read.
        return header.synced == last.number && header.number == last.number + 1 && last.number > 0
            && header.previous != last.checksum
    }

    private func header(
        at position: Int
    ) throws(StorageError) -> (header: BatchHeader, checksum: UInt32)? {
        precondition(position == BatchHeader.aligned(position), "a batch must be aligned")
        guard let head = try bytes(at: position, count: BatchHeader.byteCount) else { return nil }
        return BatchHeader.read(head, of: file, from: seed)
    }

    /// Returns nil if the file ends earlier.
    private func bytes(at position: Int, count: Int) throws(StorageError) -> ByteSlice? {
        guard position + count <= size else { return nil }
        if position < windowStart || position + count > windowStart + window.count {
            window = .empty
            window = ByteSlice(
                try read(position, min(max(count, settings.scanWindowBytes), size - position))
            )
            windowStart = position
        }
        let start = position - windowStart
        return start + count <= window.count ? window[start..<start + count] : nil
    }
}
