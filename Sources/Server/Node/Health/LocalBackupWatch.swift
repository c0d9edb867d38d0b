internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletOperations

/// Records in the metadata that this node's data directory has backups, for a removal while it is down.
///
/// Only a node without peers backs up there, so one without such backups looks once after it gains a peer.
struct LocalBackupWatch: Sendable {
    private static let interval = Duration.seconds(2)

    /// The time between two looks while the backups are recorded.
    private static let recheckInterval = Duration.seconds(60)

    let configuration: NodeConfiguration
    let node: LocalNode
    let runtime: NodeRuntime

    /// Returns when its task is cancelled.
    func run() async {
        let (name, own) = (InternalSetting.localBackupsNode, configuration.id.hex)
        var nextLook: ContinuousClock.Instant? = .now
        while (try? await Task.sleep(for: Self.interval)) != nil {
            guard let image = await node.metadata(), image.members.count > 1
            else {
                nextLook = .now
                continue
            }
            guard let due = nextLook, due <= .now else { continue }
            nextLook = .now + Self.recheckInterval
            let marked = image.members.map(\.id.hex).first { $0 == image.clusterSetting(name) }
            guard marked == nil || marked == own,
                let hasBackups = try? await NodeStores(configuration).hasLocalBackups()
            else { continue }
            if hasBackups == (marked == own) {
                if !hasBackups { nextLook = nil }
                continue
            }
            let change =
                hasBackups
                ? ClusterConfigChange(settings: [TopicSetting(name: name, value: own)])
                : ClusterConfigChange(removed: [name])
            runtime.execute(on: .home) { $0.shard.propose(.clusterConfigured(change)) }
            nextLook = .now
        }
    }
}
