internal import MartletController
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime

/// A consumer's incremental fetch session (KIP-227): its partitions, and what it was last told of each.
///
/// A fetch reads only the dirty partitions, which have changed since they were last read or still have unread
/// records. Its cost therefore depends on the changes, not on the number of partitions.
final class FetchSession {
    /// A partition as the consumer names it: by topic name or, from version 13, by topic ID.
    struct Key: Hashable {
        let topic: ByteSlice
        let topicID: KafkaUUID
        let index: Int32

        var weight: Int { Self.weight(ofTopic: topic) }

        /// The partitions that a key counts for: more than one if its name is longer than a topic's can be.
        static func weight(ofTopic name: ByteSlice) -> Int { 1 + name.count / 256 }
    }

    /// A dirty partition at the start of a pass; it can be marked clean only if it has not changed since.
    struct Mark {
        let key: Key
        fileprivate let version: UInt64
    }

    private struct Entry {
        var wanted: FetchRequest.Partition
        var group: GroupID?
        var isDirty = false
        var version: UInt64 = 0
        var lastSent: Summary?
    }

    private struct Summary: Equatable {
        let errorCode: KafkaErrorCode
        let highWatermark: Int64
        let logStartOffset: Int64

        init(_ partition: FetchResponse.Partition) {
            errorCode = partition.errorCode
            highWatermark = partition.highWatermark
            logStartOffset = partition.logStartOffset
        }
    }

    let id: Int32
    let usesTopicIDs: Bool

    /// The only principal that can see the session.
    let owner: Identity

    /// Who pays for the session; it is set before the session enters the cache.
    var holder = BudgetHolder.soleTenant

    /// The epoch that the next request must have.
    private(set) var nextEpoch: Int32 = 1
    var lastUsed: Instant

    /// The ID of the session's fetch that waits for records.
    var waitingFetch: UInt64?

    /// The metadata version under which the groups were looked up.
    var metadataVersion: UInt64 = 0

    /// When all partitions become dirty, because a leader change sends no notification.
    var nextRescan = Instant.zero

    private var entriesByKey: [Key: Entry] = [:]

    /// All partitions, in the order in which they were added.
    private(set) var keys: [Key] = []

    /// The dirty partitions in reading order; one that was served moves to the end.
    private(set) var dirty: [Key] = []

    init(_ id: Int32, owner: Identity, usesTopicIDs: Bool, now: Instant) {
        self.id = id
        self.owner = owner
        self.usesTopicIDs = usesTopicIDs
        lastUsed = now
    }

    func advanceEpoch() { nextEpoch = nextEpoch == .max ? 1 : nextEpoch + 1 }

    func contains(_ key: Key) -> Bool { entriesByKey[key] != nil }

    func group(of key: Key) -> GroupID? { entriesByKey[key]?.group }

    /// Adds a partition or updates its fetch position, and marks it dirty.
    func put(_ wanted: FetchRequest.Partition, as key: Key) {
        if !contains(key) { keys.append(key) }
        entriesByKey[key, default: Entry(wanted: wanted)].wanted = wanted
        markDirty(key)
    }

    func setGroup(_ group: GroupID?, of key: Key) { entriesByKey[key]?.group = group }

    func remove(_ removed: [Key]) {
        for key in removed { entriesByKey[key] = nil }
        keys.removeAll { entriesByKey[$0] == nil }
        dirty.removeAll { entriesByKey[$0] == nil }
    }

    func markDirty(_ key: Key) {
        guard let index = entriesByKey.index(forKey: key) else { return }
        if !entriesByKey.values[index].isDirty { dirty.append(key) }
        entriesByKey.values[index].isDirty = true
        entriesByKey.values[index].version += 1
    }

    func forEachDirty(_ body: (Mark, FetchRequest.Partition) -> Void) {
        for key in dirty {
            if let entry = entriesByKey[key] {
                body(Mark(key: key, version: entry.version), entry.wanted)
            }
        }
    }

    func markClean(_ marks: [Mark]) {
        guard !marks.isEmpty else { return }
        for mark in marks where entriesByKey[mark.key]?.version == mark.version {
            entriesByKey[mark.key]?.isDirty = false
        }
        dirty.removeAll { entriesByKey[$0]?.isDirty != true }
    }

    /// Whether a partition belongs in an incremental response; an error is repeated while it lasts.
    func mustSend(_ partition: FetchResponse.Partition, as key: Key) -> Bool {
        partition.errorCode != .none || partition.records?.isEmpty == false
            || partition.preferredReadReplica >= 0
            || entriesByKey[key]?.lastSent != Summary(partition)
    }

    /// Records the contents of a response.
    func recordSent(_ topics: [FetchResponse.Topic]) {
        var servedKeys: Set<Key> = []
        for topic in topics {
            for partition in topic.partitions {
                let key = Key(topic: topic.name, topicID: topic.topicID, index: partition.index)
                entriesByKey[key]?.lastSent = Summary(partition)
                if partition.records?.isEmpty == false { servedKeys.insert(key) }
            }
        }
        guard !servedKeys.isEmpty else { return }
        dirty = dirty.filter { !servedKeys.contains($0) } + dirty.filter { servedKeys.contains($0) }
    }
}
