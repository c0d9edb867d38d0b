internal import HTTPTypes
internal import Hummingbird
internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletOperations

/// The two requests of `martlet join`, whose only credential is the token.
///
/// Until the token has matched, a request costs one hash and no message to another node.
struct JoinRoutes: APIRoutes {
    private struct JoinOffer: Codable {
        let clientCa: String
        let timeMs: Int64
    }

    private struct JoinRequest: Codable {
        let token: String
        let claim: String
        let name: String
        let peer: String
    }

    private struct JoinGrant: Codable {
        let peerCa: String
        let peerKey: String
        let clientCa: String
        let clientKey: String
        let peers: [String]
    }

    private static let action = "Join"
    private static let requestBytesMax = 2_048
    private static let claimBytesMin = 32
    private static let unknownToken = APIError(
        .unauthenticated,
        "the token is wrong, was deleted, or has expired"
    )

    let host: JoinHost
    let authenticator: Authenticator

    func add(to table: inout RouteTable) {
        table.addOpen(.get, "join", returns: JoinOffer.self) { _ in
            let bundle = try host.authority(.client).bundle
            return try .json(JoinOffer(clientCa: bundle, timeMs: Runtime.wallMilliseconds))
        }
        table.addOpen(.post, "join", takes: JoinRequest.self, returns: JoinGrant.self) {
            try .json(await join($0))
        }
    }

    private func join(_ request: APIRequest) async throws -> JoinGrant {
        guard request.connection.isEncrypted else {
            throw APIError(.forbidden, "joining needs TLS: use the node's port 8443")
        }
        let body = try await request.body(JoinRequest.self, bytesMax: Self.requestBytesMax)
        let caller = try await authenticator.anonymousCaller(on: request.connection)
        guard let token = JoinToken(body.token),
            JoinTokenRecord.all(in: caller.metadata).contains(where: { $0.matches(token) })
        else {
            caller.audit(Self.action, "unknown join token", .denied)
            throw Self.unknownToken
        }
        guard let peer = Address(body.peer), body.claim.utf8.count >= Self.claimBytesMin else {
            throw APIError(.invalidRequest, "peer is not HOST:PORT, or claim is too short")
        }
        let subject = "join token \(token.id) for \(peer)"
        do {
            let grant = try await admit(body, at: peer, by: token, for: caller)
            caller.audit(Self.action, subject, .succeeded)
            try await caller.awaitAudit()
            return grant
        } catch {
            caller.audit(
                Self.action,
                subject,
                APIError(error).code == .forbidden ? .denied : .failed
            )
            throw error
        }
    }

    /// Each step can be repeated.
    ///
    /// A use is reserved before the member is added, and released if that is refused. It is final before
    /// the keys are sent, so a concurrent request of the same machine cannot release it afterwards.
    private func admit(
        _ body: JoinRequest,
        at peer: Address,
        by token: JoinToken,
        for caller: Caller
    ) async throws -> JoinGrant {
        let (peerCA, clientCA) = (try host.authority(.peer), try host.authority(.client))
        let client = caller.node.client(
            as: .maintenance(in: .default),
            from: SessionPeer(host: caller.host, isLoopback: false)
        )
        let image = try await caller.node.currentMetadata()
        let now = Runtime.wallMilliseconds
        _ = try Self.record(of: token, in: image).reserved(for: body.claim, at: now)
        func update(_ change: (JoinTokenRecord) throws -> JoinTokenRecord) async throws {
            let record = try Self.record(of: token, in: await caller.node.currentMetadata())
            let changed = try change(record)
            if changed != record { try await Self.store(changed, replacing: record, with: client) }
        }
        let url = Address.secureScheme + peer.description
        let peers = image.members.flatMap(\.peerURLs).filter { $0 != url }
            .map { Address.authority($0[...]) }
        guard !peer.isLoopback || peers.allSatisfy({ Address($0)?.isLoopback == true }) else {
            throw APIError(.conflict, "the other nodes cannot reach the loopback address \(peer)")
        }
        if try !Self.isAdded(body.name, at: url, in: image) {
            try await update { try $0.retiring(body.claim).reserved(for: body.claim, at: now) }
            // The member is a learner in each group until it has caught up, so it costs no quorum.
            do {
                try await client.cluster().call(MemberAddRequest(peerURLs: [url]))
            } catch {
                if Self.isRefusal(error) { try await update { $0.released(by: body.claim) } }
                throw APIError(
                    .unavailable,
                    "no member can be added while another is down or has not started: "
                        + APIError(error).message
                )
            }
        }
        try await update { try $0.redeemed(by: body.claim, at: now) }
        return JoinGrant(
            peerCa: peerCA.bundle,
            peerKey: peerCA.key,
            clientCa: clientCA.bundle,
            clientKey: clientCA.key,
            peers: peers
        )
    }

    private static func record(
        of token: JoinToken,
        in image: MetadataImage
    ) throws(APIError) -> JoinTokenRecord {
        guard let record = JoinTokenRecord.all(in: image).first(where: { $0.matches(token) })
        else { throw unknownToken }
        return record
    }

    /// Whether the member has certainly not been added.
    private static func isRefusal(_ error: any Error) -> Bool {
        guard let error = error as? ClientError else { return false }
        if error.reason == .unhealthyCluster { return true }
        return error.status != nil && !error.isTransient
            && ![.outcomeUnknown, .timedOut, .cancelled].contains(error.reason)
    }

    /// Whether an earlier attempt or `cluster replace` has added the member, which has not started since.
    private static func isAdded(
        _ name: String,
        at url: String,
        in image: MetadataImage
    ) throws(APIError) -> Bool {
        let member = image.members.first { $0.peerURLs.contains(url) }
        if let member, !image.hasStarted(member.id) { return true }
        let namesake = image.members.first { image.node($0.id)?.name == name }
        guard let taken = member ?? namesake else { return false }
        throw APIError(
            .conflict,
            "member \(image.node(taken.id)?.name ?? "") (\(taken.id.hex)) has this "
                + (member == nil ? "name" : "address")
        )
    }

    /// Fails if another request has changed the record since it was read, so no use is counted twice.
    private static func store(
        _ changed: JoinTokenRecord,
        replacing record: JoinTokenRecord,
        with client: NodeClient
    ) async throws(APIError) {
        let change = ChangeJoinTokens(action: "RedeemJoinToken", stored: [changed])
        do {
            try await client.perform(Conditional(change, if: [.cluster(having: [record.setting])]))
        } catch {
            throw APIError(
                .unavailable,
                "the token's use was not recorded: \(APIError(error).message)"
            )
        }
    }
}
