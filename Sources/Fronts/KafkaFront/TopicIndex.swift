internal import Bytes
internal import Controller
internal import KafkaWire
internal import Model

/// The topics as the front looks them up: by name without a String, by ID, with what their settings
/// mean.
struct TopicIndex {
    struct Entry {
        let name: ByteSlice
        let topic: TopicRecord
        let settings: TopicSettings

        /// The group of a partition; nil if there is no such partition.
        func group(of partition: Int32) -> ReplicatedGroup? {
            partition >= 0 && Int(partition) < topic.partitions.count
                ? topic.partitions[Int(partition)] : nil
        }
    }

    /// Sorted by name.
    let entries: [Entry]
    private let places: [TopicID: Int]

    /// Of the names with periods or underscores, by how they read with underscores alone.
    private var lookalikes: [ByteSlice: Int] = [:]

    init(_ topics: [TopicRecord] = [], defaults: TopicSettings = TopicSettings()) {
        let entries =
            topics
            .map {
                Entry(
                    name: ByteSlice($0.name),
                    topic: $0,
                    settings: TopicSettings($0.settings, defaults: defaults)
                )
            }
            .sorted { $0.name < $1.name }
        self.entries = entries
        places = Dictionary(
            entries.indices.map { (entries[$0].topic.id, $0) },
            uniquingKeysWith: { first, _ in first }
        )
        for place in entries.indices {
            if let name = entries[place].name.underscored { lookalikes[name] = place }
        }
    }

    subscript(name: ByteSlice) -> Entry? {
        var lower = 0
        var upper = entries.count
        while lower < upper {
            let middle = lower + (upper - lower) / 2
            let order = entries[middle].name.order(against: name)
            if order == 0 { return entries[middle] }
            if order < 0 { lower = middle + 1 } else { upper = middle }
        }
        return nil
    }

    subscript(id: TopicID) -> Entry? { places[id].map { entries[$0] } }

    /// Another topic whose name differs from this one in periods and underscores alone.
    func collision(with name: ByteSlice) -> Entry? {
        guard self[name] == nil else { return nil }
        return name.underscored.flatMap { lookalikes[$0] }.map { entries[$0] }
    }

    /// The names of topics that are no more, though there may be others of the same names.
    func gone(since former: TopicIndex) -> [ByteSlice] {
        former.entries.filter { places[$0.topic.id] == nil }.map(\.name)
    }
}

extension ByteSlice {
    /// With an underscore for each period; nil if there is neither.
    fileprivate var underscored: ByteSlice? {
        let underscore = UInt8(ascii: "_")
        let bytes = array.map { $0 == UInt8(ascii: ".") ? underscore : $0 }
        return bytes.contains(underscore) ? ByteSlice(bytes) : nil
    }
}
