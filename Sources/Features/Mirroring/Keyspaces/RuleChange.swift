internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletModel

/// Where the store keeps the keys of a prefix.
struct StoreRule: Decodable {
    let prefix: String
    let mode: String

    /// Nil or empty unless the prefix is backed.
    let keyspace: String?

    static func all(in entries: [KeyValue]) -> [StoreRule] {
        entries.compactMap { try? BoundedDecoder().decode(StoreRule.self, from: $0.value.array) }
    }
}

/// The step from the copied rules of the store to the source's, which must take no keys from the target.
struct RuleChange {
    private let source: any KeyspaceAPI
    private let copiedRevision: Int64
    private let copied: [KeyValue]
    private let current: [KeyValue]

    /// `source` and `target` are the keyspaces of rules.
    init(from target: KeyspaceTarget, to source: any KeyspaceAPI) async throws {
        let copied: [KeyValue] = try await target.client.storeRules()
        let current: [KeyValue] = try await source.storeRules()
        (self.source, copiedRevision) = (source, target.checkpoint.revision)
        (self.copied, self.current) = (copied, current)
    }

    /// The keyspaces that now back keys which the target has elsewhere.
    var receivingKeyspaces: [String] {
        let old: [StoreRule] = StoreRule.all(in: copied)
        let new: [StoreRule] = StoreRule.all(in: current)
        func home(of prefix: String, among rules: [StoreRule]) -> StoreRule? {
            rules.filter { prefix.utf8.starts(with: $0.prefix.utf8) }
                .max { $0.prefix.utf8.count < $1.prefix.utf8.count }
        }
        var names: Set<String> = []
        for rule in old + new {
            guard let former = home(of: rule.prefix, among: old), former.mode != "volatile",
                let name = home(of: rule.prefix, among: new)?.keyspace, !name.isEmpty,
                name != former.keyspace
            else { continue }
            names.insert(name)
        }
        return names.sorted()
    }

    /// Throws `MirrorError` unless the partitions that leave the rules were moved, with all that their copies have.
    func requireContinuation(at target: ClusterAddress.Port, acceptsUnknown: Bool) async throws {
        guard copiedRevision > 0 else { return }
        let mark: KeyValue? = try await source.range(RangeRequest(key: CacheRule.restoreMarkKey))
            .kvs.first
        if let mark, mark.modRevision > copiedRevision { throw MirrorError.keyspaceRewound }
        let kept: Set<DurablePartition> = Set(Self.partitions(in: current))
        for partition in Self.partitions(in: copied) where !kept.contains(partition) {
            if let continues = try await wasMovedWhole(partition, at: target) {
                guard continues else { throw MirrorError.keyspaceRewound }
            } else if !acceptsUnknown {
                throw MirrorError.storeUnverified
            }
        }
    }

    private static func partitions(in entries: [KeyValue]) -> [DurablePartition] {
        entries.compactMap { CacheRule($0) }.flatMap(\.partitions)
    }

    /// Nil if the source has no record that tells.
    private func wasMovedWhole(
        _ partition: DurablePartition,
        at target: ClusterAddress.Port
    ) async throws -> Bool? {
        let key = ByteSlice("retired/" + String(partition.prefixID, radix: 16))
        let record: ByteSlice =
            try await source.range(RangeRequest(key: key)).kvs.first?.value ?? .empty
        let size: Int = 1 + PartitionEpoch.byteCount
        var epochs: [PartitionEpoch] = []
        for start in stride(from: 0, through: record.count - size, by: size)
        where Int(record[start]) == partition.index {
            epochs.append(PartitionEpoch(bytes: record[(start + 1)..<(start + size)]))
        }
        do {
            return try await target.withEtcd(keyspace: partition.keyspaceName) {
                (client: any KeyspaceAPI) async throws -> Bool? in
                guard case .copy(let copy) = try await KeyspaceTarget.inspect(client) else {
                    return true
                }
                let revision: Int64 = copy.checkpoint.revision
                guard copy.hasHistory else { return true }
                let copied: [PartitionEpoch] = try await PartitionEpoch.all(on: client)
                return PartitionEpoch.history(epochs, continues: copied, at: revision)
            }
        } catch {
            guard error.failureReason == .notFound else { throw error }
            return true
        }
    }
}
