internal import MartletCacheStore
internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletResilience
internal import MartletResources

/// The keyspaces of one durable prefix as of some metadata, and the caller's operations on all of them.
struct PartitionKeyspaces: Sendable {
    /// With the tenant's prefix, in the order of the partitions.
    let names: [String]

    private let prefix: DurablePrefix
    private let tenant: TenantRecord
    private let image: MetadataImage
    private let caller: Caller

    /// Nil unless the rule is durable.
    init?(of rule: PrefixRule?, in tenant: TenantRecord, _ image: MetadataImage, for caller: Caller)
    {
        guard let prefix = rule?.durable else { return nil }
        names = prefix.partitions.map { tenant.qualify($0.keyspaceName) }
        (self.prefix, self.tenant, self.image, self.caller) = (prefix, tenant, image, caller)
    }

    var existing: [KeyspaceRecord] { names.compactMap(image.keyspace(named:)) }
    var missing: [String] { names.filter { image.keyspace(named: $0) == nil } }

    /// The latest deletion of each missing partition that is in the trash.
    var trashed: [TrashItem] {
        let items = image.trash.items(of: tenant).filter { $0.deletion.kind == .keyspace }
        let latest = Dictionary(items.map { ($0.deletion.name, $0) }) { $1 }
        return missing.compactMap { latest[$0] }
    }

    /// Whether any partition exists or can be restored.
    var hasRemains: Bool { !existing.isEmpty || !trashed.isEmpty }

    /// Whether a partition with this ID lies beyond the count, which must then be wrong.
    var hasExtraPartition: Bool {
        image.keyspaces(of: tenant, includingDeleted: true).compactMap(\.partition)
            .contains { $0.prefixID == prefix.id && $0.index >= names.count }
    }

    /// Nil if a partition did not answer.
    func byteCount() async throws -> Int64? {
        let summaries = try await caller.node.summaries(of: existing.map { ($0, $0.name) })
        let sizes = summaries.compactMap(\.knownBytes)
        return sizes.count == summaries.count ? sizes.reduce(0, +) : nil
    }

    func checkCreation(_ policy: KeyspacePolicy) async throws {
        try await perform(CreateKeyspace(names[0], policy: policy), on: names[0], isDryRun: true)
        let used = image.keyspaces(of: tenant).count {
            !KeyspaceName.isOfService(TenantName.localName(of: $0.name))
        }
        guard let limit = tenant.quotas[.keyspaces], used + names.count > limit else { return }
        throw APIError(
            .conflict,
            "each of the \(names.count) partitions counts as a keyspace, and the tenant has \(used) of "
                + "its quota of \(limit): choose fewer partitions, or have the quota raised"
        )
    }

    func create(_ policy: KeyspacePolicy) async throws {
        for name in names { try await perform(CreateKeyspace(name, policy: policy), on: name) }
    }

    /// Permanently drops partitions that no rule uses; `doctor` names any that remain.
    static func discard(_ prefix: DurablePrefix, of id: TenantID, on node: LocalNode) async {
        let client = node.client(
            as: .maintenance(in: .default),
            from: SessionPeer(host: "", isLoopback: false)
        )
        try? await Retry.run(for: .seconds(30), while: { (_: any Error) in !Task.isCancelled }) {
            let image = try await node.currentMetadata()
            guard let tenant = image.tenancy[id] else { return }
            let names = prefix.partitions.map { tenant.qualify($0.keyspaceName) }
            for name in names where image.keyspace(named: name) != nil {
                _ = try await client.perform(prefix.step(DropKeyspaceRequest(name: name), on: name))
            }
            for item in try await node.currentMetadata().trash.items(of: tenant)
            where item.deletion.kind == .keyspace && names.contains(item.deletion.name) {
                _ = try await client.perform(
                    prefix.step(PurgeTrashRequest(id: item.id.number), on: item.deletion.name)
                )
            }
        }
    }

    /// The first partition comes last: it stands for all, so it must not hide an unfinished change.
    func place(as wanted: CachePrefixResource, isDryRun: Bool) async throws {
        guard wanted.hasPlacement else { return }
        for record in isDryRun ? Array(existing.prefix(1)) : existing.reversed() {
            let request = wanted.partition.update(of: record.name)
            try await perform(request, on: record.name, isDryRun: isDryRun)
        }
    }

    func drop(isDryRun: Bool) async throws {
        for name in existing.map(\.name) {
            try await perform(DropKeyspaceRequest(name: name), on: name, isDryRun: isDryRun)
        }
    }

    func restore(isDryRun: Bool) async throws {
        for item in trashed {
            try await perform(
                RestoreTrashRequest(id: item.id.number, dryRun: isDryRun),
                on: item.deletion.name
            )
        }
    }

    /// One request makes hundreds of changes, which must not fail at the caller's request quota.
    private func perform(
        _ operation: some AdminOperation,
        on name: String,
        isDryRun: Bool = false
    ) async throws {
        try await Retry.run(
            for: .seconds(10),
            backoff: .constant(.milliseconds(100)),
            while: { (error: any Error) in error.failureReason == .throttled }
        ) {
            if isDryRun { return try await caller.client.perform(DryRun(operation)) }
            _ = try await caller.client.perform(prefix.step(operation, on: name))
        }
    }
}

extension DurablePrefix {
    /// An operation on the partition with this stored name, which the audit log shows with the prefix.
    fileprivate func step<Operation: AdminOperation>(
        _ operation: Operation,
        on name: String
    ) -> Retitled<Operation> {
        let title: String = KeyspaceName.title(of: name)
            .replacing(DurablePartition.title(ofPrefix: id), with: "cache prefix '\(bytes.text)'")
        return Retitled(operation, as: title)
    }
}
