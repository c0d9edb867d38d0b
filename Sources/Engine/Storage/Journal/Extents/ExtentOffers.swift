internal import MartletModel

/// Locates the large payloads that the journal writes, and offers them once they are durable.
struct ExtentOffers {
    private let ledger: ExtentLedger
    private var unsynced: [(JournalEntryID, JournalExtent)] = []

    /// The last file with large payloads, and their bytes in it.
    private var filled: (file: UInt64, byteCount: Int) = (0, 0)

    /// See `JournalBatch.isUnderLoad`.
    var isUnderLoad = false

    init(to ledger: ExtentLedger) { self.ledger = ledger }

    /// Records a batch whose body was written at `position`; its entries end the body.
    mutating func record(
        _ entries: [JournalEntry],
        batch: UInt64,
        bodyBytes: Int,
        at position: Int,
        in file: FileHeader
    ) {
        let bytesMin = isUnderLoad ? ledger.bytesMinUnderLoad : ledger.policy.payloadBytesMin
        guard bodyBytes >= bytesMin, position + bodyBytes <= JournalLimits.extentEndMax else {
            return
        }
        if filled.file != file.number { filled = (file.number, 0) }
        var end = bodyBytes
        for entry in entries.reversed() {
            let range = end - entry.payload.count..<end
            end = range.lowerBound - RecordCodec.entryHeadBytes
            guard range.count >= bytesMin else { continue }
            let extent = JournalExtent(
                file: file.number,
                salt: file.salt,
                batch: batch,
                bodyPosition: position,
                bodyBytes: bodyBytes,
                range: range
            )
            let id = JournalEntryID(group: entry.group, index: entry.index, term: entry.term)
            unsynced.append((id, extent))
            filled.byteCount += range.count
        }
    }

    mutating func didSync(_ file: JournalFile) {
        guard !unsynced.isEmpty else { return }
        precondition(filled.file == file.header.number, "a file is synced before the next is used")
        ledger.offer(unsynced, in: filled.file, isDense: isDense(file))
        unsynced.removeAll(keepingCapacity: true)
    }

    /// Whether large payloads fill enough of the current file for references to it.
    func isDense(_ file: JournalFile) -> Bool {
        filled.file == file.header.number
            && filled.byteCount * 100 >= file.position * ledger.policy.percentMin
    }
}
