import MartletCLISupport
import MartletClientCore
import MartletController
import MartletEtcdWire
import MartletHost
import MartletModel
import MartletMonitoring

/// The peer address and start command of a member that is being added.
struct NewMember {
    let url: String
    private let members: [Member]

    /// A peer address without a scheme gets that of the existing members.
    init(at peer: String, among members: [Member] = []) throws(CLIError) {
        self.members = members
        url = peer.contains("://") ? peer : (Self.useTLS(members) ? "https://" : "http://") + peer
        guard PeerURL(url) != nil else { throw Address.invalid(peer, option: "the peer address") }
    }

    private static func useTLS(_ members: [Member]) -> Bool {
        members.flatMap(\.peerURLs).contains { $0.hasPrefix(Address.secureScheme) }
    }

    /// The command that starts the new node.
    ///
    /// If clients use TLS it joins through the peer ports, which needs no client CA or certificate.
    func startCommand(joining target: EtcdTarget) -> String {
        let peers = members.compactMap(\.peerURLs.first).map { Address.authority($0[...]) }
        let join =
            target.connection.settings.tls.isEnabled
            ? peers : target.connection.addresses.map { "\($0)" }
        let tls = " --peer-cert-file FILE --peer-key-file FILE --peer-ca-file FILE"
        return "martlet start --name NAME --data-dir DIR --etcd HOST:PORT --kafka HOST:PORT "
            + "--peer \(Address.authority(url[...])) --join \(join.joined(separator: ","))"
            + (Self.useTLS(members) ? tls : "")
    }

    /// What `startCommand` leaves out, and the shorter way where there is one.
    var reminder: String {
        let settings =
            "add the other nodes' TLS, OIDC and --listener settings: they are not replicated"
        guard Self.useTLS(members), let peer = PeerURL(url) else { return settings }
        return "\(settings). If 'martlet init' made the cluster, use instead the join command that "
            + "'martlet cluster token create' prints, with --host \(peer.host)"
            + (peer.port == 2_380 ? "" : " and a peer setting for port \(peer.port)")
    }
}

extension Member {
    var label: String { name.isEmpty ? "member \(hex)" : "\(name) (\(hex))" }

    /// Its part in the control group and the `default` keyspace.
    var vote: String { isStandby ? "standby" : isLearner ? "learner" : "voter" }

    /// Whether it was added as a learner and has not been promoted.
    var awaitsPromotion: Bool { isLearner && !isStandby }

    /// What to tell an operator who expects a standby to vote; nil for other members.
    var standbyNote: String? {
        guard isStandby else { return nil }
        return
            "\(label) is a standby: it serves clients and holds replicas, but the control group has "
            + "enough voters; see the cluster setting \(ControlVoters.setting)"
    }

    /// The advertised etcd address.
    ///
    /// Nil if the member has never started.
    var endpoint: Endpoint? {
        guard let host = clientURLs.first?.split(separator: "/").last,
            let address = Address(String(host))
        else { return nil }
        return Endpoint(host: address.host, port: address.port)
    }

    /// The JSON or YAML result of a command: the member, and whether `action` took place.
    func result(_ action: String, _ isDone: Bool) -> OutputValue {
        ["name": .text(name), "id": .text(hex), action: .flag(isDone)]
    }
}

extension [Member] {
    /// The member with that name or ID.
    ///
    /// Nil if there is none, or if several have the name.
    func first(named name: String) -> Member? {
        let byName = filter { $0.name == name }
        if byName.count == 1 { return byName[0] }
        return first { $0.id == UInt64(name, radix: 16) }
    }

    func named(_ name: String) throws(CLIError) -> Member {
        if let member = first(named: name) { return member }
        throw CLIError(
            failure: "there is no member '\(name)'",
            cause: "the members are \(map(\.label).joined(separator: ", "))",
            fix: "martlet cluster status"
        )
    }
}

extension VoterCount {
    /// One line for people, about a cluster of `members`.
    func summary(among members: Int) -> String {
        let margin =
            spare < 0 ? "is lost" : "survives \(Count.of(spare, "more failure"))"
        return "voters: \(voters) of \(Count.of(members, "member")); "
            + "the control group's quorum \(margin)"
    }
}

extension EtcdClient {
    /// A linearizable read of the member list.
    func memberList() async throws(ClientError) -> MemberListResponse {
        try await call(.memberList, MemberListRequest(linearizable: true))
    }

    func listNodes() async throws(ClientError) -> [NodeSummary] {
        let response: ListNodesResponse = try await call(.listNodes, ListNodesRequest())
        return response.nodes
    }

    /// The member with that name or ID.
    func member(_ name: String) async throws -> Member {
        try await memberList().members.named(name)
    }

    func addMember(
        _ url: String,
        learner isLearner: Bool,
        isReplacement: Bool = false
    ) async throws(ClientError) -> Member {
        let response: MemberAddResponse = try await call(
            .memberAdd,
            MemberAddRequest(peerURLs: [url], isLearner: isLearner, isReplacement: isReplacement)
        )
        guard let member = response.member else {
            throw .invalidResponse("MemberAdd returned no member")
        }
        return member
    }

    /// Promotes a learner, and waits until it votes in every group that the connected node knows.
    ///
    /// Until then, the loss of another node could cost a group its majority.
    func promote(
        _ member: Member,
        isResuming: Bool = false,
        until deadline: ContinuousClock.Instant,
        output: OutputOptions
    ) async throws(ClientError) {
        var isPromoted = isResuming
        while true {
            do throws(ClientError) {
                let _: MemberPromoteResponse = try await call(
                    .memberPromote,
                    MemberPromoteRequest(id: member.id)
                )
                return
            } catch {
                // The last group may have added the vote between two requests.
                if isPromoted, error.reason == .notLearner { return }
                guard error.reason == .promotionIncomplete, .now < deadline else {
                    throw error
                }
                if !isPromoted {
                    output.step("promoted \(member.label); waiting until it votes in every group")
                }
                isPromoted = true
            }
        }
    }
}
