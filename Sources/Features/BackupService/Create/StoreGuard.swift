internal import MartletBackup
internal import MartletController
internal import MartletModel
internal import MartletTelemetry

/// Tells the cluster's backup store from whatever else is at its location, such as an empty mount point.
///
/// The first backup to a location writes a random ID to the store and to a hidden cluster setting.
struct StoreGuard {
    private static let attemptsMax = 60
    private static let retryPause = Duration.milliseconds(500)

    let cluster: ClusterAccess
    let repository: BackupRepository
    let log: Log

    /// Throws if the store is not the one that was at its location before; returns notes on a new location.
    func verify() async throws -> [String] {
        let proposed = String(UInt64.random(in: (1 << 63)...UInt64.max), radix: 16)
        var notes = ["\(repository.location) is now known as this cluster's backup store"]
        for attempt in 0..<Self.attemptsMax {
            let image = try await cluster.metadata()
            // Older nodes would neither hide the setting nor keep it.
            guard image.identity != nil else { return try checkMount() }
            let known = KnownStores(image.clusterSettings.byName)
            if let id = known.identity(of: repository) {
                guard try await repository.hasIdentity(id) else { throw wrongStore(id) }
                return id == proposed ? notes : []
            }
            if attempt == 0 {
                notes += try checkMount()
                try await repository.addIdentity(proposed)
            }
            let setting = TopicSetting(
                name: KnownStores.setting,
                value: known.adding(proposed, for: repository)
            )
            cluster.propose(ClusterConfigChange(settings: [setting]))
            try await Task.sleep(for: attempt == 0 ? Self.retryPause / 10 : Self.retryPause)
        }
        throw BackupError(
            failure: "the cluster did not record the backup store's identity",
            cause: "it cannot change its metadata",
            fix: "check the cluster, and try again: martlet cluster health"
        )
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
            throw BackupError(
                failure: "the volume of \(repository.location) is not mounted",
                cause: "/etc/fstab lists \(point), but nothing is mounted there",
                fix: "mount it on every node, or mark an unused entry as noauto"
            )
        }
    }

    private func wrongStore(_ id: String) -> BackupError {
        BackupError(
            failure: "\(repository.location) is not the store of this cluster's earlier backups",
            cause: "it lacks the identity \(id): a mount is missing, or the store was emptied",
            fix: "mount it on every node; if it is lost for good, run 'martlet backup adopt \(id)' "
                + "with the new one as --object-store"
        )
    }
}
