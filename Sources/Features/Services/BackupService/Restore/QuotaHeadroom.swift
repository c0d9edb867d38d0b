internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletModel
internal import MartletOperations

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
        // A keyspace that is replaced has a copy on its way to the trash.
        let keyspaces = tenant.keyspaces.count {
            image.trashRetention != nil || image.keyspace(named: tenant.qualify($0.name)) == nil
        }
        let counts: [(QuotaKind, used: Int, added: Int)] = [
            (.partitions, image.partitionCount(of: record), partitions),
            (.keyspaces, image.keyspaces(of: record).count, keyspaces),
        ]
        var raise = QuotaRaise(
            job: restorer.job.job.id,
            node: restorer.cluster.nodeID.number,
            tenant: UInt64(record.id.number),
            after: image.clusterSettings
        )
        for (kind, used, added) in counts where added > 0 {
            guard let limit = record.quotas[kind], limit < used + added else { continue }
            raise.original[kind.name] = limit
            raise.raised[kind.name] = UInt64(used + added)
            restorer.job.note(
                "tenant \(tenant.name): the quota of \(limit) \(kind.name) is raised to "
                    + "\(used + added) for the duration of the restore"
            )
        }
        guard !raise.raised.isEmpty, !restorer.isDryRun else { return try await body() }
        let cluster = restorer.cluster
        var failure: (any Error)?
        do {
            try await cluster.retrying { [raise] in try await raise.apply(in: cluster) }
            try await body()
        } catch {
            failure = error
        }
        await restorer.cleanUp("quotas of tenant \(tenant.name)") { [raise] in
            try await QuotaRaise.undoAll(in: cluster) { $0.settingName == raise.settingName }
        }
        if let failure { throw failure }
    }
}

extension QuotaRaise {
    private static let kinds: [QuotaKind] = [.partitions, .keyspaces]

    fileprivate func apply(in cluster: ClusterAccess) async throws {
        try await cluster.setHidden(settingName, to: settingValue())
        try await change(from: original, to: raised, in: cluster)
    }

    /// Undoes the raises that have ended, except under a newer one of their tenant that has not.
    static func undoAll(
        in cluster: ClusterAccess,
        hasEnded: (QuotaRaise) async -> Bool
    ) async throws {
        var busy: Set<UInt64> = []
        for raise in all(in: try await cluster.metadata().clusterSettings) {
            if await !hasEnded(raise) { busy.insert(raise.tenant) }
            guard !busy.contains(raise.tenant) else { continue }
            try await raise.change(from: raise.raised, to: raise.original, in: cluster)
            try await cluster.setHidden(raise.settingName, to: nil)
        }
    }

    /// Leaves a quota alone that an admin has changed in the meantime.
    private func change(
        from old: [String: UInt64],
        to new: [String: UInt64],
        in cluster: ClusterAccess
    ) async throws {
        let tenants = try await cluster.metadata().tenancy.tenants
        guard let record = tenants.first(where: { $0.id.number == tenant }) else { return }
        let limits = Self.kinds.filter { record.quotas[$0] == old[$0.name] }.compactMap { kind in
            new[kind.name].map { QuotaLimit(name: kind.name, value: $0) }
        }
        guard !limits.isEmpty else { return }
        _ = try await cluster.client().perform(
            SetQuotasRequest(tenant: record.name, limits: limits)
        )
    }
}
