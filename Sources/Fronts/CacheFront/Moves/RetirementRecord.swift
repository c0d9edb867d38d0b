internal import MartletCacheStore
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletModel
internal import MartletOperations

/// The epochs of the partitions that a move replaces, by which a mirror knows that the move had its copy's writes.
///
/// It is stored under `retired/ID` with the rules: for each epoch, the partition's index and the row's key
/// without its tag.
enum RetirementRecord {
    private static let keys: Range<ByteSlice> = "retired/"..<"retired0"
    private static let countMax: Int = 64

    /// The writes that accompany the switch; the move must have written to its sources.
    static func writes(
        for move: PrefixMove,
        of tenant: TenantID,
        in keyspace: SystemKeyspace
    ) async throws -> [RequestOp] {
        guard let prefix = move.sources.first(where: { $0.isAt(move.prefix) })?.durable else {
            return []
        }
        return try await keyspace.read(as: .maintenance(in: tenant), from: "") {
            try await writes(retiring: prefix, on: $0)
        } ?? []
    }

    private static func writes(
        retiring prefix: DurablePrefix,
        on rules: any KeyspaceAPI
    ) async throws -> [RequestOp] {
        func names(in range: Range<ByteSlice>, of keyspace: String?) async throws -> [KeyValue] {
            let request = RangeRequest(
                key: range.lowerBound,
                rangeEnd: range.upperBound,
                keysOnly: true
            )
            return try await rules.call(request, keyspace: keyspace).kvs
        }
        var value: [UInt8] = []
        for partition in prefix.partitions {
            for row in try await names(in: HistoryRows.epochKeys, of: partition.keyspaceName) {
                value.append(UInt8(partition.index))
                value.append(contentsOf: row.key.array.dropFirst())
            }
        }
        let key = ByteSlice(keys.lowerBound.text + String(prefix.id, radix: 16))
        let others: [KeyValue] = try await names(in: keys, of: SystemKeyspaceName.cache.rawValue)
            .filter { $0.key != key }
        var writes = [
            RequestOp(request: .requestPut(PutRequest(key: key, value: ByteSlice(value))))
        ]
        if others.count >= countMax,
            let oldest = others.min(by: { $0.modRevision < $1.modRevision })
        {
            writes.append(
                RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: oldest.key)))
            )
        }
        return writes
    }
}
