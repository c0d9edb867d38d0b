internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletKeyspaceModel

/// Raises an existing tenant's quotas of partitions and keyspaces while its resources are created.
///
/// A quota can be lowered below what a tenant has, so a backup may hold more than the quota admits.
struct QuotaHeadroom: Sendable {
    let restorer: Restorer
    let tenant: BackupCatalog.Tenant

    func during(_ body: () async throws -> Void) async throws {
        let image = try await restorer.cluster.metadata()
        guard let record = image.tenancy[name: tenant.name] else { return try await body() }
        let partitions = tenant.topics.reduce(0) { $0 + $1.partitions.count }
        let keyspaces = tenant.keyspaces.count {
            image.keyspace(named: tenant.qualify($0.name)) == nil
        }
        let counts: [(QuotaKind, used: Int, added: Int)] = [
            (.partitions, image.partitionCount(of: record), partitions),
            (.keyspaces, image.keyspaces(of: record).count, keyspaces),
        ]
        var raised = Quotas()
        for (kind, used, added) in counts where added > 0 {
            guard let limit = record.quotas[kind], limit < used + added else { continue }
            raised[kind] = UInt64(used + added)
            restorer.job.note(
                "tenant \(tenant.name): the quota of \(limit) \(kind.name) is raised to "
                    + "\(used + added) for the duration of the restore"
            )
        }
        guard !raised.isEmpty, !restorer.isDryRun else { return try await body() }
        var failure: (any Error)?
        do {
            try await restorer.cluster.retrying {
                try await change(record, from: record.quotas, to: raised)
            }
            try await body()
        } catch {
            failure = error
        }
        await restorer.cleanUp("quotas of tenant \(tenant.name)") { [raised] in
            try await change(record, from: raised, to: record.quotas)
        }
        if let failure { throw failure }
    }

    /// Leaves a quota alone that an admin has changed in the meantime.
    private func change(_ record: TenantRecord, from old: Quotas, to new: Quotas) async throws {
        let current = try await restorer.cluster.metadata().tenancy[record.id]?.quotas
        let limits = old.kinds.filter { current?[$0] == old[$0] }.compactMap { kind in
            new[kind].map { QuotaLimit(name: kind.name, value: $0) }
        }
        guard !limits.isEmpty else { return }
        _ = try await restorer.cluster.withEtcd {
            try await $0.setQuotas(limits, tenant: record.name)
        }
    }
}
