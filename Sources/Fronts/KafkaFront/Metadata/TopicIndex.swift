internal import MartletController
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// Finds topics by name or ID, with their settings parsed; an update costs only what has changed.
///
/// A topic in the trash is found only by its record or its coordinator key, which no client can supply.
final class TopicIndex {
    /// An immutable snapshot of a topic, which requests carry to other shards.
    final class Entry: Sendable {
        /// The name in its tenant, which is the only one that clients see.
        let name: ByteSlice

        /// The name in the metadata: `tenantPrefix` and `name`.
        let storedName: ByteSlice
        let tenantPrefix: ByteSlice

        /// The name in offsets and in transactions.
        let coordinatorKey: ByteSlice
        let topic: TopicRecord
        let settings: TopicSettings

        fileprivate init(_ topic: TopicRecord, defaults: TopicSettings) {
            storedName = ByteSlice(topic.name)
            coordinatorKey = topic.pinnedKey.map { ByteSlice($0) } ?? storedName
            name = ByteSlice(TenantName.localName(of: topic.name))
            tenantPrefix = storedName[0..<storedName.count - name.count]
            self.topic = topic
            settings = TopicSettings(topic.settings, defaults: defaults)
        }

        var isInternal: Bool { SystemTopic.isReserved(bytes: storedName) }

        /// The replicas of a partition, or nil if there is no such partition.
        func group(of partition: Int32) -> ReplicatedGroup? {
            topic.partitions.indices.contains(Int(partition))
                ? topic.partitions[Int(partition)] : nil
        }

        func groupID(of partition: Int32) -> GroupID? {
            topic.partitions.indices.contains(Int(partition))
                ? topic.partitions[Int(partition)].group : nil
        }
    }

    private(set) var records: SortedRecords<TopicRecord> = []
    private(set) var defaults = TopicSettings()
    private var byName: [ByteSlice: Entry] = [:]
    private var byID: [TopicID: Entry] = [:]
    private var byKey: [ByteSlice: Entry] = [:]

    /// The coordinator keys of the topics whose roll policy is not the built-in one.
    private(set) var keysWithRollPolicy: Set<ByteSlice> = []

    /// The stored names of the topics with a pinned coordinator key, and the keys of those in the trash.
    private(set) var pinnedNames: [ByteSlice: ByteSlice] = [:]
    private(set) var deletedKeys: Set<ByteSlice> = []

    /// The names with periods or underscores, by their spelling with underscores alone.
    private var lookalikes: [ByteSlice: [String]] = [:]

    /// Applies the differences from the previous update; new defaults change every topic.
    func update(_ current: SortedRecords<TopicRecord>, defaults: TopicSettings) {
        if defaults != self.defaults {
            (records, byName, byID, byKey, lookalikes) = ([], [:], [:], [:], [:])
            (pinnedNames, deletedKeys) = ([:], [])
            keysWithRollPolicy = []
            self.defaults = defaults
        }
        // A renamed topic has two changes, in either order.
        let changes = current.changes(since: records)
        for case (let old?, _) in changes { remove(old) }
        for case (_, let new?) in changes { insert(Entry(new, defaults: defaults)) }
        records = current
    }

    /// All topics, sorted by name.
    var entries: [Entry] { records.compactMap { byID[$0.id] } }

    /// Finds a topic by its stored name.
    subscript(name: ByteSlice) -> Entry? { byName[name] }

    subscript(id: TopicID) -> Entry? { byID[id] }

    subscript(coordinatorKey key: ByteSlice) -> Entry? { byKey[key] }

    func entry(of record: TopicRecord) -> Entry? { byKey[ByteSlice(record.coordinatorKey)] }

    /// The coordinator key for a stored name; that of a missing topic is no other topic's.
    func coordinatorKey(for name: ByteSlice) -> ByteSlice {
        if let entry = byName[name] { return entry.coordinatorKey }
        let isAmbiguous = byKey[name] != nil || name.array.contains(Trash.marker)
        return isAmbiguous ? ByteSlice(name.array + [Trash.marker]) : name
    }

    /// The reverse of ``coordinatorKey(for:)``; nil for the key of a topic that went to the trash.
    func storedName(for key: ByteSlice) -> ByteSlice? {
        if let entry = byKey[key] { return byID[entry.topic.id]?.storedName }
        let name = key.array.last == Trash.marker ? key[0..<key.count - 1] : key
        return coordinatorKey(for: name) == key ? name : nil
    }

    /// A topic whose name differs from an unused one only in periods and underscores.
    func collision(with name: ByteSlice) -> String? {
        self[name] == nil ? name.underscored.flatMap { lookalikes[$0]?.max() } : nil
    }

    private func insert(_ entry: Entry) {
        byKey[entry.coordinatorKey] = entry
        if entry.settings.rollPolicy != RollPolicy() {
            keysWithRollPolicy.insert(entry.coordinatorKey)
        }
        if entry.topic.pinnedKey != nil { pinnedNames[entry.coordinatorKey] = entry.storedName }
        guard !entry.topic.isDeleted else {
            deletedKeys.insert(entry.coordinatorKey)
            return
        }
        byName[entry.storedName] = entry
        byID[entry.topic.id] = entry
        if let key = entry.storedName.underscored {
            lookalikes[key, default: []].append(entry.topic.name)
        }
    }

    private func remove(_ record: TopicRecord) {
        let name = ByteSlice(record.name)
        byName[name] = nil
        byID[record.id] = nil
        let coordinatorKey = ByteSlice(record.coordinatorKey)
        byKey[coordinatorKey] = nil
        pinnedNames[coordinatorKey] = nil
        deletedKeys.remove(coordinatorKey)
        keysWithRollPolicy.remove(coordinatorKey)
        guard let key = name.underscored else { return }
        lookalikes[key]?.removeAll { $0 == record.name }
        if lookalikes[key]?.isEmpty == true { lookalikes[key] = nil }
    }
}

extension ByteSlice {
    /// The name with an underscore for each period, or nil if it has neither.
    fileprivate var underscored: ByteSlice? {
        let underscore = UInt8(ascii: "_")
        let bytes = array.map { $0 == UInt8(ascii: ".") ? underscore : $0 }
        return bytes.contains(underscore) ? ByteSlice(bytes) : nil
    }
}

extension KafkaErrorCode {
    /// The error for a name that no topic has.
    static func missingTopic(_ name: ByteSlice) -> KafkaErrorCode {
        TopicName.isSound(name.text) ? .unknownTopicOrPartition : .invalidTopicException
    }
}
