public import Bytes
public import Controller
internal import Coordinators

/// The topics in the form that group coordinators use, updated from the changes of the metadata.
struct TopicCatalogCache {
    private var records: SortedRecords<TopicRecord> = []

    /// Sorted by name.
    private var topics: [CatalogTopic] = []
    private var version: UInt64 = 0

    /// Its version changes only when a topic is created, deleted or given more partitions.
    var catalog: TopicCatalog { TopicCatalog(version: version, topics) }

    /// Returns the names of the deleted topics, including those that were created again.
    mutating func update(_ current: SortedRecords<TopicRecord>, version: UInt64) -> [ByteSlice] {
        var deleted: [ByteSlice] = []
        for (old, new) in current.changes(since: records) {
            guard old?.id != new?.id || old?.partitions.count != new?.partitions.count,
                let name = (old ?? new).map({ ByteSlice($0.name) })
            else { continue }
            if let old, old.id != new?.id { deleted.append(name) }
            let added = new.map {
                let count = Int32(clamping: $0.partitions.count)
                return [CatalogTopic(name: name, id: $0.id.catalogID, partitionCount: count)]
            }
            let index = position(of: name)
            topics.replaceSubrange(index..<index + (old == nil ? 0 : 1), with: added ?? [])
            self.version = version
        }
        records = current
        return deleted
    }

    /// The index of the first topic whose name is not less than `name`.
    private func position(of name: ByteSlice) -> Int {
        var (lower, upper) = (0, topics.count)
        while lower < upper {
            let middle = (lower + upper) / 2
            if topics[middle].name < name { lower = middle + 1 } else { upper = middle }
        }
        return lower
    }
}

extension TopicID {
    /// The ID as the coordinators store it.
    public var catalogID: ByteSlice {
        var writer = ByteWriter()
        writer.integer(high)
        writer.integer(low)
        return writer.slice
    }

    /// Bytes that are not an ID give one that no topic has.
    public init(catalogID: ByteSlice) {
        var reader = ByteReader(catalogID)
        let high: UInt64? = try? reader.integer()
        let low: UInt64? = try? reader.integer()
        self.init(high: high ?? 0, low: low ?? 0)
    }
}
