internal import MartletController
internal import MartletModel
internal import MartletStorage

/// Keeps commands out of the logs until every node can apply them (docs/design/upgrades.md).
final class FeatureGate {
    /// What a node needs in order to register or to leave; every release can apply these.
    private static let registrationKinds: [CommandKind] = [
        .foundMembers, .updateMember, .registerNode, .removeMember,
    ]

    private let engine: ReplicationEngine
    private let cluster: ClusterState
    private let requests: ControlRequests
    private let catalog: CommandCatalog

    /// The level of this node's version.
    private let ownLevel: FeatureLevel

    init(
        _ engine: ReplicationEngine,
        cluster: ClusterState,
        requests: ControlRequests,
        catalog: CommandCatalog,
        level: FeatureLevel
    ) {
        self.engine = engine
        self.cluster = cluster
        self.requests = requests
        self.catalog = catalog
        ownLevel = level
    }

    func support(for payload: ByteSlice) -> CommandSupport {
        if cluster.awaitsUpgrade, !isRegistration(payload) { return .awaitingUpgrade }
        let level = level(of: payload)
        guard level > .previousRelease else { return .supported }
        guard cluster.knowsAllNodes else { return .undetermined }
        return level > cluster.commonLevel ? .unsupported : .supported
    }

    func canApply(_ payload: ByteSlice) -> Bool { level(of: payload) <= ownLevel }

    /// On the home shard, recomputes the common level after the metadata or the peers have changed.
    func update() {
        let image = cluster.image
        let level = image.level(amongPeers: cluster.peers)
        cluster.local.commonLevel = min(max(level ?? ownLevel, .previousRelease), ownLevel)
        cluster.local.isRegistered = image.hasStarted(engine.context.node)
        let awaitsUpgrade = image.level ?? .previousRelease < .previousRelease
        if exchange(&cluster.local.awaitsUpgrade, with: awaitsUpgrade), !awaitsUpgrade {
            releaseQueuedCommands()
        }
        if !cluster.knowsAllNodes, image.haveAllStarted { learnAllNodes() }
    }

    /// On the home shard, makes sure once after the start that no older node is missing from the metadata.
    ///
    /// A node that joins later is never older than all the others.
    func tick() {
        let interval = UInt64(engine.context.settings.requestTimeoutTicks)
        guard !cluster.knowsAllNodes, engine.context.tick.number % interval == 1 else { return }
        requests.readControl { [unowned self] in if $0 == .readable { learnAllNodes() } }
    }

    /// Resubmits the commands that waited for `knowsAllNodes`, or for the end of `awaitsUpgrade`.
    func releaseQueuedCommands() {
        for replica in engine.replicas where replica.openProposalCount > 0 {
            engine.replicas.touch(replica)
        }
    }

    private func learnAllNodes() {
        guard !cluster.knowsAllNodes else { return }
        cluster.local.knowsAllNodes = true
        releaseQueuedCommands()
    }

    private func isRegistration(_ payload: ByteSlice) -> Bool {
        !payload.isEmpty && Self.registrationKinds.contains(CommandHeader.kind(payload[0]))
    }

    /// An unknown kind belongs to a level above the newest.
    private func level(of payload: ByteSlice) -> FeatureLevel {
        guard !payload.isEmpty else { return .previousRelease }
        let level = catalog[CommandHeader.kind(payload[0])] ?? FeatureLevel.newest.next
        return CommandHeader.hasPrefixes(payload) ? max(level, .safeDefaults) : level
    }
}
