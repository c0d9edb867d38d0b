public import MartletModel

/// `--discovery-srv`: the DNS records that take the place of `--initial-cluster` at the first start.
public struct SRVDiscovery: Sendable {
    /// For example `_etcd-server-ssl._tcp.example.com`.
    public let recordName: String

    /// The records have no node names, so a founder's ID derives from this and its address.
    fileprivate static let namePrefix = "srv:"

    init?(_ settings: Settings, usesTLS: Bool, hasPeerAddress: Bool) throws(CLIError) {
        guard let domain = settings.nonEmpty(EtcdSettings.discoveryDomain) else { return nil }
        let others =
            [EtcdSettings.initialCluster, .cluster, .join]
            + (settings.style == .development ? [Setting.dev] : [])
        if let other = others.compactMap(settings.nonEmpty).first {
            throw CLIError(
                failure: "\(domain.label) contradicts \(other.label)",
                cause: "they are different ways to configure this node's membership",
                fix: "remove one of them"
            )
        }
        guard hasPeerAddress else {
            throw CLIError(
                failure: "\(domain.label) requires --initial-advertise-peer-urls",
                cause: "the node finds its own SRV record by that address",
                fix: "add --initial-advertise-peer-urls http://HOST:2380"
            )
        }
        let suffix = settings.nonEmpty(EtcdSettings.discoverySuffix).map { "-" + $0.text } ?? ""
        recordName = "_etcd-server\(usesTLS ? "-ssl" : "")\(suffix)._tcp.\(domain.text)"
    }
}

extension NodeConfiguration {
    /// Makes the targets of the SRV records the members, of which this node is `own`.
    public mutating func adopt(discovered targets: [Address], own: Address) {
        func member(_ peer: Address) -> Member {
            Member(name: SRVDiscovery.namePrefix + "\(peer)", peer: peer)
        }
        members = targets.map(member).sorted { $0.name < $1.name }
        discoveredID = member(own).id
    }

    /// Keeps the ID that the data directory records, if it came from an SRV record.
    public mutating func resumeDiscovered(_ recorded: NodeID, members text: String?) {
        let own = text.flatMap(Member.list)?.first { $0.id == recorded }
        if own?.name.hasPrefix(SRVDiscovery.namePrefix) == true { discoveredID = recorded }
    }
}
