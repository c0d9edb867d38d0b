/// Works out how a node founds or joins a cluster, and how its peers reach it.
struct MembershipPlan {
    let name: String
    let dataDirectory: String
    private(set) var peer: Address?
    private(set) var peerURLHost: String?
    private(set) var peerAdvertised: Address?
    private(set) var peerTLS: PeerTLSFiles?
    private(set) var members: [NodeConfiguration.Member] = []
    private(set) var peerAddresses: [NodeConfiguration.Member] = []
    private(set) var clusterToken: String?
    private(set) var join: [Address] = []
    private(set) var joinsByTLS = false
    private(set) var etcdBootstrap: NodeConfiguration.EtcdBootstrap?
    private(set) var warnings: [SettingWarning] = []
    private let settings: Settings

    private enum InitialState: String, CaseIterable {
        case new, existing
    }

    init(_ settings: Settings) throws(CLIError) {
        self.settings = settings
        try Self.checkContradictions(settings)
        try Self.checkRequired(settings)
        name = (settings[.name] ?? settings.defaultValue(.name))?.text ?? ""
        let directory = settings[.dataDirectory] ?? settings.defaultValue(.dataDirectory)
        dataDirectory = try directory.map(settings.path) ?? ""
        peerTLS = try PeerTLSFiles(settings)
        peer = try settings[.peer]?.address()
        peerAdvertised = try settings[.peerAdvertised].map { (value) throws(CLIError) in
            try Address.advertised(value, port: 2380)
        }
        try readPeerURLs()
        try readMembers()
        for item in settings.items(.peerAddresses) {
            peerAddresses.append(try member(item, isURL: false, after: peerAddresses))
        }
        try readJoin()
        try readClusterToken()
        guard settings.style == .etcd else { return }
        let state: InitialState = try settings[EtcdSettings.initialState]?.word() ?? .new
        let token = settings[EtcdSettings.initialToken]?.text
        etcdBootstrap = NodeConfiguration.EtcdBootstrap(
            token: token == "etcd-cluster" ? nil : token,
            joinsExisting: state == .existing
        )
    }

    private static func checkContradictions(_ settings: Settings) throws(CLIError) {
        let clustered: [Setting] = [
            .peer, .peerAdvertised, .peerAddresses, .cluster, .join, .name, .peerCertificate,
            .peerKey, .peerCA,
            EtcdSettings.listenPeers, EtcdSettings.advertisePeers, EtcdSettings.initialCluster,
        ]
        if settings.style == .development, let value = clustered.compactMap({ settings[$0] }).first
        {
            throw CLIError(
                failure: "\(value.label) contradicts --dev",
                cause: "--dev starts a single node without peers",
                fix: "remove --dev to start a cluster node, or remove \(value.spelling)"
            )
        }
        var pairs: [(Setting, Setting)] = [
            (.join, .cluster), (.cluster, EtcdSettings.initialCluster),
            (.peer, EtcdSettings.listenPeers), (.peerAdvertised, EtcdSettings.advertisePeers),
        ]
        for own in [Setting.dev, .cluster, .join] where settings.style != .etcd {
            pairs += [(own, EtcdSettings.initialState), (own, EtcdSettings.initialToken)]
        }
        for (one, other) in pairs + [(.join, EtcdSettings.initialCluster)] {
            guard let one = settings[one], let other = settings[other] else { continue }
            throw CLIError(
                failure: "\(one.label) contradicts \(other.label)",
                cause: "they are different ways to configure this node's membership",
                fix: "remove one of them"
            )
        }
    }

    /// Reports all missing settings at once.
    private static func checkRequired(_ settings: Settings) throws(CLIError) {
        guard settings.style == .cluster else { return }
        let isJoining = settings[.join] != nil
        let hasPeer = settings[EtcdSettings.listenPeers] != nil
        let required: [Setting] =
            [.name, .dataDirectory] + (isJoining ? hasPeer ? [] : [.peer] : [.cluster])
        let missing = required.filter { settings[$0]?.text.isEmpty ?? true }.map(\.flag)
        guard !missing.isEmpty else { return }
        throw CLIError(
            failure:
                "\(missing.joined(separator: ", ")) \(missing.count == 1 ? "is" : "are") missing",
            cause: "a cluster node needs a name, a data directory and peer addresses",
            fix: "see 'martlet start --help', or run a single node: martlet start --dev",
            kind: .missingSetting
        )
    }

    /// A node has one peer listener.
    ///
    /// Of several URLs it uses the first that other hosts can reach.
    private mutating func readPeerURLs() throws(CLIError) {
        for setting in [EtcdSettings.listenPeers, EtcdSettings.advertisePeers] {
            var urls: [EtcdURL] = []
            for value in settings.items(setting) { urls.append(try peerURL(value)) }
            guard let url = urls.first(where: { !$0.address.isLoopback }) ?? urls.first else {
                continue
            }
            if setting == EtcdSettings.listenPeers {
                peer = url.listenAddress
                peerURLHost = url.address == peer ? nil : url.address.host
            } else {
                peerAdvertised = url.address
            }
            if urls.count > 1, let label = settings[setting]?.label {
                let message = "a node has one peer address: using only \(url)"
                warnings.append(SettingWarning(setting: label, message: message))
            }
        }
    }

