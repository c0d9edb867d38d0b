internal import MartletModel

/// Consecutive entries copied from the log once and shared by appends and the local write.
struct EntryBatch: Sendable {
    var first: LogIndex
    var entries: [Entry] = []
    var weight = 0
}
