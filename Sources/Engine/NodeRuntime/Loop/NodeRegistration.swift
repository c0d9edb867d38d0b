internal import MartletController
internal import MartletGroups
internal import MartletModel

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
        // A node that has joined has another ID than the one that its settings derive from its name.
        let own = settings.initialMembers.first {
            $0.id == settings.record.id || $0.name == settings.record.name
        }
        peerURLs = own?.peerURLs ?? []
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
        if !record.watermark.isKnown { record.watermark = shard.watermark }
        guard ticksUntilDue <= 0, let image = shard.metadata else { return nil }
        ticksUntilDue = Self.ticksBetweenProposals
        proposeFounders(to: shard)
        guard !isOutdated(in: image) else { return firstReport(of: .outdated) }
        // Only current metadata tells a node that joins whether it may stay.
        let cluster = shard.controlPlane.cluster
        if founders.isEmpty, !image.hasStarted(record.id),
            cluster.readiness != .current || cluster.awaitsUpgrade
        {
            if shard.controlPlane.upgrade.leaveIfTooOld() { return firstReport(of: .clusterTooOld) }
            ticksUntilDue = 0
            return nil
        }
        // The registration comes second, because it replaces the evidence of a changed address.
        let hasMoved = hasLeftRecordedAddress(in: image)
        if leader != nil, !cluster.isReplaying {
            proposeAddress(to: shard, image, hasMoved: hasMoved)
            if !hasMoved { proposeSecureScheme(to: shard, image) }
        }
        if leader != nil, !hasMoved, let level = shard.controlPlane.upgrade.levelToRegister {
            var record = record
            record.level = min(record.level, level)
            if image.node(record.id)?.describesAs(record) != true {
                shard.propose(.nodeRegistered(record))
            }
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

    /// Whether the member's address is the one that it listened on before, and the settings name another.
    ///
    /// Any other recorded address, such as a proxy's, is an operator's choice and stays.
    private func hasLeftRecordedAddress(in image: MetadataImage) -> Bool {
        guard let former = image.node(record.id)?.peerAddress, former != record.peerAddress,
            let recorded = image.member(record.id)?.peerURLs.first.flatMap(PeerURL.init),
            let configured = peerURLs.first.flatMap(PeerURL.init)
        else { return false }
        return recorded == PeerURL("http://\(former)") && configured != recorded
            && configured == PeerURL("http://\(record.peerAddress)")
            && configured.host != "0.0.0.0" && configured.host != "::"
    }

    /// Records a new address, or the first of a node that founded its cluster without one.
    private func proposeAddress(to shard: Shard, _ image: MetadataImage, hasMoved: Bool) {
        guard hasMoved || !peerURLs.isEmpty && image.member(record.id)?.peerURLs.isEmpty == true
        else { return }
        // Members that have swapped addresses each give up their own first.
        let isTaken = image.members.contains {
            $0.id != record.id && $0.peerURLs.contains(where: peerURLs.contains)
        }
        if hasMoved || !isTaken {
            shard.propose(.memberUpdated(record.id, peerURLs: isTaken ? [] : peerURLs))
        }
    }

    /// Corrects the URL of a member that was added before peer TLS was turned on.
    private func proposeSecureScheme(to shard: Shard, _ image: MetadataImage) {
        guard let configured = peerURLs.first, configured.hasPrefix("https://"),
            image.member(record.id)?.peerURLs == ["http" + configured.dropFirst("https".count)]
        else { return }
        shard.propose(.memberUpdated(record.id, peerURLs: [configured]))
    }

    private mutating func firstReport(of event: RuntimeEvent) -> RuntimeEvent? {
        guard !reported.contains(event) else { return nil }
        reported.append(event)
        return event
    }
}
