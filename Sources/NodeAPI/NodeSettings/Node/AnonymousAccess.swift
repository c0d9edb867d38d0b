/// Which of a node's ports serve other hosts without a login.
///
/// No port does unless `--allow-anonymous` names it, one of etcd's settings opens it, or an earlier release
/// served the data directory on it.
public struct AnonymousAccess: Sendable, Equatable {
    /// DNS has no login, and answers only for services that ask for it.
    private static let ports =
        ListenerConfiguration.Service.allCases.filter { $0 != .dns }.map(\.rawValue) + [peer]
    private static let peer = "peer"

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
    public mutating func resume(_ recorded: String?, of node: NodeConfiguration) {
        guard named == nil else { return }
        let exposed =
            node.listeners.filter { !$0.address.isLoopback && protects($0) }.map(\.service.rawValue)
            + (refusedPeerPort(of: node) == nil ? [] : [Self.peer])
        let open = recorded?.split(separator: ",").map(String.init) ?? exposed
        inherited = Self.ports.filter(open.contains)
    }

    /// Forgets the inherited client ports, as a secured cluster has no use for them; true if there were any.
    public mutating func closeInherited() -> Bool {
        let count = inherited.count
        inherited.removeAll { $0 != Self.peer }
        return inherited.count < count
    }

    /// Fails if any host could act as a node; a login cannot guard the peer port, and no cluster works without it.
    public func checkPeerPort(of node: NodeConfiguration) throws(CLIError) {
        guard let address = refusedPeerPort(of: node) else { return }
        throw CLIError(
            failure: "the peer port \(address) would serve other hosts without authentication",
            cause: "anyone who can reach it could act as a node, and so read and change all data",
            fix:
                "add --peer-cert-file, --peer-key-file and --peer-ca-file (see 'martlet certs --help'), "
                + "or on a trusted network --allow-anonymous peer"
        )
    }

    private func refusedPeerPort(of node: NodeConfiguration) -> Address? {
        guard node.peerTLS?.authority == nil, !hasEtcdPeers, !allows(Self.peer) else { return nil }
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
