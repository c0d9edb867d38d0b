internal import MartletCheckers
internal import MartletModel

/// What the writers of a backups run have sent and been told, which decides what a backup must hold.
final class WriteLedger {
    /// One record in each partition, and the first one's offset as that of `group`.
    struct Transaction {
        let group: ByteSlice
        var offsets: [Int64] = []
        var isCommitRequested = false
    }

    /// An acknowledged write, which took effect between its two times.
    struct Write {
        enum Item {
            /// Each put has its own key, which is also its value.
            case put(ByteSlice, revision: Int64)
            case transaction(Int)
            case event(Int)
            case transfer(String)
        }

        let item: Item
        let began: UInt64
        let acknowledged: UInt64
    }

    static let keyspace = "default"
    static let topic = "orders"

    /// A topic without transactions, whose producer's clock is wrong.
    static let eventTopic = "events"
    static let partitionCount = 2
    static let groups: [ByteSlice] = ["first", "second"]

    /// How far a leader's logged clock may be off.
    private static let clockToleranceNanoseconds: UInt64 = 500_000_000

    var writes: [Write] = []
    /// A record's value is the index of its transaction.
    var transactions: [Transaction] = []

    var highestRevision: Int64 {
        writes.map { if case .put(_, let revision) = $0.item { revision } else { 0 } }.max() ?? 0
    }

    /// Checks a complete backup that began at `start`.
    func check(_ data: SavedData, of id: String, start: UInt64) throws(Violation) {
        guard let keyspace = data.keyspaces[Self.keyspace] else {
            throw Violation(.backupContents, "backup \(id) lacks the keyspace")
        }
        let isSaved = data.holder()
        let latest = writes.filter { isSaved($0.item) }.max { $0.began < $1.began }
        for write in writes where !isSaved(write.item) {
            var isDue = write.acknowledged < start
            if case .put(_, let revision) = write.item, revision <= keyspace.revision {
                isDue = true
            }
            if isDue { throw Violation(.backupContents, "backup \(id) lacks \(write)") }
            if let latest, write.acknowledged < latest.began {
                throw Violation(.backupInstant, "backup \(id) has \(latest), but lacks \(write)")
            }
        }
        let topic = data.topics[Self.topic] ?? .init()
        if let problem = splitTransaction(in: topic) ?? misplacedGroup(in: topic) ?? data.imbalance
        {
            throw Violation(.backupInstant, "backup \(id) \(problem)")
        }
    }

    /// Checks what a restore to `time` keeps of `whole`; unless it `isExact`, it may end earlier.
    func check(
        _ part: SavedData,
        of whole: SavedData,
        restoredTo time: UInt64,
        isExact: Bool
    ) throws(Violation) {
        if let problem = splitTransaction(in: part.topics[Self.topic] ?? .init()) {
            throw Violation(.backupInstant, "a restore to \(time) \(problem)")
        }
        let (isKept, isSaved) = (part.holder(), whole.holder())
        for write in writes {
            switch write.item {
            case .put, .transfer: continue
            case .transaction, .event: break
            }
            if isKept(write.item), write.began > time + Self.clockToleranceNanoseconds {
                throw Violation(.backupInstant, "a restore to \(time) has \(write)")
            }
            if isExact, isSaved(write.item), !isKept(write.item),
                write.acknowledged + Self.clockToleranceNanoseconds < time
            {
                throw Violation(.backupInstant, "a restore to \(time) lacks \(write)")
            }
        }
    }

    private func splitTransaction(in topic: SavedData.Topic) -> String? {
        let found = Dictionary(grouping: topic.partitions.flatMap(\.entries), by: \.transaction)
        for number in found.keys.sorted() {
            guard transactions.indices.contains(number) else {
                return "has records that were never sent"
            }
            let (transaction, offsets) = (transactions[number], found[number]?.map(\.offset) ?? [])
            guard transaction.isCommitRequested else {
                return "has the uncommitted transaction \(number)"
            }
            guard offsets == transaction.offsets else {
                return "has transaction \(number) at \(offsets) instead of \(transaction.offsets)"
            }
        }
        return nil
    }

    private func misplacedGroup(in topic: SavedData.Topic) -> String? {
        var expected: [ByteSlice: Int64] = [:]
        for entry in topic.partitions.first?.entries ?? [] {
            expected[transactions[entry.transaction].group] = entry.offset
        }
        return Self.groups.first { topic.offsets[$0] != expected[$0] }.map {
            "has group \($0) at \(topic.offsets[$0] ?? -1), and its records up to \(expected[$0] ?? -1)"
        }
    }
}

extension SavedData {
    /// Returns a function that tells whether this data has a write.
    fileprivate func holder() -> (WriteLedger.Write.Item) -> Bool {
        let entries = topics[WriteLedger.topic]?.partitions.flatMap(\.entries) ?? []
        let transactions = Set(entries.map(\.transaction))
        return { item in
            switch item {
            case .put(let key, let revision):
                keyspaces[WriteLedger.keyspace]?.entries[key]
                    == .init(value: key, revision: revision)
            case .transaction(let number): transactions.contains(number)
            case .event(let number): events.contains(number)
            case .transfer(let receipt): storeKeys[receipt] != nil
            }
        }
    }

    fileprivate var imbalance: String? {
        guard !hasStagedRows else { return "has a transfer in progress" }
        let accounts = storeKeys.filter { $0.key.hasPrefix(Bank.accountPrefix) }
        let total = accounts.values.reduce(0) { $0 + (Int($1.text) ?? .max / 16) }
        return total == 0 ? nil : "has accounts that add up to \(total)"
    }
}
