public import MartletController
public import MartletModel
internal import MartletStreams

/// The topics in the form that group coordinators use, updated from the changes of the metadata.
struct TopicCatalogCache {
    private var records: SortedRecords<TopicRecord> = []

    /// By tenant name; each list has the tenant's own names for its topics, sorted.
    private var tenants: [String: (version: UInt64, topics: [CatalogTopic])] = [:]

    /// Its version changes only when one of the tenant's topics is created, deleted or given more partitions.
    func catalog(of tenant: String) -> TopicCatalog {
        TopicCatalog(version: tenants[tenant]?.version ?? 0, tenants[tenant]?.topics ?? [])
    }

    /// Returns the coordinator keys of the topics that are gone for good, even if their names are in use.
    mutating func update(_ current: SortedRecords<TopicRecord>, version: UInt64) -> [ByteSlice] {
        var deleted: [ByteSlice] = []
        let changes = current.changes(since: records)
        let remaining = Set(changes.compactMap { $0.new?.id })
        for (old, new) in changes {
            if let old, !remaining.contains(old.id) {
                deleted.append(ByteSlice(old.coordinatorKey))
            }
            guard old?.id != new?.id || old?.partitions.count != new?.partitions.count,
                let record = old ?? new, !record.isDeleted
            else { continue }
            let stored = record.name
            let (tenant, local) = TenantName.split(stored) ?? (TenantName.ofDefault, stored)
            let name = ByteSlice(local)
            let added = new.map {
                let count = Int32(clamping: $0.partitions.count)
                return [CatalogTopic(name: name, id: $0.id.catalogID, partitionCount: count)]
            }
            var topics = tenants.removeValue(forKey: tenant)?.topics ?? []
            let index = Self.position(of: name, in: topics)
            topics.replaceSubrange(index..<index + (old == nil ? 0 : 1), with: added ?? [])
            if !topics.isEmpty || tenant == TenantName.ofDefault {
                tenants[tenant] = (version, topics)
            }
        }
        records = current
        return deleted
    }

    /// The index of the first topic whose name is not less than `name`.
    private static func position(of name: ByteSlice, in topics: [CatalogTopic]) -> Int {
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
