internal import MartletBytes
internal import MartletCheckers

/// What the writers of a backups run have sent and been told, which decides what a backup must hold.
final class WriteLedger {
    /// One record in each partition, and the first one's offset as that of `group`.
    struct Transaction {
        let group: ByteSlice
        var offsets: [Int64] = []
        var isCommitRequested = false
        var committedAt = UInt64.max
    }

    static let keyspace = "default"
    static let topic = "orders"
    static let partitionCount = 2
    static let groups: [ByteSlice] = ["first", "second"]

    /// The acknowledged puts; each has its own key, which is also its value.
    var puts: [(key: ByteSlice, revision: Int64, time: UInt64)] = []
    /// A record's value is the index of its transaction.
    var transactions: [Transaction] = []

    /// Checks a complete backup that began at `start`.
    func check(_ data: SavedData, of id: String, start: UInt64) throws(Violation) {
        guard let keyspace = data.keyspaces[Self.keyspace] else {
            throw Violation(.backupContents, "backup \(id) lacks the keyspace")
        }
        for put in puts where put.time < start || put.revision <= keyspace.revision {
            guard keyspace.entries[put.key] == .init(value: put.key, revision: put.revision) else {
                throw Violation(.backupContents, "backup \(id) lacks the put \(put)")
            }
        }
        if let problem = problem(with: data.topics[Self.topic] ?? .init(), start: start) {
            throw Violation(.backupContents, "backup \(id) \(problem)")
        }
    }

    private func problem(with topic: SavedData.Topic, start: UInt64) -> String? {
        var found = Dictionary(grouping: topic.partitions.flatMap(\.entries), by: \.transaction)
        var expected: [ByteSlice: Int64] = [:]
        for (number, transaction) in transactions.enumerated() {
            guard let offsets = found.removeValue(forKey: number)?.map(\.offset) else {
                if transaction.committedAt < start { return "lacks transaction \(number)" }
                continue
            }
            guard transaction.isCommitRequested else {
                return "has the uncommitted transaction \(number)"
            }
            guard offsets == transaction.offsets else {
                return "has transaction \(number) at \(offsets) instead of \(transaction.offsets)"
            }
            expected[transaction.group] = offsets[0]
        }
        guard found.isEmpty else { return "has records that were never sent" }
        return Self.groups.first { topic.offsets[$0] != expected[$0] }.map {
            "has group \($0) at \(topic.offsets[$0] ?? -1), and its records up to \(expected[$0] ?? -1)"
        }
    }
}
