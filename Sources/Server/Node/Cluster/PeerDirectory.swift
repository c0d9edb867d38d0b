internal import MartletController
public import MartletGroups
public import MartletModel
internal import MartletNodeRuntime
public import MartletNodeSettings
internal import MartletPeerWire
public import MartletSystemEnvironment

/// Tells the transport where to dial the shard's peers.
///
/// A member's recorded address comes first. It cannot be changed without a quorum, so the addresses in
/// this node's settings take turns with it while the member is not connected.
public final class PeerDirectory {
    /// One peer's addresses, which are never empty, and the attempt to connect.
    private struct Search {
        let addresses: [PeerAddress]
        var attempt = 0
        var ticks = 0

        var current: PeerAddress { addresses[attempt % addresses.count] }

        /// Two seconds, and ten in every third round for the sake of slow name lookups.
        var ticksMax: Int { attempt / addresses.count % 3 == 2 ? 200 : 40 }
    }

    private let named: [NodeConfiguration.Member]
    private let firstPeers: [PeerEntry]
    private let founders: [NodeID]?
    private let transport: PeerTransport?
    private var shown: [PeerAddress] = []
    private var searches: [Search] = []
    private var connected: Set<NodeID> = []
    private var hasCheckedNames = false

    /// What the addresses were last made from: to parse them with each tick is felt on a node at rest.
    private var source:
        (
            metadataVersion: UInt64, peers: [NodeID], removedNodes: [NodeID], isReplaying: Bool,
            hasAppliedKnownCommits: Bool, acceptsEarlierReleases: Bool
        )?

    /// Writes down who has joined, where the settings name nobody.
    private let noteJoiners: ((String) -> Void)?

    /// More than enough to be found by one of them, and a page of `node.json` holds them.
    private static let joinersNotedMax = 16

    public init(
        _ configuration: NodeConfiguration,
        _ transport: PeerTransport?,
        founders: [NodeID]?,
        noteJoiners: @escaping (String) -> Void
    ) {
        self.noteJoiners = configuration.foundsAlone ? noteJoiners : nil
        named = configuration.peerAddresses
        firstPeers = configuration.firstPeers
        self.founders = founders
        self.transport = transport
        shown = firstPeers.map {
            PeerAddress(node: $0.node, host: $0.address.host, port: $0.address.port)
        }
    }

    /// Updates the transport if the shard's peers or their addresses have changed.
    public func passTick(of shard: Shard) {
        let cluster = shard.controlPlane.cluster
        let current = (
            shard.metadataVersion, shard.peers, shard.removedNodes, cluster.isReplaying,
            cluster.hasAppliedKnownCommits, cluster.acceptsEarlierReleases
        )
        let hasAdvanced = advanceSearches()
        if let source, source == current, !hasAdvanced { return }
        let formerRemoved = source?.removedNodes ?? []
        source = current
        transport?.screenPeers(by: ClusterDirectories(of: shard, founders: founders))
        transport?.setAcceptsEarlierReleases(cluster.acceptsEarlierReleases)
        searches = shard.peers.map { addresses(of: $0, on: shard) }.filter { !$0.isEmpty }.map {
            list in
            searches.first { $0.addresses == list } ?? Search(addresses: list)
        }
        let peers = searches.map(\.current)
        guard peers != shown || shard.removedNodes != formerRemoved else { return }
        if peers != shown { note(peers) }
        for peer in shown where !peers.contains(peer) { connected.remove(peer.node) }
        shown = peers
        transport?.connect(to: peers, removed: shard.removedNodes)
    }

    /// Returns a warning, at most once, if `--peer-addresses` has names that no member has.
    func checkNames(on shard: Shard) -> LogRecord? {
        guard !named.isEmpty, !hasCheckedNames,
            !shard.controlPlane.cluster.isReplaying
                || shard.controlPlane.cluster.hasAppliedKnownCommits,
            let image = shard.metadata, image.isFounded
        else { return nil }
        let known = image.members.compactMap { image.node($0.id)?.name }
        guard known.count == image.members.count else { return nil }
        hasCheckedNames = true
        let exact = Set(known.map { ExactName($0) })
        let unknown = named.map(\.name).filter { !exact.contains(ExactName($0)) }
        guard !unknown.isEmpty else { return nil }
        return LogRecord(
            .warn,
            "--peer-addresses names unknown members",
            [
                .text("unknown", unknown.joined(separator: ",")),
                .text("members", known.sorted().joined(separator: ",")),
            ]
        )
    }

    /// Follows the connections; returns a warning if a member was not found at its recorded address.
    func observe(_ event: PeerEvent) -> LogRecord? {
        if case .disconnected(let node, _) = event { connected.remove(node) }
        guard case .connected(let node) = event else { return nil }
        connected.insert(node)
        guard let search = searches.first(where: { $0.current.node == node }),
            search.current != search.addresses[0]
        else { return nil }
        let address = Address(host: search.current.host, port: search.current.port)
        let fix =
            "unless 'etcdctl member list' shows it shortly, record it with 'etcdctl member update'"
        return LogRecord(
            .warn,
            "a member answered at another address than its recorded one",
            [.text("peer", node.hex), .text("address", "\(address)"), .text("fix", fix)]
        )
    }

    /// Returns whether any peer is to be dialled at its next address.
    private func advanceSearches() -> Bool {
        var hasAdvanced = false
        for index in searches.indices where searches[index].addresses.count > 1 {
            let search = searches[index]
            searches[index].ticks = connected.contains(search.current.node) ? 0 : search.ticks + 1
            guard searches[index].ticks >= search.ticksMax else { continue }
            searches[index] = Search(addresses: search.addresses, attempt: search.attempt + 1)
            hasAdvanced = true
        }
        return hasAdvanced
    }

    private func note(_ peers: [PeerAddress]) {
        let joiners = peers.prefix(Self.joinersNotedMax).map {
            PeerEntry(node: $0.node, address: Address(host: $0.host, port: $0.port))
        }
        noteJoiners?(JoinResponse.text(of: joiners))
    }

    private func addresses(of node: NodeID, on shard: Shard) -> [PeerAddress] {
        let member = shard.metadata?.member(node) ?? shard.controlPlane.voters.voter(node)
        let url = member?.peerURLs.compactMap(PeerURL.init).first
        let recorded = url.map { Address(host: $0.host, port: $0.port) }
        let name = shard.metadata?.node(node).map { ExactName($0.name) }
        let configured =
            named.first { ExactName($0.name) == name }?.peer
            ?? firstPeers.first { $0.node == node }?.address
        let known = [recorded, configured == recorded ? nil : configured].compactMap(\.self)
        guard !known.isEmpty else { return shown.filter { $0.node == node } }
        return known.map { PeerAddress(node: node, host: $0.host, port: $0.port) }
    }
}
