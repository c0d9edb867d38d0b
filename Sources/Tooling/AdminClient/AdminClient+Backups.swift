public import MartletBackup
public import MartletClientCore
public import MartletResources
internal import NIOHTTP1

// Backups and restores, which need a cluster admin.
extension AdminClient {
    /// Starts a backup, and returns the node that runs it.
    public func startBackup(
        isFull: Bool = false
    ) async throws(AdminError) -> (job: BackupJob, node: Endpoint) {
        try await start(AdminRequest(.POST, "backups").with(["full": isFull]))
    }

    /// Starts a restore, and returns the node that runs it.
    public func startRestore(
        _ restore: RestoreRequest
    ) async throws(AdminError) -> (job: BackupJob, node: Endpoint) {
        try await start(AdminRequest(.POST, "restores").with(restore))
    }

    /// Continues a failed restore, and returns any other job as it is.
    public func resumeBackupJob(
        _ id: String,
        _ consent: RestoreConsent
    ) async throws(AdminError) -> (job: BackupJob, node: Endpoint) {
        try await start(AdminRequest(.POST, "backup-jobs", id, "resume").with(consent))
    }

    public func startVerification(
        of backup: String
    ) async throws(AdminError) -> (job: BackupJob, node: Endpoint) {
        try await start(AdminRequest(.POST, "backups", backup, "verify"))
    }

    public func contents(ofBackup id: String) async throws(AdminError) -> BackupContents {
        try await call(AdminRequest(.GET, "backups", id))
    }

    public func planDeletion(ofBackup id: String) async throws(AdminError) -> LossPlan {
        try await plan(of: AdminRequest(.DELETE, "backups", id, query: ["dry_run": "true"]))
    }

    /// Returns a job's state; other nodes than its own read it from the backup store.
    public func backupJob(_ id: String, on node: Endpoint) async throws(AdminError) -> BackupJob {
        try await send(AdminRequest(.GET, "backup-jobs", id), to: node).decode()
    }

    /// Returns the running and recent jobs of all nodes, oldest first, without their notes and resources.
    public func backupJobs() async throws(AdminError) -> [BackupJob] {
        (try await call(AdminRequest(.GET, "backup-jobs")) as AdminPage<BackupJob>).items
    }

    /// Asks a job to stop, and returns it with a node that can be polled until it has cleaned up.
    public func cancelBackupJob(
        _ id: String
    ) async throws(AdminError) -> (job: BackupJob, node: Endpoint) {
        try await start(AdminRequest(.DELETE, "backup-jobs", id))
    }

    private func start(
        _ request: AdminRequest
    ) async throws(AdminError) -> (job: BackupJob, node: Endpoint) {
        var request = request
        request.isLong = true
        let response = try await send(request)
        return (try response.decode(), response.node)
    }
}
