internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletPeerWire
internal import MartletSystemEnvironment
internal import NIOCore

extension PeerTransport {
    /// Returns nil for a node without a peer address.
    static func make(
        for configuration: NodeConfiguration,
        tls: PeerTLS?,
        on loops: [any EventLoop],
        runtime: NodeRuntime,
        home: ShardLoop,
        isolation: PeerIsolation?
    ) -> PeerTransport? {
        guard let listen = configuration.peer else { return nil }
        let peers = configuration.firstPeers.map { peer in
            PeerAddress(node: peer.node, host: peer.address.host, port: peer.address.port)
        }
        var settings = PeerTransportSettings(
            cluster: configuration.cluster,
            own: configuration.id,
            host: configuration.peerURLHost ?? listen.host,
            port: listen.port,
            peers: peers,
            tls: tls
        )
        settings.formerClusters = configuration.formerClusters
        settings.hasClusterToken = configuration.token != nil
        settings.advertisedHost = configuration.peerAdvertised?.host
        settings.connectionsMax = Descriptors.budget.peerConnections
        settings.roster = {
            home.loop.submit { () -> (MemberRoster, String)? in
                guard let roster = home.runtime.roster, let image = home.runtime.shard.metadata
                else { return nil }
                return (roster, ClusterJoin.settings(of: configuration, in: image))
            }
        }
        return PeerTransport(
            settings,
            on: loops,
            deliver: { node, frame, lane in
                guard isolation?.isActive != true else { return }
                runtime.receive(frame, from: node, isVerified: true, on: ShardID(lane))
            },
            tell: { runtime.report($0) }
        )
    }

    /// Listens and starts to dial.
    func listen(on address: Address) async throws(CLIError) {
        do {
            _ = try await start()
        } catch {
            throw .cannotListen(on: address, for: "peer", error)
        }
    }
}
