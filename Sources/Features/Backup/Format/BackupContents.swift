internal import FoundationEssentials
internal import MartletController

/// The tenants, topics, keyspaces and durable prefixes of a backup, as the admin API shows them.
public struct BackupContents: Codable, Sendable {
    public struct Item: Codable, Sendable {
        public let kind: String
        public let name: String
        public var bytes: Int?
        public var partitions: Int?

        /// The groups that have offsets in a topic.
        public var groups: Int?

        /// Why it is not in the backup; for a tenant, what the copy of its topics lacks.
        public var omitted: String?
    }

    public let id: String
    public let createdMs: Int64
    public private(set) var items: [Item] = []

    public init(_ reader: BackupReader) async throws {
        (id, createdMs) = (reader.manifest.summary.id, reader.manifest.summary.created)
        let catalog = try await reader.catalog { offsets in
            Set(offsets.map(\.topic)).map {
                BackupCatalog.GroupOffset(topic: $0, partition: 0, offset: 0, metadata: Data())
            }
        }
        for tenant in catalog.tenants {
            items.append(Item(kind: "tenant", name: tenant.name, omitted: tenant.cutWarning))
            items += tenant.keyspacesOutsidePrefixes.map {
                Item(
                    kind: "keyspace",
                    name: tenant.qualify($0.name),
                    bytes: reader.size(of: $0.chunks)
                )
            }
            items += (tenant.durablePrefixes ?? []).map {
                Item(
                    kind: RestoreRequest.prefixKind,
                    name: "\(tenant.name)/\($0.prefix)",
                    bytes: reader.size(of: tenant.keyspaces(of: $0).flatMap(\.chunks)),
                    partitions: $0.partitions.count
                )
            }
            var groups: [String: Int] = [:]
            for group in tenant.groups + (tenant.shareGroups ?? []) {
                for topic in Set(group.offsets.map(\.topic)) { groups[topic, default: 0] += 1 }
            }
            items += tenant.topics.map {
                Item(
                    kind: "topic",
                    name: tenant.qualify($0.name),
                    bytes: reader.size(of: $0.partitions.flatMap(\.chunks)),
                    partitions: $0.partitions.count,
                    groups: groups[$0.name] ?? 0
                )
            }
            items += (tenant.omitted ?? []).map {
                let kind = String($0.prefix { $0 != " " })
                return Item(
                    kind: kind,
                    name: String($0.dropFirst(kind.count + 1)),
                    omitted: tenant.reason(forOmitting: $0)
                )
            }
        }
    }
}

// The names of items, as jobs list them.
extension BackupCatalog.Tenant {
    public func item(_ topic: BackupCatalog.Topic) -> String { "topic \(qualify(topic.name))" }

    public func item(_ keyspace: BackupCatalog.Keyspace) -> String {
        let partition = DurablePartition(keyspaceName: keyspace.name)
        guard let partition, let rule = rule(of: partition) else {
            return "keyspace \(qualify(keyspace.name))"
        }
        return "partition \(partition.index) of \(item(rule))"
    }

    /// Listings show a durable prefix in the place of its partitions.
    public var keyspacesOutsidePrefixes: [BackupCatalog.Keyspace] {
        keyspaces.filter { DurablePartition(keyspaceName: $0.name).flatMap(rule(of:)) == nil }
    }

    private func rule(of partition: DurablePartition) -> CacheRule? {
        durablePrefixes?.first { $0.partitions.first == partition.sibling(0) }
    }

    /// A prefix can contain a slash, so its tenant is always named.
    public func item(_ rule: CacheRule) -> String {
        "\(RestoreRequest.prefixKind) \(name)/\(rule.prefix)"
    }

    /// Those of a durable prefix's partitions that the backup has.
    public func keyspaces(of rule: CacheRule) -> [BackupCatalog.Keyspace] {
        let names = Set(rule.partitions.map(\.keyspaceName))
        return keyspaces.filter { names.contains($0.name) }
    }

    public var items: [String] {
        let prefixes: [String] = (durablePrefixes ?? []).map { item($0) }
        return prefixes + topics.map { item($0) } + keyspaces.map { item($0) }
    }

    public func reason(forOmitting item: String) -> String {
        unavailable?[item].map { "it could not be read: \($0)" }
            ?? "its restore or import was unfinished"
    }

    /// A sentence about each resource that is left out.
    public var omissions: [String] {
        (omitted ?? []).map { "\($0) is left out, because \(reason(forOmitting: $0))" }
            + [cutWarning].compactMap(\.self)
    }

    /// What could not be read, and so makes the backup incomplete.
    public var lacking: [String] {
        let cut = "a consistent state of the transactions and groups of tenant \(name)"
        return (unavailable?.keys.sorted() ?? []) + (inconsistency == nil ? [] : [cut])
    }

    fileprivate var cutWarning: String? {
        inconsistency.map { "parts of transactions, and group offsets, may be missing: \($0)" }
    }
}

extension BackupCatalog {
    /// Each tenant, followed by its keyspaces, topics and durable prefixes.
    public var resources: [String] {
        tenants.flatMap { (tenant) -> [String] in
            let keyspaces: [String] = tenant.keyspacesOutsidePrefixes.map { tenant.item($0) }
            let topics: [String] = tenant.topics.map { tenant.item($0) }
            let prefixes: [String] = (tenant.durablePrefixes ?? []).map { tenant.item($0) }
            return ["tenant \(tenant.name)"] + keyspaces + topics + prefixes
        }
    }
}
