internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletNodeSettings

/// Warns about what the node leaves open, at its start and when the cluster's requirement changes.
struct ExposureWarning {
    private let node: NodeConfiguration
    private let policy: ListenerPolicy

    /// Whether the cluster required authentication when the node was last assessed.
    private var assessedRequirement: Bool?

    init(_ node: NodeConfiguration, _ policy: ListenerPolicy) {
        (self.node, self.policy) = (node, policy)
    }

    mutating func tick(_ shard: Shard) -> LogRecord? {
        guard let isRequired = shard.currentLoginRequirement, isRequired != assessedRequirement
        else { return nil }
        assessedRequirement = isRequired
        return record(isAuthenticationRequired: isRequired)
    }

    /// Returns nil if there is nothing to warn about, as for a single node on loopback.
    func record(isAuthenticationRequired: Bool) -> LogRecord? {
        if node.peer == nil, node.listeners.allSatisfy(\.address.isLoopback) { return nil }
        let openPeerPort = node.authenticatesPeers ? nil : node.peer
        guard !isAuthenticationRequired else {
            guard let openPeerPort, !openPeerPort.isLoopback else { return nil }
            let (flaw, fix) =
                if node.peerTLS == nil {
                    ("has no TLS", "enable peer TLS")
                } else if node.allowsPlaintext {
                    ("allows plain text", "restart without --allow-plaintext")
                } else {
                    ("has no CA", "replace --peer-auto-tls with peer certificates")
                }
            return LogRecord(
                .warn,
                "the peer port \(flaw), so anyone who can reach it bypasses authentication",
                [.text("open", "peer \(openPeerPort)"), .text("fix", fix)]
            )
        }
        var open = node.listeners.map(node.weakestVariant).compactMap(exposure)
        if let openPeerPort { open.append("peer \(openPeerPort): anyone can act as a node") }
        if open.isEmpty { open = ["authenticated clients may do whatever no ACL covers"] }
        var fix = "martlet cluster secure --admin NAME; see docs/operations/secure.md"
        if case let kept = policy.anonymousAccess.inherited, !kept.isEmpty {
            fix += "; until then, a new node needs --allow-anonymous " + kept.joined(separator: ",")
        }
        return LogRecord(
            .warn,
            "the cluster does not require authentication",
            [.text("open", open.joined(separator: "; ")), .text("fix", fix)]
        )
    }

    private func exposure(of listener: ListenerConfiguration) -> String? {
        guard !listener.requiresLogin else { return nil }
        if !listener.address.isLoopback, listener.service != .http,
            policy.anonymousAccess.protects(listener)
        {
            return
                "\(listener.service) \(listener.address): only this host is served without a login"
        }
        switch listener.service {
        case .etcd:
            return
                "etcd \(listener.address): anyone can use the keyspaces without etcd authentication"
        case .kafka: return "kafka \(listener.address): anyone can read, write and delete topics"
        case .resp: return "resp \(listener.address): anyone can read and write the cache"
        case .http:
            let isOpen =
                node.adminAPI.mode == .anonymous && !policy.anonymousAccess.protects(listener)
            return isOpen ? "http \(listener.address): anyone can use the admin API" : nil
        case .dns, .xds: return nil
        }
    }
}
