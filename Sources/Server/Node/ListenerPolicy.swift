internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletSystemEnvironment
internal import NIOCore
internal import Synchronization

/// Decides the `ConnectionPolicy` of each connection that a listener accepts.
final class ListenerPolicy: Sendable {
    private let access: Mutex<AnonymousAccess>

    /// Counts the changes of `access`, so that a request needs no lock until there is one.
    private let version = Atomic(0)

    /// Whether the inherited ports have yet to be compared with the node's last registration.
    private let isProvisional: Atomic<Bool>

    /// Ends when `isProvisional` does.
    private let settling = AsyncStream.makeStream(of: Never.self)
    private let record: NodeRecord

    /// The node's names, in lower case.
    private let hosts: [String]

    init(_ node: NodeConfiguration) {
        access = Mutex(node.anonymousAccess)
        isProvisional = Atomic(node.anonymousAccess.inheritsClientPorts)
        record = node.runtimeSettings.record
        let addresses = node.listeners.flatMap { [$0.address] + node.advertised(by: $0) }
        hosts = node.adminAPI.hosts + addresses.map { $0.host.lowercased() }
    }

    var anonymousAccess: AnonymousAccess { access.withLock { $0 } }

    /// Waits until the node has replayed enough to know its inherited ports; a damaged one may never.
    func settle() async {
        guard isProvisional.load(ordering: .acquiring) else { return }
        await withTaskGroup(of: Void.self) { group in
            group.addTask { for await _ in self.settling.stream {} }
            group.addTask { try? await Task.sleep(for: .seconds(5)) }
            await group.next()
            group.cancelAll()
        }
    }

    /// Closes inherited client ports that are new or no longer needed; true if it closed any.
    ///
    /// The home shard calls it in each tick, and thus before the node's new registration applies.
    func closeInherited(on shard: Shard) -> Bool {
        let isSecured = shard.currentLoginRequirement == true
        let cluster = shard.controlPlane.cluster
        let compares =
            isProvisional.load(ordering: .relaxed)
            && (cluster.hasAppliedKnownCommits || !cluster.isReplaying)
        guard compares || isSecured else { return false }
        defer {
            if isProvisional.exchange(false, ordering: .releasing) {
                settling.continuation.finish()
            }
        }
        return access.withLock { access in
            let before = access.inherited
            if isSecured {
                access.closeInherited()
            } else if let former = shard.metadata?.node(shard.node) {
                access.closeAdded(from: former, to: record)
            }
            if access.inherited != before { version.add(1, ordering: .releasing) }
            return access.inherited != before
        }
    }

    func policy(of channel: any Channel, on listener: ListenerConfiguration) -> ConnectionPolicy {
        let isLocal = channel.remoteAddress?.isLoopback == true || channel.isFromOwnAddress
        let seen = version.load(ordering: .acquiring)
        let wasProtected = anonymousAccess.protects(listener)
        return ConnectionPolicy(
            isProtected: !isLocal
                && (wasProtected
                    || self.version.load(ordering: .acquiring) != seen
                        && self.anonymousAccess.protects(listener)),
            crossSite: CrossSiteGuard(hosts: hosts, isEncrypted: listener.tls != nil)
        )
    }
}

extension Shard {
    /// Whether the cluster requires a login; nil while the node passes through earlier states of the log.
    var currentLoginRequirement: Bool? {
        guard let status = status(.control), status.leader != nil,
            status.appliedIndex >= status.lastIndex, metadata?.node(node) != nil
        else { return nil }
        return metadata?.tenancy.requiresAuthentication
    }
}

extension Channel {
    /// Whether the client has the address that it connected to, as a program on the node's host does.
    var isFromOwnAddress: Bool {
        remoteAddress?.ipAddress.map { $0 == localAddress?.ipAddress } ?? false
    }
}
