internal import MartletController
internal import MartletEtcdWire
internal import MartletModel
internal import MartletNodeSettings
internal import MartletPeerWire
internal import MartletResilience
internal import MartletSystemEnvironment

/// Asks a running cluster for the IDs and peers of a node that was added to it.
///
/// `--join` may name client ports or peer ports; `--initial-cluster-state existing` knows only the latter.
struct ClusterJoin {
    let node: NodeConfiguration
    let tls: PeerTLS?
    var machine: any NodeMachine = SystemMachine()

    /// A peer may be restarting, or may not have applied the addition yet.
    ///
    /// Until it has, it omits this node from its member list and may reject its certificate.
    private static let retryPeriod = Duration.seconds(3)
    private static let retryInterval = Duration.milliseconds(500)

    /// What an encrypted node adds to its Kafka authentication modes, in the syntax of an open listener.
    private static let encryptionMark = "/encrypted=none"

    /// What a member tells the nodes that join.
    static func settings(of node: NodeConfiguration, in image: MetadataImage) -> String {
        let marks: [String] =
            (node.wrappingKey == nil ? [] : [encryptionMark])
            + StoreCheck.marks(of: node, in: image)
        return ([KafkaAuthModes(of: node).text] + marks).joined(separator: ",")
    }

    func admission() async throws(CLIError) -> JoinResponse { try await retrying(attempt) }

    /// Fails if this node would store in plain text what another member encrypts, or lacks its object store.
    func checkStorage(of admission: JoinResponse) async throws(CLIError) {
        let isPlain: Bool = node.wrappingKey == nil && !node.joinsUnencrypted
        guard !admission.peers.isEmpty else { return }
        let settings = try await retrying { () async throws(CLIError) in
            try Self.settings(in: await ask(admission.peers.map(\.address)), of: admission.cluster)
        }
        try await StoreCheck(marks: settings).run(on: node)
        guard isPlain, settings.contains(Self.encryptionMark) else { return }
        throw CLIError(
            failure: "this node has no encryption key, but the cluster encrypts its data",
            cause: "it would store the cluster's data in plain text",
            fix: "set --encryption-key-file or --encryption-vault-key, or --join-unencrypted"
        )
    }

    /// Fails if no member has answered, because guessing could expose the cluster.
    private static func settings(
        in replies: [Reply],
        of cluster: ClusterID
    ) throws(CLIError) -> [String] {
        let answers = replies.compactMap { try? $0.result.get() }.filter { $0.cluster == cluster }
        guard !answers.isEmpty else { throw unknownSettings(replies) }
        return answers.flatMap { $0.inheritedSettings.split(separator: ",").map(String.init) }
    }

    private static func unknownSettings(_ replies: [Reply]) -> CLIError {
        CLIError(
            failure: "cannot get the security settings from the other nodes",
            cause: replies.map(problem).joined(separator: "; "),
            fix: "check that their peer ports are reachable, and that all nodes use the same "
                + "peer CA or none"
        )
    }

    /// Asks the other members how their Kafka listeners authenticate; nil if none reports a mode.
    func kafkaAuthModes(of admission: JoinResponse) async throws(CLIError) -> KafkaAuthModes? {
        func query() async throws(CLIError) -> KafkaAuthModes? {
            let replies = await ask(admission.peers.map(\.address))
            return try kafkaAuthModes(from: replies, of: admission.cluster)
        }
        // A node without a Kafka listener may be given one later, but need not wait for an answer.
        if node.listeners(of: .kafka).isEmpty { return try? await query() }
        guard node.inheritsKafkaAuth, !admission.peers.isEmpty else { return nil }
        return try await retrying(query)
    }

    func kafkaAuthModes(
        from replies: [Reply],
        of cluster: ClusterID
    ) throws(CLIError) -> KafkaAuthModes? {
        let items = try Self.settings(in: replies, of: cluster).filter {
            $0 != Self.encryptionMark && !$0.hasPrefix(StoreCheck.prefix)
        }
        guard let modes = KafkaAuthModes(items.joined(separator: ",")) else {
            throw Self.unknownSettings(replies)
        }
        return modes.text.isEmpty ? nil : modes
    }

    private func retrying<Value>(
        _ attempt: () async throws(CLIError) -> Value
    ) async throws(CLIError) -> Value {
        try await Retry.run(
            for: Self.retryPeriod,
            backoff: .constant(Self.retryInterval),
            while: { _ in true },
            attempt
        )
    }

    private func attempt() async throws(CLIError) -> JoinResponse {
        guard node.join.isEmpty else { return try await join() }
        let others = node.members.filter { $0.id != node.id }.compactMap(\.peer)
        guard !others.isEmpty else {
            throw CLIError(
                failure: "--initial-cluster-state existing requires other members to join",
                cause: "\(node.dataDirectory) holds no data, and --initial-cluster lists only "
                    + "this node",
                fix: "use the --initial-cluster that 'etcdctl member add' printed, or correct "
                    + "--data-dir"
            )
        }
        return try admission(from: await ask(others))
    }

    private func join() async throws(CLIError) -> JoinResponse {
        let list: MemberListResponse
        do {
            list = try await memberList()
        } catch {
            let replies = await ask(node.join)
            guard replies.contains(where: { (try? $0.result.get()) != nil }) else { throw error }
            return try admission(from: replies)
        }
        return try admission(from: list)
    }

    typealias Reply = (peer: Address, result: Result<MemberQuery.Answer, MemberQuery.Failure>)

