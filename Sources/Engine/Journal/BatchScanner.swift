internal import MartletBytes
internal import MartletEnvironment

/// The last batch of the log, as far as it was read.
struct LastBatch {
    /// Zero before the first.
    var number: UInt64 = 0

    /// Of its header; nothing is known of the batch before the oldest file's first.
    var checksum: UInt32 = 0

    /// The oldest file that must be there.
    var oldestFile: UInt64 = 0

    /// Where those batches begin that none behind them says were durable, oldest first.
    var unproven: [(number: UInt64, file: Int, position: Int)] = []

    /// The batch says which before it were durable.
    mutating func note(_ header: BatchHeader, file: Int, position: Int) {
        unproven.removeAll { $0.number <= header.synced }
        unproven.append((header.number, file, position))
    }
}

/// Looks for batches in a file, of which it holds one window or one batch in memory.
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

        /// Of the header.
        var checksum: UInt32

        var body: ByteSlice
    }

    /// The whole batch at `position` that follows `last`; nil if there is none.
    func batch(at position: Int, after last: LastBatch) throws(StorageError) -> Found? {
        guard let (header, checksum) = try header(at: position) else { return nil }
        let start = position + BatchHeader.byteCount
        guard header.length <= size - start else { return nil }
        // The oldest file begins where the files before it left off.
        if last.number > 0 {
            guard header.number == last.number + 1, header.previous == last.checksum else {
                return nil
            }
        }
        guard let body = try bytes(at: start, count: header.length) else { return nil }
        let found = Found(header: header, checksum: checksum, body: body)
        return isWhole(found) ? found : nil
    }

    private func isWhole(_ found: Found) -> Bool {
        var checksum = seed
        checksum.add(found.body)
        return checksum.value == found.header.bodyChecksum
    }

    /// The number of a batch from `position` on that says more than `last` was durable.
    ///
    /// Its header says so, of the time when it was written, whether or not its body is whole.
    ///
    /// What a torn tail leaves behind it says no such thing: when it was written, the first batch of
    /// the tail was not durable, and that is the one behind `last`, or an earlier one.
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

    /// The first whole batch from `position` on that is newer than `last`, whatever it follows.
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

    /// Where headers of batches stand from `position` on, whether or not their bodies are whole.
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
        // What it followed was durable, and was not what was read.
        return header.synced == last.number && header.number == last.number + 1 && last.number > 0
            && header.previous != last.checksum
    }

    private func header(
        at position: Int
    ) throws(StorageError) -> (header: BatchHeader, checksum: UInt32)? {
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
