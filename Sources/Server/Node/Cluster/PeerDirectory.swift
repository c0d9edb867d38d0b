internal import MartletNodeSettings
internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletTransport

/// Keeps connections to whom the shard talks to, at the addresses that the members have now.
final class PeerDirectory {
    private let own: NodeID
    private let firstPeers: [PeerEntry]
    private let transport: PeerTransport?
    private var shown: [PeerAddress] = []

    /// What the addresses were last made from: to parse them with each tick is felt on a node at rest.
    private var source: (metadataVersion: UInt64, peers: [NodeID], removedNodes: [NodeID])?

    /// Writes down who has joined, where the settings name nobody.
    private let noteJoiners: ((String) -> Void)?

    /// More than enough to be found by one of them, and a page of `node.json` holds them.
    private static let joinersNotedMax = 16

    init(
        _ configuration: NodeConfiguration,
        _ transport: PeerTransport?,
        noteJoiners: @escaping (String) -> Void
    ) {
        self.noteJoiners = configuration.foundsAlone ? noteJoiners : nil
        own = configuration.id
        firstPeers = configuration.firstPeers
        self.transport = transport
        shown = firstPeers.map {
            PeerAddress(node: $0.node, host: $0.address.host, port: $0.address.port)
        }
    }

    /// Updates the transport if the shard's peers or their addresses have changed.
    func passTick(of shard: Shard) {
        let current = (shard.metadataVersion, shard.peers, shard.removedNodes)
        if let source, source == current { return }
        let formerRemoved = source?.removedNodes ?? []
        source = current
        transport?.screenPeers(of: shard)
        let image = shard.metadata ?? MetadataImage()
        let peers = shard.peers.compactMap { address(of: $0, image) }
        guard peers != shown || shard.removedNodes != formerRemoved else { return }
        if peers != shown { note(peers) }
        shown = peers
        transport?.connect(to: peers, removed: shard.removedNodes)
    }

    private func note(_ peers: [PeerAddress]) {
        let joiners = peers.prefix(Self.joinersNotedMax).map {
            PeerEntry(node: $0.node, address: Address(host: $0.host, port: $0.port))
        }
        noteJoiners?(JoinedMembership.text(of: joiners))
    }

    /// What the members say goes before what was known at the start.
    private func address(of node: NodeID, _ image: MetadataImage) -> PeerAddress? {
        let urls = image.member(node)?.peerURLs.compactMap(PeerURL.init) ?? []
        if let url = urls.first {
            return PeerAddress(node: node, host: url.host, port: url.port)
        }
        if let peer = firstPeers.first(where: { $0.node == node }) {
            return PeerAddress(node: node, host: peer.address.host, port: peer.address.port)
        }
        return shown.first { $0.node == node }
    }
}
