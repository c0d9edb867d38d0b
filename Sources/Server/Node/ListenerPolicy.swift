internal import MartletNodeSettings
internal import MartletSessions
internal import MartletTransport
internal import NIOCore

/// Decides the `ConnectionPolicy` of each connection that a listener accepts.
struct ListenerPolicy: Sendable {
    private let anonymousAccess: AnonymousAccess

    /// The node's names, in lower case.
    private let hosts: [String]

    init(_ node: NodeConfiguration) {
        anonymousAccess = node.anonymousAccess
        let addresses = node.listeners.flatMap { [$0.address] + node.advertised(by: $0) }
        hosts = node.adminAPI.hosts + addresses.map { $0.host.lowercased() }
    }

    func policy(of channel: any Channel, on listener: ListenerConfiguration) -> ConnectionPolicy {
        let isLocal = channel.remoteAddress?.isLoopback == true || channel.isFromOwnAddress
        return ConnectionPolicy(
            isProtected: !isLocal && anonymousAccess.protects(listener),
            crossSite: CrossSiteGuard(hosts: hosts, isEncrypted: listener.tls != nil)
        )
    }
}

extension Channel {
    /// Whether the client has the address that it connected to, as a program on the node's host does.
    var isFromOwnAddress: Bool {
        remoteAddress?.ipAddress.map { $0 == localAddress?.ipAddress } ?? false
    }
}
