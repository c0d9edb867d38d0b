internal import MartletBackup
internal import MartletController
internal import MartletEnvironment
internal import MartletModel
internal import MartletOperations

/// Lowers the quotas that a restore raised and could not lower again, as after a crash of its node.
struct QuotaReverter {
    private static let interval = Duration.seconds(2)

    let jobs: BackupJobs

    /// Returns when its task is cancelled.
    func run() async {
        while (try? await Runtime.sleep(for: Self.interval)) != nil { try? await revert() }
    }

    /// A restore whose node only seemed down then fails on the quota, and names the items.
    func revert() async throws {
        let cluster = jobs.cluster
        guard let image = await cluster.node.metadata(),
            !QuotaRaise.all(in: image.clusterSettings).isEmpty
        else { return }
        try await QuotaRaise.undoAll(in: cluster) { raise in
            guard raise.node == cluster.nodeID.number else {
                return await cluster.hasLost(NodeID(raise.node))
            }
            let local = await jobs.runner.localJobs
            return !local.contains { $0.id == raise.job && $0.state == .running }
        }
    }
}
