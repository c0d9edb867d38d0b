internal import MartletBackup
internal import MartletController
internal import MartletEnvironment
internal import MartletHost
internal import MartletModel
internal import MartletNodeRuntime

/// Tells the cluster's backup store from whatever else is at its location, such as an empty mount point.
///
/// The first backup to a location writes a random ID to the store and to a hidden cluster setting.
struct StoreGuard {
    let cluster: ClusterAccess
    let repository: BackupRepository
    let log: Log

    /// Throws if the store is not the one that was at its location before; returns notes on a new location.
    func verify() async throws -> [String] {
        let image = try await cluster.metadata()
        var id = KnownStores(image.clusterSettings.byName).identity(of: repository)
        var notes: [String] = []
        if id == nil {
            let warnings = try checkMount()
            let proposed = String(Runtime.random(in: (1 << 63)...UInt64.max), radix: 16)
            try await repository.addIdentity(proposed)
            try await cluster.commit("the backup store's identity") { image in
                let known = KnownStores(image.clusterSettings.byName)
                id = known.identity(of: repository)
                let value = known.adding(proposed, for: repository)
                let setting = TopicSetting(name: KnownStores.setting, value: value)
                return id == nil
                    ? [.clusterConfigured(ClusterConfigChange(settings: [setting]))] : []
            }
            if id == proposed {
                notes =
                    ["\(repository.location) is now known as this cluster's backup store"]
                    + warnings
            }
        }
        if let id, try await !repository.hasIdentity(id) { throw wrongStore(id) }
        return notes
    }

    /// Judges a location that has no identity yet, and returns the warnings.
    private func checkMount() throws -> [String] {
        switch try MountTable.verdict(at: repository.location) {
        case .plausible: return []
        case .onRoot:
            log.tell(
                LogRecord(
                    .warn,
                    "the backup store is on the root file system",
                    [.text("location", repository.location)]
                )
            )
            return [
                "\(repository.location) is on the node's root file system: check whether a mount is missing"
            ]
        case .missing(let point):
            throw CLIError(
                failure: "the volume of \(repository.location) is not mounted",
                cause: "/etc/fstab lists \(point), but nothing is mounted there",
                fix: "mount it on every node, or mark an unused entry as noauto"
            )
        }
    }

    private func wrongStore(_ id: String) -> CLIError {
        CLIError(
            failure: "\(repository.location) is not the store of this cluster's earlier backups",
            cause: "it lacks the identity \(id): a mount is missing, or the store was emptied",
            fix: "mount it on every node; if it is lost for good, run 'martlet backup adopt \(id)' "
                + "with the new one as --object-store"
        )
    }
}