    private func ask(_ peers: [Address]) async -> [Reply] {
        let replies = await withTaskGroup(of: Reply.self, returning: [Reply].self) { group in
            for peer in peers {
                group.addTask {
                    let answer = await machine.ask(peer, tls: tls)
                    return (peer, answer)
                }
            }
            var replies: [Reply] = []
            for await reply in group { replies.append(reply) }
            return replies
        }
        return replies.sorted { $0.peer.description < $1.peer.description }
    }

    /// Uses the newest member list, because a lagging node may still list a predecessor at this address.
    func admission(from replies: [Reply]) throws(CLIError) -> JoinResponse {
        let answers = replies.compactMap { try? $0.result.get() }
        guard let newest = answers.max(by: { $0.roster.appliedIndex < $1.roster.appliedIndex })
        else { throw unanswered(replies) }
        guard answers.allSatisfy({ $0.cluster == newest.cluster }) else {
            throw CLIError(
                failure: "the nodes to join belong to different clusters",
                cause: "they report different cluster IDs",
                fix: "use the --initial-cluster that 'etcdctl member add' printed"
            )
        }
        return try admission(to: newest.cluster, members: newest.roster.members)
    }

    private static func problem(with reply: Reply) -> String {
        switch reply.result {
        case .failure(.failed(let reason)): "\(reply.peer): \(reason)"
        case .failure(.unsupported): "\(reply.peer): is too old to be joined"
        case .success: "\(reply.peer): belongs to another cluster, or runs a newer version"
        }
    }

    private func unanswered(_ replies: [Reply]) -> CLIError {
        let reasons = replies.map(Self.problem)
        let isUnsupported = replies.contains { $0.result == .failure(.unsupported) }
        return CLIError(
            failure: "cannot get the member list from the nodes in --initial-cluster",
            cause: reasons.joined(separator: "; "),
            fix: isUnsupported
                ? "upgrade the cluster first; see docs/operations/upgrade.md"
                : "check that they are running, and that all nodes use the same peer CA or none"
        )
    }

    private func memberList() async throws(CLIError) -> MemberListResponse {
        do {
            return try await machine.memberList(from: node.join, tls: node.joinsByTLS ? tls : nil)
        } catch {
            throw CLIError(
                failure: "cannot get the member list from \(endpoints)",
                cause: "\(error)",
                fix: node.joinsByTLS
                    ? "check that they are running; if --peer-ca-file did not sign their "
                        + "--cert-file, give --join their peer addresses instead"
                    : "check that they are running; if their client ports use TLS, give --join "
                        + "their peer addresses, with the --peer-*-file settings that they use"
            )
        }
    }

    private var endpoints: String {
        let scheme = node.joinsByTLS ? Address.secureScheme : ""
        return node.join.map { scheme + "\($0)" }.joined(separator: ",")
    }

    func admission(from response: MemberListResponse) throws(CLIError) -> JoinResponse {
        let members = response.members.flatMap { member in
            member.peerURLs.map {
                MemberRoster.Member(id: NodeID(member.id), name: member.name, peerURL: $0)
            }
        }
        return try admission(
            to: ClusterID(response.header?.clusterID ?? 0),
            members: members,
            clientEndpoints: endpoints
        )
    }

    /// This node is the member that has its advertised peer address.
    ///
    /// `clientEndpoints` is nil if peer ports have answered, which no command can connect to.
    private func admission(
        to cluster: ClusterID,
        members: [MemberRoster.Member],
        clientEndpoints: String? = nil
    ) throws(CLIError) -> JoinResponse {
        let options = clientEndpoints.map { " --endpoints \($0)" } ?? ""
        let entries = members.compactMap { member in
            PeerURL(member.peerURL).map {
                PeerEntry(node: member.id, address: Address(host: $0.host, port: $0.port))
            }
        }
        let address = node.peerAdvertised ?? node.peer
        guard let own = entries.first(where: { $0.address == address }) else {
            if let address, address.isWildcard { throw Self.notAdvertised(address) }
            throw notAdded(address?.description ?? "HOST:PORT", options: options)
        }
        let id = own.node.hex
        let name = members.first { $0.id == own.node }?.name ?? ""
        // A founder's ID derives from its name. It is a voter from the beginning, started or not.
        guard name.isEmpty, own.node != node.id else {
            throw CLIError(
                failure: "member \(id) has started before, as '\(name.isEmpty ? node.name : name)'",
                cause:
                    "\(node.dataDirectory) does not hold its data, and it must not vote without it",
                fix:
                    "correct --data-dir, or run 'martlet cluster remove \(id)\(options)' and add the node again"
            )
        }
        let peers = entries.filter { $0.node != own.node }
        return JoinResponse(cluster: cluster, node: own.node, peers: peers)
    }

    private static func notAdvertised(_ address: Address) -> CLIError {
        CLIError(
            failure: "the cluster has no member at \(address)",
            cause: "other nodes cannot dial a wildcard, so this node must advertise an address",
            fix: "set --peer-advertised HOST:\(address.port), and add the member with that address"
        )
    }

    private func notAdded(_ address: String, options: String) -> CLIError {
        let scheme = tls == nil ? "http" : "https"
        return CLIError(
            failure: "the cluster has no member at \(address)",
            cause: "a node must be added with its peer address before it can join",
            fix: node.join.isEmpty
                ? "etcdctl member add \(node.name) --peer-urls \(scheme)://\(address)"
                : (options.isEmpty ? "with your context for the cluster: " : "")
                    + "martlet cluster add \(address)\(options)"
        )
    }
}
