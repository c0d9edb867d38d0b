internal import MartletController
internal import MartletModel
internal import MartletSchemas
internal import Synchronization

/// A node's parsed schemas, bounded by their memory; the tenant that holds the most makes room.
final class ParsedSchemaCache: Sendable {
    /// Identifies a schema's references too: they cannot be permanently deleted before it is.
    struct Key: Hashable {
        let tenant: TenantID
        let revision: Int64
        let fingerprint: ByteSlice
    }

    private let bytesMax: Int
    private let tables = Mutex<[TenantID: LRUTable<Key, Schema>]>([:])

    init(bytesMax: Int) { self.bytesMax = bytesMax }

    subscript(key: Key) -> Schema? { tables.withLock { $0[key.tenant]?.use(key) } }

    func insert(_ schema: Schema, for key: Key) {
        let cost = schema.memoryBytes
        guard cost <= bytesMax else { return }
        tables.withLock { tables in
            let empty = LRUTable<Key, Schema>(
                countMax: RegistryLimits.parsedSchemas,
                costMax: bytesMax
            )
            tables[key.tenant, default: empty].insert(schema, for: key, cost: cost)
        }
        _ = trim(to: bytesMax)
    }

    /// Evicts schemas beyond `byteCount`, and returns the bytes that remain.
    func trim(to byteCount: Int) -> Int {
        tables.withLock { tables in
            while true {
                let total = tables.values.reduce(0) { $0 + $1.totalCost }
                guard total > byteCount,
                    let largest = tables.max(by: {
                        ($0.value.totalCost, $0.key) < ($1.value.totalCost, $1.key)
                    })?.key
                else { return total }
                tables[largest]?.removeOldest()
                if tables[largest]?.totalCost == 0 { tables[largest] = nil }
            }
        }
    }
}
