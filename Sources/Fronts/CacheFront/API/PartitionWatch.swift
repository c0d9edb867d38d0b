internal import MartletCacheStore
public import MartletController
internal import MartletOperations

/// Finds the partitions that a durable prefix lacks, and those that no prefix uses.
public struct PartitionWatch: Sendable {
    public struct Finding: Sendable, Hashable {
        public let tenant: String
        public let id: String

        /// Nil if the partitions exist and have no prefix.
        public let prefix: String?
        public let indexes: [Int]
    }

    private var previous: Set<Finding> = []

    public init() {}

    /// Returns only what the previous call has found too, since a prefix's change passes through both states.
    public mutating func poll(_ node: CacheNode, in image: MetadataImage) async -> [Finding] {
        var found: [Finding] = []
        for tenant in image.tenancy.tenants {
            var view = PrefixView()
            if image.keyspace(named: tenant.qualify(SystemKeyspaceName.cache.rawValue)) != nil {
                guard let snapshot = await node.views?.loaded(of: tenant.id) else { continue }
                view = snapshot.view
            }
            // The tenant's next command adopts the default partition, and a move has partitions without a rule.
            let due = DefaultRule(among: view.rules, of: tenant, in: image)?.rule?.durable?.id
            let pending = [due].compactMap(\.self) + (view.layout.move?.partitionIDs ?? [])
            let existing = image.keyspaces(of: tenant).compactMap(\.partition)
            found += Self.compare(view.rules, with: existing, of: tenant.name).filter { finding in
                finding.prefix != nil || !pending.contains { String($0, radix: 16) == finding.id }
            }
        }
        defer { previous = Set(found) }
        return found.filter(previous.contains)
    }

    private static func compare(
        _ rules: [PrefixRule],
        with existing: [DurablePartition],
        of tenant: String
    ) -> [Finding] {
        func finding(_ prefix: String?, _ partitions: [DurablePartition]) -> Finding? {
            partitions.first.map {
                let id = String($0.prefixID, radix: 16)
                return Finding(
                    tenant: tenant,
                    id: id,
                    prefix: prefix,
                    indexes: partitions.map(\.index).sorted()
                )
            }
        }
        var unused = Set(existing)
        let missing = rules.compactMap { rule in
            finding(rule.prefix, rule.durable?.partitions.filter { unused.remove($0) == nil } ?? [])
        }
        // Only one fix is shown, and the default partition is adopted once the others have their prefixes.
        if unused.count > 1 { unused.remove(.ofDefault) }
        let orphans = Dictionary(grouping: existing.filter(unused.contains), by: \.prefixID)
        return missing + orphans.valuesByKey.compactMap { finding(nil, $0) }
    }
}
