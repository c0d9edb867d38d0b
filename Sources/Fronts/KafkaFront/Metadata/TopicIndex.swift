internal import MartletBytes
internal import MartletController
internal import MartletKafkaWire
internal import MartletModel

/// Finds topics by name or ID, with their settings parsed; an update costs only what has changed.
final class TopicIndex {
    /// An immutable snapshot of a topic, which requests carry to other shards.
    final class Entry: Sendable {
        /// The name in its tenant, which is the only one that clients see.
        let name: ByteSlice

        /// The name in the metadata, in offsets and in transactions: `tenantPrefix` and `name`.
        let storedName: ByteSlice
        let tenantPrefix: ByteSlice
        let topic: TopicRecord
        let settings: TopicSettings

        fileprivate init(_ topic: TopicRecord, defaults: TopicSettings) {
            storedName = ByteSlice(topic.name)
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

    /// The names with periods or underscores, by their spelling with underscores alone.
    private var lookalikes: [ByteSlice: [String]] = [:]

    /// Applies the differences from the previous update; new defaults change every topic.
    func update(_ current: SortedRecords<TopicRecord>, defaults: TopicSettings) {
        if defaults != self.defaults {
            (records, byName, byID, lookalikes) = ([], [:], [:], [:])
            self.defaults = defaults
        }
        for change in current.changes(since: records) {
            if let old = change.old { remove(old) }
            if let new = change.new { insert(Entry(new, defaults: defaults)) }
        }
        records = current
    }

    /// All topics, sorted by name.
    var entries: [Entry] { records.compactMap { byID[$0.id] } }

    /// Finds a topic by its stored name.
    subscript(name: ByteSlice) -> Entry? { byName[name] }

    subscript(id: TopicID) -> Entry? { byID[id] }

    /// A topic whose name differs from an unused one only in periods and underscores.
    func collision(with name: ByteSlice) -> String? {
        self[name] == nil ? name.underscored.flatMap { lookalikes[$0]?.max() } : nil
    }

    private func insert(_ entry: Entry) {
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
