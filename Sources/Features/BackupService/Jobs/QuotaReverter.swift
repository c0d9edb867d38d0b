internal import MartletBackup
internal import MartletController
internal import MartletModel
internal import MartletNodeClient

/// Lowers the quotas that a restore raised and could not lower again, as after a crash of its node.
struct QuotaReverter {
    /// The store is read at the longer interval, and only if a tenant has such a quota.
    private static let idleInterval = Duration.seconds(2)
    private static let storeInterval = Duration.seconds(60)

    let jobs: BackupJobs

    /// Returns when its task is cancelled.
    func run() async {
        var pause = Self.idleInterval
        while (try? await Task.sleep(for: pause)) != nil {
            pause = (try? await revert()) == false ? Self.idleInterval : Self.storeInterval
        }
    }

    /// Returns false if there was no reason to read the store.
    func revert() async throws -> Bool {
        let kinds = JobStore.QuotaRaise.kinds
        guard let tenants = await jobs.cluster.node.metadata()?.tenancy.tenants,
            tenants.contains(where: { tenant in kinds.contains { tenant.quotas[$0] != nil } })
        else { return false }
        let store = try await jobs.jobStore()
        var busy: Set<UInt64> = []
        for raise in try await store.quotaRaises() {
            // An older raise can only be undone after a newer one.
            if try await jobs.job(raise.job)?.state == .running { busy.insert(raise.tenant) }
            guard !busy.contains(raise.tenant) else { continue }
            try await raise.undo(in: jobs.cluster)
            try await store.forget(raise)
        }
        return true
    }
}
