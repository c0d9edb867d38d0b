import MartletCheckers
import MartletModel
import MartletStorage
import Testing

func small(_ fileBytes: Int = 4096) -> JournalSettings {
    var settings = JournalSettings()
    settings.fileBytes = fileBytes
    settings.scanWindowBytes = 700
    return settings
}

func entry(
    _ group: UInt64,
    _ index: UInt64,
    term: UInt64 = 1,
    payload: ByteSlice = "payload"
) -> JournalEntry {
    JournalEntry(
        group: GroupID(group),
        index: LogIndex(index),
        term: Term(term),
        kind: 1,
        payload: payload
    )
}

func batch(_ entries: JournalEntry...) -> JournalBatch {
    var batch = JournalBatch()
    batch.entries = entries
    return batch
}

func state(_ group: UInt64, term: UInt64, vote: UInt64 = 0) -> JournalBatch {
    var batch = JournalBatch()
    batch.states = [
        JournalGroupState(
            group: GroupID(group),
            state: JournalState(term: Term(term), votedFor: vote, commitIndex: .zero)
        )
    ]
    return batch
}

func mark(_ group: UInt64, _ index: UInt64, term: UInt64 = 1) -> JournalBatch {
    var batch = JournalBatch()
    batch.markers = [
        SnapshotMarker(group: GroupID(group), index: LogIndex(index), term: Term(term))
    ]
    return batch
}

extension Journal {
    func write(_ batch: JournalBatch) throws {
        try append(batch)
        try sync()
    }
}

/// The chunks of the newest snapshot of group 7.
func contents(_ store: SnapshotStore<MemoryDisk>) throws -> [ByteSlice] {
    let latest = try #require(try store.latest(of: GroupID(7)))
    var chunks: [ByteSlice] = []
    try store.contents(of: latest) { chunks.append($0) }
    return chunks
}
