public import MartletController

/// Which of a node's ports serve other hosts without a login.
///
/// No port does unless `--allow-anonymous` names it, one of etcd's settings opens it, or the data directory
/// shows that an earlier release served it.
public struct AnonymousAccess: Sendable, Equatable {
    /// DNS has no login, and answers only for services that ask for it.
    private static let ports =
        ListenerConfiguration.Service.allCases.filter { $0 != .dns }.map(\.rawValue) + [peer]
    private static let peer = "peer"

    /// The ports whose addresses earlier releases recorded; any other may be as new as this release.
    private static let inheritable: [String] = ["etcd", "kafka", peer]

    /// The ports in `--allow-anonymous`; nil if it is not set.
    private var named: [String]? = ports

    /// The ports that an earlier release left open, which `node.json` records.
    public private(set) var inherited: [String] = []

    /// The addresses in etcd's URLs, which serve everybody as they do in etcd.
    private var etcdAddresses: [Address] = []
    private var hasEtcdPeers = false

    /// Allows every port, for a node that a program configures without ``Settings``.
    init() {}

    init(_ settings: Settings) throws(CLIError) {
        named = settings[.allowAnonymous] == nil ? nil : []
        let words = Self.ports + ["all", "none"]
        let items = settings.items(.allowAnonymous)
        for item in items {
            guard words.contains(item.text), item.text != "none" || items.count == 1 else {
                let expected = "all, none, or some of " + Self.ports.joined(separator: ", ")
                throw item.invalid("port", expected: expected, example: "etcd,kafka")
            }
            named? += item.text == "all" ? Self.ports : [item.text]
        }
        for setting in [EtcdSettings.listenClients, EtcdSettings.listenHTTPClients] {
            for url in settings.items(setting) {
                etcdAddresses.append(try EtcdURL(url).listenAddress)
            }
        }
        hasEtcdPeers =
            settings[.peer] == nil && settings.style == .etcd
            || EtcdSettings.peerURLs.contains { settings[$0] != nil }
    }

    private func allows(_ port: String) -> Bool { (named ?? inherited).contains(port) }

    /// Whether the listener refuses other hosts until the cluster requires a login.
    public func protects(_ listener: ListenerConfiguration) -> Bool {
        !listener.requiresLogin && listener.service != .dns && !allows(listener.service.rawValue)
            && !etcdAddresses.contains(listener.address)
    }

    /// Takes over what a used data directory records; `recorded` is nil if an earlier release used it last.
    ///
    /// `members` is the `membersText` of the last start, which tells whether the peer port was public.
    public mutating func resume(_ recorded: String?, members: String?, of node: NodeConfiguration) {
        guard named == nil else { return }
        func isPublic(_ members: String) -> Bool {
            Self.isPublic(
                members.split(separator: ",").flatMap { $0.split(separator: "=").dropFirst() }
            )
        }
        let isPeerNew = members.map(isPublic) == false && isPublic(node.membersText)
        let exposed =
            node.listeners.filter { !$0.address.isLoopback && protects($0) }.map(\.service.rawValue)
            + (refusedPeerPort(of: node) == nil || isPeerNew ? [] : [Self.peer])
        let open = recorded?.split(separator: ",").map(String.init) ?? exposed
        inherited = Self.inheritable.filter(open.contains)
    }

    public var inheritsClientPorts: Bool { inherited.contains { $0 != Self.peer } }

    /// Forgets the inherited client ports, as a secured cluster has no use for them.
    public mutating func closeInherited() { inherited.removeAll { $0 != Self.peer } }

    /// Forgets the client ports that the node did not advertise before, or only to its own host.
    public mutating func closeAdded(from former: NodeRecord, to current: NodeRecord) {
        func addresses(of port: String, in record: NodeRecord) -> [Substring] {
            let kafka: [String] = record.advertisedKafkaEndpoints.map(\.address)
            return (port == "etcd" ? record.clientURLs : kafka).map { $0[...] }
        }
        inherited.removeAll { port in
            let (old, new) = (addresses(of: port, in: former), addresses(of: port, in: current))
            return port != Self.peer && (old.isEmpty || !Self.isPublic(old) && Self.isPublic(new))
        }
    }

    private static func isPublic(_ addresses: [Substring]) -> Bool {
        addresses.contains { Address(Address.authority($0))?.isLoopback != true }
    }

    /// Fails if any host could act as a node; a login cannot guard the peer port, and no cluster works without it.
    public func checkPeerPort(of node: NodeConfiguration) throws(CLIError) {
        guard let address = refusedPeerPort(of: node) else { return }
        let secure =
            node.peerTLS?.authority == nil
            ? "add --peer-cert-file, --peer-key-file and --peer-ca-file (see 'martlet certs --help')"
            : "remove \(Setting.allowPlaintext.flag)"
        throw CLIError(
            failure: "the peer port \(address) would serve other hosts without authentication",
            cause: "anyone who can reach it could act as a node, and so read and change all data",
            fix: "\(secure), or on a trusted network --allow-anonymous peer"
        )
    }

    private func refusedPeerPort(of node: NodeConfiguration) -> Address? {
        guard !node.authenticatesPeers, !hasEtcdPeers, !allows(Self.peer) else { return nil }
        return node.peer.flatMap { $0.isLoopback ? nil : $0 }
    }
}

extension Setting {
    static let allowAnonymous = Setting(
        "allow-anonymous",
        "port,...",
        arity: .list,
        "The ports that serve other hosts without a login: etcd, kafka, http, resp, xds, peer, all or none."
    )
}