    /// The scheme must agree with the certificates: guessing could send data in plain text.
    private func peerURL(_ value: SettingValue) throws(CLIError) -> EtcdURL {
        let url = try EtcdURL(value)
        if url.isSecure, peerTLS == nil {
            throw PeerTLSFiles.incomplete("\(url) in \(value.label) requires peer certificates")
        }
        if !url.isSecure, let peerTLS {
            let source =
                peerTLS.selfSigned == nil ? Setting.peerCertificate : EtcdSettings.peerAutoTLS
            throw CLIError(
                failure: "\(url) in \(value.label) contradicts \(source.flag)",
                cause: "http:// means plain text, and a peer certificate means TLS",
                fix: "use https:// in all peer URLs, or remove the peer certificate settings"
            )
        }
        return url
    }

    private mutating func readMembers() throws(CLIError) {
        let setting = settings[.cluster] == nil ? EtcdSettings.initialCluster : Setting.cluster
        guard let label = settings[setting]?.label else {
            members = [NodeConfiguration.Member(name: name, peer: peerAdvertised ?? peer)]
            peer = peer ?? peerAdvertised
            return
        }
        for item in settings.items(setting) {
            members.append(try member(item, isURL: setting != .cluster, after: members))
        }
        members.sort { $0.name < $1.name }
        guard let own = members.first(where: { $0.name == name })?.peer else {
            throw CLIError(
                failure: "node '\(name)' is not in \(label)",
                cause: "it lists \(members.map(\.name).joined(separator: ", "))",
                fix: "add an entry for \(name), or change --name"
            )
        }
        if let peerAdvertised, peerAdvertised != own {
            let message = "other nodes reach this one at \(own), not at \(peerAdvertised)"
            // etcd's flags describe only the first start, so they may be out of date.
            if let value = settings[.peerAdvertised] {
                throw CLIError(
                    failure: "\(value.label) contradicts \(label)",
                    cause: message,
                    fix: "remove \(value.spelling), or correct this node's entry"
                )
            }
            warnings.append(SettingWarning(setting: label, message: message))
        }
        peerAdvertised = own
        peer = peer ?? own
    }

    private func member(
        _ item: SettingValue,
        isURL: Bool,
        after members: [NodeConfiguration.Member]
    ) throws(CLIError) -> NodeConfiguration.Member {
        let pair = item.text.split(separator: "=", maxSplits: 1).map(\.trimmed)
        guard pair.count == 2,
            let address = isURL ? try peerURL(item.with(text: pair[1])).address : Address(pair[1])
        else {
            let scheme = isURL ? "http://" : ""
            throw item.invalid(
                "member",
                expected: "NAME=\(scheme)HOST:PORT",
                example:
                    "n1=\(scheme)10.0.0.1:2380,n2=\(scheme)10.0.0.2:2380,n3=\(scheme)10.0.0.3:2380"
            )
        }
        guard !members.contains(where: { $0.name == pair[0] || $0.peer == address }) else {
            throw CLIError(
                failure: "duplicate member '\(item.text)' in \(item.label)",
                cause: "each node has a unique name and one peer address of its own",
                fix: "list each node once"
            )
        }
        return NodeConfiguration.Member(name: pair[0], peer: address)
    }

    private mutating func readClusterToken() throws(CLIError) {
        guard let value = settings.nonEmpty(.clusterToken) else { return }
        guard settings[.cluster] != nil else {
            throw CLIError(
                failure: "\(value.label) requires --cluster",
                cause: "only the founders derive the cluster's ID from it",
                fix: "remove it; with --initial-cluster, use --initial-cluster-token"
            )
        }
        clusterToken = value.text
    }

    private mutating func readJoin() throws(CLIError) {
        let items = settings.items(.join)
        guard let label = items.first?.label else { return }
        joinsByTLS = items.contains { $0.text.hasPrefix(Address.secureScheme) }
        // In plain text anyone could answer for a node, so a mixed list is rejected.
        guard !joinsByTLS || items.allSatisfy({ $0.text.hasPrefix(Address.secureScheme) }) else {
            throw CLIError(
                failure: "\(label) mixes TLS and plain text endpoints",
                cause: "all endpoints must use the same scheme",
                fix: "start every endpoint with https://"
            )
        }
        for item in items {
            join.append(try item.with(text: Address.authority(item.text[...])).address())
        }
        if joinsByTLS, peerTLS == nil {
            throw PeerTLSFiles.incomplete("\(label) with https:// requires peer certificates")
        }
    }
}
