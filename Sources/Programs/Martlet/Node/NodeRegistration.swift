import NodeSettings
import Controller
import EtcdFront
import Groups
import Model
import PeerWire

/// Tells the cluster who this node is, and its clients who the members are.
///
/// The node's record is proposed to the control group until its image holds it; the image is what
/// clients see of the members.
final class NodeRegistration {
    private let configuration: NodeConfiguration
    private var record: NodeRecord
    private var restingTicks = 0
    private var leader: NodeID?
    private var shown: MetadataImage?

    /// Told once if the cluster takes no node of this version any longer.
    private var onOutdated: (() -> Void)?

    /// Called once if the cluster has topics and this node has no Kafka listener.
    var onMissingKafkaListener: (() -> Void)?

    /// About once a second: an election and a commit take less.
    private static let ticksBetweenProposals = 20

    init(_ configuration: NodeConfiguration, onOutdated: @escaping () -> Void) {
        self.configuration = configuration
        self.onOutdated = onOutdated
        let endpoints = configuration.listeners(of: .kafka).map {
            KafkaEndpoint(name: $0.name, address: "\($0.advertisedAddress)")
        }
        record = NodeRecord(
            id: configuration.id,
            name: configuration.name,
            peerAddress: configuration.peer.map { "\($0)" } ?? "",
            clientURLs: configuration.clientURLs,
            kafkaAddress: endpoints.first?.address ?? "",
            rack: configuration.rack
        )
        // `kafkaAddress` alone describes a single default listener, in a form that every version reads.
        if record.advertisedKafkaEndpoints != endpoints { record.kafkaEndpoints = endpoints }
    }

    /// Proposes the members of a new cluster, first when no client is heard yet.
    ///
    /// A node's proposals keep their order, so whatever its clients ask of the cluster finds members.
    func found(_ shard: Shard) {
        guard configuration.admission == nil, shard.metadata?.isFounded == false else { return }
        shard.propose(.membersFounded(founders))
    }

    func passTick(of shard: Shard, _ front: EtcdFront) {
        restingTicks -= 1
        guard let image = shard.metadata else { return }
        // What could not be said without a leader need not wait for its turn.
        let leader = shard.status(.control)?.leader
        if leader != self.leader {
            self.leader = leader
            restingTicks = 0
        }
        // As far as it was written at the start: later ones need not be told.
        if !record.life.isKnown { record.life = shard.life }
        if restingTicks <= 0 { propose(what: image, lacks: shard) }
        show(image, on: front)
    }

    /// What the front tells of the members, if it has changed.
    func show(_ image: MetadataImage?, on front: EtcdFront) {
        guard let image, image != shown else { return }
        shown = image
        front.cluster = view(of: image)
    }

    private func propose(what image: MetadataImage, lacks shard: Shard) {
        restingTicks = Self.ticksBetweenProposals
        found(shard)
        guard !isOutdated(in: image) else {
            onOutdated?()
            onOutdated = nil
            return
        }
        if record.kafkaAddress.isEmpty, !image.topics.isEmpty {
            onMissingKafkaListener?()
            onMissingKafkaListener = nil
        }
        guard let leader else { return }
        let isLeader = leader == configuration.id
        if image.node(configuration.id)?.describesAs(record) != true {
            shard.propose(.nodeRegistered(record))
        }
        if image.keyspace(named: KeyspaceName.ofDefault) == nil, isLeader {
            shard.propose(.keyspaceCreated(KeyspaceName.ofDefault))
        }
    }

    /// Whether this node would wait for ever to be known to the others.
    ///
    /// One that is known, and was put back to an older version, goes on until it meets what it does not
    /// understand: that way all nodes can go back from a version that turns out to be bad.
    func isOutdated(in image: MetadataImage) -> Bool {
        image.node(record.id) == nil && !image.takes(record.level, of: record.id)
    }

    /// Who belonged to the cluster when it began, by this node's settings.
    private var founders: [MemberRecord] {
        configuration.members.map { MemberRecord(id: $0.id, peerURLs: peerURLs(of: $0)) }
    }

    private func peerURLs(of member: NodeConfiguration.Member) -> [String] {
        let scheme = configuration.peerTLS == nil ? "http" : "https"
        return member.peer.map { ["\(scheme)://\($0)"] } ?? []
    }

    /// What clients are told: every member of the configuration, with what it said of itself.
    func view(of image: MetadataImage?) -> ClusterView {
        let members =
            image.flatMap { $0.isFounded ? $0.members : nil }
            ?? (configuration.admission == nil ? founders : [])
        let shown = members.map { member in
            let known = image?.node(member.id) ?? (member.id == record.id ? record : nil)
            return ClusterView.Member(
                id: member.id,
                name: known?.name ?? name(of: member.id),
                peerURLs: member.peerURLs,
                clientURLs: known?.clientURLs ?? [],
                isLearner: member.isLearner
            )
        }
        return ClusterView(cluster: configuration.cluster, members: shown)
    }

    /// The answer to a joining node; nil until this node has the cluster's metadata.
    func roster(of shard: Shard) -> MemberRoster? {
        guard let image = shard.metadata, image.isFounded, let status = shard.status(.control)
        else { return nil }
        let members = view(of: image).members.map {
            MemberRoster.Member(id: $0.id, name: $0.name, peerURL: $0.peerURLs.first ?? "")
        }
        return MemberRoster(appliedIndex: status.appliedIndex, members: members)
    }

    /// A founder has its name from the settings; who was added has none until it has started.
    private func name(of member: NodeID) -> String {
        configuration.members.first { $0.id == member }?.name ?? ""
    }
}
