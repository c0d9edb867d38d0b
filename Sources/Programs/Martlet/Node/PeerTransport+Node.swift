import NodeSettings
import Model
import NIOCore
import SystemEnvironment
import Transport

extension PeerTransport {
    /// Returns nil for a node without a peer address.
    static func make(
        for configuration: NodeConfiguration,
        tls: PeerTLS?,
        on group: any EventLoopGroup,
        _ mailbox: ShardMailbox
    ) -> PeerTransport? {
        guard let listen = configuration.peer else { return nil }
        let peers = configuration.firstPeers.map { peer in
            PeerAddress(node: peer.node, host: peer.address.host, port: peer.address.port)
        }
        var settings = PeerTransportSettings(
            cluster: configuration.cluster,
            own: configuration.id,
            host: listen.host,
            port: listen.port,
            peers: peers,
            tls: tls
        )
        settings.connectionsMax = Descriptors.budget.peerConnections
        settings.roster = { mailbox.roster() }
        return PeerTransport(
            settings,
            on: group,
            deliver: { node, frame in mailbox.post(.frame(frame, from: node)) },
            tell: { mailbox.post(.peerFact($0)) }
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
