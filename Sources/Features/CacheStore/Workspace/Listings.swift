internal import MartletBytes
internal import MartletController
internal import MartletRESPWire

/// The names of keys that a coordinator has fetched for `KEYS`, `SCAN` and `DBSIZE` in scripts.
///
/// It fetches whole partitions and orders them by checksum, so that one fetch serves many pages of a scan.
final class Listings {
    /// A scan first fetches this many partitions, and then `growth` times those that it has.
    private static let (firstPartitions, growth) = (2, 8)

    struct Query: Hashable {
        let pattern: ByteSlice
        let database: UInt8

        /// An owner may answer a scan from an earlier listing of backed keys, which would not do for `KEYS`.
        let isScan: Bool
    }

    struct Name {
        let key: CacheKey
        let checksum: UInt32

        init(_ key: CacheKey) { (self.key, checksum) = (key, CRC32C.of(key.bytes)) }

        func precedes(_ other: Name) -> Bool {
            checksum == other.checksum ? key.precedes(other.key) : checksum < other.checksum
        }
    }

    private var fetched: [Query: [Int: [Name]]] = [:]
    private var wanted: (query: Query, partitions: Range<Int>)?
    private(set) var heldBytes = 0

    /// A partition's matching keys in order; nil if they have yet to be fetched.
    func names(in partition: Int, for query: Query) -> [Name]? {
        if let names = fetched[query]?[partition] { return names }
        let (all, count) = (CacheOwnership.partitionCount, fetched[query]?.count ?? 0)
        let end = query.isScan ? partition + max(Self.firstPartitions, Self.growth * count) : all
        wanted = wanted ?? (query, partition..<min(end, all))
        return nil
    }

    /// The operations whose replies the next run needs.
    func wantedReads() -> [Operation] {
        guard let (query, partitions) = wanted else { return [] }
        return partitions.map {
            Operation(
                .partkeys,
                partition: $0,
                database: query.database,
                arguments: [query.pattern]
            )
        }
    }

    /// Takes the reply to one of `wantedReads`, in their order.
    func add(_ reply: ByteSlice, in partition: Int) {
        guard let (query, partitions) = wanted else { preconditionFailure("nothing was wanted") }
        let names = reply.decoded.elements.compactMap(\.bytes).map {
            Name(CacheKey($0, partition: partition, database: query.database))
        }
        fetched[query, default: [:]][partition] = names.sorted { $0.precedes($1) }
        heldBytes += reply.count + names.count * MemoryLayout<Name>.stride
        if partition == partitions.last { wanted = nil }
    }
}
