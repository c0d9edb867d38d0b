internal import MartletNodeSettings
internal import MartletSessions
internal import MartletTransport
internal import NIOCore
internal import Synchronization

/// Decides the `ConnectionPolicy` of each connection that a listener accepts.
final class ListenerPolicy: Sendable {
    private let anonymousAccess: Mutex<AnonymousAccess>

    /// The node's names, in lower case.
    private let hosts: [String]

    init(_ node: NodeConfiguration) {
        anonymousAccess = Mutex(node.anonymousAccess)
        let addresses = node.listeners.flatMap { [$0.address] + node.advertised(by: $0) }
        hosts = node.adminAPI.hosts + addresses.map { $0.host.lowercased() }
    }

    /// Closes the client ports that an earlier release left open; returns the ports that remain, if it changed them.
    func closeInherited() -> [String]? {
        anonymousAccess.withLock { $0.closeInherited() ? $0.inherited : nil }
    }

    func policy(of channel: any Channel, on listener: ListenerConfiguration) -> ConnectionPolicy {
        let isLocal = channel.remoteAddress?.isLoopback == true || channel.isFromOwnAddress
        return ConnectionPolicy(
            isProtected: !isLocal && anonymousAccess.withLock { $0.protects(listener) },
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
