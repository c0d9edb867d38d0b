internal import MartletBytes
internal import MartletCacheStore
internal import MartletRESPWire

/// Takes a transaction's later writes to backed keys out of its `KEYS`, `SCAN` and `DBSIZE`.
///
/// A coordinator commits all backed operations first, so listings see the final keys. *Probes*, which are
/// `EXISTS` before those writes and at the end, tell how the keys differed at each listing.
struct ListingRewind {
    private typealias Presence = (atListing: Bool, atEnd: Bool)

    /// Bounds the lengths of keys times those of patterns, over all listings.
    private static let workMax = 64 << 20
    private static let tooMuchWork = RESPWriter.encode {
        $0.error(
            "ERR too many backed keys change after this listing: send it before the transaction"
        )
    }

    /// The unit with its probes.
    private(set) var operations: [Operation] = []
    private var probes: [Int: CacheKey] = [:]

    /// Returns nil if no backed key is written after a listing.
    init?(_ unit: [Operation], under rules: TenantRules) {
        guard !rules.backings.isEmpty, unit.contains(where: \.isOnPartition) else { return nil }
        var lastListing: Int?
        var probedAfter: [CacheKey: Int] = [:]
        for (index, operation) in unit.enumerated() {
            if BackedListing.Query(operation, at: index) != nil {
                lastListing = index
            } else if let lastListing, operation.isWrite, let key = operation.key,
                rules.backing(for: key) != nil,
                probedAfter.updateValue(lastListing, forKey: key) != lastListing
            {
                probe(key)
            }
            operations.append(operation)
        }
        guard !probes.isEmpty else { return nil }
        for key in probedAfter.keys.sorted(by: { $0.precedes($1) }) { probe(key) }
    }

    /// Turns the replies to `operations` into those to the unit.
    func replies(from all: [ByteSlice]) -> [ByteSlice] {
        var (replies, work) = (all, 0)
        var partitions: [Int: [ByteSlice: Presence]] = [:]
        for index in all.indices.reversed() {
            if let key = probes[index], let count = all[index].decoded.integer {
                let atEnd = partitions[key.partition]?[key.bytes]?.atEnd ?? (count > 0)
                partitions[key.partition, default: [:]][key.bytes] = (count > 0, atEnd)
            } else if let query = BackedListing.Query(operations[index], at: index),
                let keys = partitions[query.partition], all[index].hasPrefix("*")
            {
                let weight = 1 + (query.pattern?.count ?? 0) / 8
                if work <= Self.workMax { for key in keys.keys { work += 64 + key.count * weight } }
                replies[index] =
                    work > Self.workMax ? Self.tooMuchWork : rewind(all[index], to: query, by: keys)
            }
        }
        return replies.indices.filter { probes[$0] == nil }.map { replies[$0] }
    }

    private mutating func probe(_ key: CacheKey) {
        let request = Request([Command.exists.encodedName, key.bytes])
        guard let operation = Operation(.exists, request, database: key.database) else {
            preconditionFailure("EXISTS is an operation")
        }
        probes[operations.count] = key
        operations.append(operation)
    }

    private func rewind(
        _ reply: ByteSlice,
        to query: BackedListing.Query,
        by keys: [ByteSlice: Presence]
    ) -> ByteSlice {
        let parts = reply.decoded.elements
        let present = keys.filter { $0.value.atListing }.keys
        guard let pattern = query.pattern else {
            let change = present.count - keys.values.count { $0.atEnd }
            return RESPWriter.encode {
                $0.array(1)
                $0.integer(Int64(change) + (parts.first?.integer ?? 0))
            }
        }
        let (glob, isScan) = (Glob(pattern), query.scan != nil && parts.count == 3)
        let next: Int64 = isScan ? parts[0].integer ?? 0 : 0
        var listed = (isScan ? parts[2].elements : parts).compactMap(\.bytes).filter {
            keys[$0] == nil
        }
        listed += present.filter { glob.matches($0) && query.covers($0, before: next) }.sorted()
        return RESPWriter.encode {
            if isScan {
                $0.array(3)
                $0.integer(next)
                $0.integer(parts[1].integer ?? 0)
            }
            $0.bulks(listed)
        }
    }
}
