internal import FoundationEssentials
internal import MartletBackup
internal import MartletController
internal import MartletFormats
internal import MartletModel
internal import MartletStreams

/// What a backup holds, in a form that can also be read from a cluster.
struct SavedData {
    struct Keyspace {
        struct Entry: Equatable {
            let value: ByteSlice
            let revision: Int64
        }

        var revision: Int64 = 0
        var entries: [ByteSlice: Entry] = [:]
    }

    struct Partition: Equatable {
        struct Entry: Equatable {
            let offset: Int64
            let transaction: Int
        }

        var end: Int64 = 0
        var entries: [Entry] = []

        /// Appends the records of whole batches, and returns the offset after the last batch.
        @discardableResult
        mutating func append(_ bytes: ByteSlice) throws -> Int64? {
            try append(RecordBatch.all(in: bytes))
        }

        @discardableResult
        mutating func append(_ batches: [RecordBatch]) throws -> Int64? {
            for batch in batches where !batch.header.attributes.isControl {
                var records = batch.records
                while let record = try records?.next() {
                    let transaction = record.value.flatMap { Int($0.text) } ?? -1
                    entries.append(Entry(offset: record.offset.number, transaction: transaction))
                }
            }
            return batches.last?.endOffset.number
        }
    }

    struct Topic: Equatable {
        var partitions: [Partition] = []
        /// The offset of each group in partition 0.
        var offsets: [ByteSlice: Int64] = [:]
    }

    private(set) var keyspaces: [String: Keyspace] = [:]
    private(set) var topics: [String: Topic] = [:]

    /// The values in the topic without transactions, and the strings in the durable partitions.
    private(set) var events: Set<Int> = []
    private(set) var storeKeys: [String: ByteSlice] = [:]
    private(set) var hasStagedRows = false

    /// Reads every object of a tenant, and so checks it against the manifest.
    init(_ tenant: BackupCatalog.Tenant, reading reader: BackupReader) async throws {
        for saved in tenant.keyspaces {
            var (keyspace, decoder) = (Keyspace(), KeyspaceFileDecoder())
            try await reader.forEach(saved.chunks) { _, bytes in
                for item in try decoder.append(bytes) {
                    if case .header(let header) = item { keyspace.revision = header.revision }
                    guard case .version(let put) = item else { continue }
                    keyspace.entries[put.key] = .init(value: put.value, revision: put.revision)
                }
            }
            try decoder.finish()
            if DurablePartition(keyspaceName: saved.name) != nil {
                addRows(of: keyspace)
            } else if saved.name != SystemKeyspaceName.cache.rawValue {
                keyspaces[saved.name] = keyspace
            }
        }
        for saved in tenant.topics {
            var topic = Topic(partitions: saved.partitions.map { Partition(end: $0.end) })
            for (index, partition) in saved.partitions.enumerated() {
                try await reader.forEach(partition.chunks) {
                    try topic.partitions[index].append(partition.restoredBatches(in: $1))
                }
            }
            for group in tenant.groups {
                let committed = group.offsets.first { $0.topic == saved.name }
                topic.offsets[ByteSlice([UInt8](group.id))] = committed?.offset
            }
            if saved.name == WriteLedger.eventTopic {
                events = Set(topic.partitions.flatMap(\.entries).map(\.transaction))
            } else {
                topics[saved.name] = topic
            }
        }
    }

    /// The rows' format is in docs/design/durable.md.
    private mutating func addRows(of partition: Keyspace) {
        for (row, entry) in partition.entries {
            if CacheRule.keyRows.contains(row) { storeKeys[row[8..<row.count].text] = entry.value }
            if "tw".utf8.contains(row[0]) { hasStagedRows = true }
        }
    }
}
