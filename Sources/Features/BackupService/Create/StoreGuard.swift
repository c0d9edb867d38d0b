internal import MartletBackup
internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeClient
internal import MartletNodeRuntime

/// Tells the cluster's backup store from whatever else is at its location, such as an empty mount point.
///
/// The first backup to a location writes a random ID to the store and to a hidden cluster setting.
struct StoreGuard {
    /// Entries `LOCATION-DIGEST:ID`, separated by commas, oldest first.
    private static let setting = "backup.store.ids"
    private static let locationsMax = 16
    private static let attemptsMax = 60
    private static let retryPause = Duration.milliseconds(500)

    let cluster: ClusterAccess
    let repository: BackupRepository

    /// Throws if the store is not the one that was at its location before; returns whether the location is new.
    func verify() async throws -> Bool {
        let prefix = repository.locationDigest + ":"
        let proposed = String(UInt64.random(in: (1 << 63)...UInt64.max), radix: 16)
        for attempt in 0..<Self.attemptsMax {
            let image = try await cluster.metadata()
            // Older nodes would neither hide the setting nor keep it.
            guard image.identity != nil else { return false }
            let stored = image.clusterSettings.byName[Self.setting] ?? ""
            let entries = stored.split(separator: ",").map(String.init)
            if let entry = entries.first(where: { $0.hasPrefix(prefix) }) {
                let id = String(entry.dropFirst(prefix.count))
                guard try await repository.hasIdentity(id) else { throw wrongStore(id) }
                return id == proposed
            }
            if attempt == 0 { try await repository.addIdentity(proposed) }
            propose(Array(entries.suffix(Self.locationsMax - 1)) + [prefix + proposed])
            try await Task.sleep(for: attempt == 0 ? Self.retryPause / 10 : Self.retryPause)
        }
        throw BackupError(
            failure: "the cluster did not record the backup store's identity",
            cause: "it cannot change its metadata",
            fix: "check the cluster, and try again: martlet cluster health"
        )
    }

    private func propose(_ entries: [String]) {
        let setting = TopicSetting(name: Self.setting, value: entries.joined(separator: ","))
        cluster.runtime.execute(on: .home) { home in
            home.shard.propose(.clusterConfigured(ClusterConfigChange(settings: [setting])))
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
