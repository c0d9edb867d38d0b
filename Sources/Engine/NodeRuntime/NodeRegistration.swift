internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletSessions

/// Proposes this node's record to the control group until the cluster's metadata contains it.
///
/// It also proposes what a new cluster lacks: its founding members and the default keyspace.
struct NodeRegistration {
    /// About a second, which is longer than an election and a commit take.
    private static let ticksBetweenProposals = 20

    private let founders: [MemberRecord]
    private let peerURLs: [String]
    private var record: NodeRecord
    private var ticksUntilDue = 0
    private var leader: NodeID?
    private var reported: [RuntimeEvent] = []

    init(_ settings: RuntimeSettings) {
        founders = settings.founders
        peerURLs = settings.initialMembers.first { $0.id == settings.record.id }?.peerURLs ?? []
        record = settings.record
    }

    /// Proposes the members of a new cluster; call it before any client can connect.
    ///
    /// A node's proposals keep their order, so its clients' requests find the members in place.
    func proposeFounders(to shard: Shard) {
        guard !founders.isEmpty, shard.metadata?.isFounded == false else { return }
        shard.propose(.membersFounded(founders))
    }

    /// Proposes what is missing when that is due; returns a problem the first time it is found.
    mutating func tick(_ shard: Shard) -> RuntimeEvent? {
        ticksUntilDue -= 1
        let currentLeader = shard.status(.control)?.leader
        // A proposal that lacked a leader is retried as soon as there is one.
        if currentLeader != leader { (leader, ticksUntilDue) = (currentLeader, 0) }
        // The record states how far the journal was at startup; later batches are not registered.
        if !record.life.isKnown { record.life = shard.life }
        guard ticksUntilDue <= 0, let image = shard.metadata else { return nil }
        ticksUntilDue = Self.ticksBetweenProposals
        proposeFounders(to: shard)
        guard !isOutdated(in: image) else { return firstReport(of: .outdated) }
        if leader != nil, let level = shard.controlPlane.upgrade.levelToRegister {
            var record = record
            record.level = min(record.level, level)
            if image.node(record.id)?.describesAs(record) != true {
                shard.propose(.nodeRegistered(record))
            }
        }
        // A node that founded its cluster without a peer address has been restarted with one.
        if leader != nil, !peerURLs.isEmpty, image.member(record.id)?.peerURLs.isEmpty == true,
            !shard.controlPlane.cluster.isReplaying
        {
            shard.propose(.memberUpdated(record.id, peerURLs: peerURLs))
        }
        if leader == record.id, image.keyspace(named: KeyspaceName.ofDefault) == nil {
            shard.propose(.keyspaceCreated(KeyspaceName.ofDefault))
        }
        let lacksListener = record.kafkaAddress.isEmpty && !image.topics.isEmpty
        return lacksListener ? firstReport(of: .kafkaListenerMissing) : nil
    }

    /// Whether the cluster would never accept this node's record.
    ///
    /// A registered node that was downgraded runs until it meets a command that it does not know, so
    /// that all nodes can be rolled back from a bad version.
    func isOutdated(in image: MetadataImage) -> Bool {
        image.node(record.id) == nil && !image.takes(record.level, of: record.id)
    }

    private mutating func firstReport(of event: RuntimeEvent) -> RuntimeEvent? {
        guard !reported.contains(event) else { return nil }
        reported.append(event)
        return event
    }
}
