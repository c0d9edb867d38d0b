internal import DequeModule
internal import MartletController
internal import MartletCryptography
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime

/// Serves SaslHandshake and SaslAuthenticate (KIP-43, 84, 152, 255, 368) on the connection's shard.
///
/// Neither the response to a failed login nor its timing reveals whether the user, the password or the
/// mechanism was wrong. A login that was not checked is disconnected without a response, because clients
/// retry after that but give up after a rejection.
final class LoginHandler: RequestHandler {
    unowned let context: HandlerContext

    /// Failed logins whose responses are delayed, earliest first.
    private var rejections: Deque<(due: Instant, call: Call, reason: String)> = []

    /// The users, the version of the tenants and the mapping rules when the sessions were last checked.
    private var checked = (users: UserTable(), tenancy: UInt64(0), rules: ExactName?.none)
    private var cachedMapper = CertificateMapper()
    private var checkedVersion: UInt64?

    init(context: HandlerContext) { self.context = context }

    func handshake(_ request: SASLHandshakeRequest, _ call: Call) {
        guard let session = context.sessions[call.client] else { return }
        switch session.login.step {
        case .decided, .tokenRejected: return context.disconnect(call)
        case .none, .chosen, .challenged: break
        }
        let offered = LoginMechanism.offered(
            onPrivateLine: session.isPrivate,
            acceptsTokens: context.environment.tokens != nil
        ).filter { clusterSettings.allows(mechanism: $0.name) }
        var response = SASLHandshakeResponse(mechanisms: offered.map(\.name))
        if let chosen = offered.first(where: { $0.name == request.mechanism }) {
            session.login.step = .chosen(chosen)
            session.login.isRaw = call.version == 0
            // The user may have been created a moment ago.
            return context.catchUpWithHome { [self] in reply(response, to: call) }
        }
        response.errorCode = .unsupportedSASLMechanism
        recordFailure(of: .anonymous, "login by an unsupported mechanism", from: call.client)
        reply(response, to: call)
        session.closeAfterResponses()
    }

    func authenticate(_ request: SASLAuthenticateRequest, _ call: Call) {
        guard let session = context.sessions[call.client] else { return }
        switch session.login.step {
        case .chosen(.plain): checkPassword(request.authBytes, call, session)
        case .chosen(.oauthBearer): checkToken(request.authBytes, call, session)
        case .tokenRejected(let reason): scheduleRejection(call, session, reason: reason)
        case .chosen(.scram(let mechanism)):
            do throws(SASLError) {
                guard request.authBytes.count <= Limits.scramOpeningBytesMax else {
                    throw .malformed("the client-first message is too long")
                }
                challenge(
                    try SCRAMOpening(decoding: request.authBytes.compacted),
                    mechanism,
                    call,
                    session
                )
            } catch {
                reject(.scram(mechanism), call, session, error)
            }
        case .challenged(let mechanism, let user, let record, let challenge):
            guard !isThrottled(user, call) else { return context.disconnect(call) }
            do throws(SASLError) {
                let signature = try challenge.answer(to: request.authBytes)
                guard let record else { throw SASLError.refused }
                accept(
                    .success(.password(record)),
                    of: user,
                    by: .scram(mechanism),
                    signature,
                    call,
                    session
                )
            } catch {
                logins.throttle.recordFailure(user, from: call.client.address)
                reject(.scram(mechanism), call, session, error, user: user)
            }
        case .none, .decided:
            let response = SASLAuthenticateResponse(
                errorCode: .illegalSASLState,
                errorMessage: "SaslHandshake must be sent before SaslAuthenticate"
            )
            reply(response, to: call)
            session.closeAfterResponses()
        }
    }

    /// Resolves the connection's client certificate, if it has one that has not been read yet.
    func readCertificate(of session: CallerSession) {
        guard case .unread(let names) = session.login.certificate else { return }
        var identity = mapper.identity(of: names, in: image)
        // A mapped user is not the one whose deletion the connection's tracker checks.
        identity?.proof = LoginProof(issuedAt: session.login.tracked?.certificate?.issuedAt ?? 0)
        session.login.certificate = .named(names, identity)
        if let identity, image.rejection(of: identity) == nil {
            session.login.tracked?.note(identity)
        } else if let client = session.client,
            let name = mapper.rules == nil ? names.commonName : names.subject,
            UserRecord.isSound(name)
        {
            recordFailure(of: identity ?? .anonymous, "login by certificate \(name)", from: client)
        }
    }

    /// Sends the rejections that are due.
    func tick() {
        while let first = rejections.first, first.due <= now {
            rejections.removeFirst()
            sendRejection(to: first.call, reason: first.reason)
        }
    }

    /// Runs before a turn's results are delivered, so that none reaches a login that the turn has ended.
    func closeRevokedSessions() {
        guard checkedVersion != shard.metadataVersion else { return }
        checkedVersion = shard.metadataVersion
        let mapper = mapper
        guard let image = shard.metadata,
            (image.users, image.tenancy.version, mapper.rules) != checked
        else {
            return
        }
        checked = (image.users, image.tenancy.version, mapper.rules)
        for session in context.sessions.all where session.login.isRevoked(in: image, mapper) {
            session.abort()
        }
    }

    private var mapper: CertificateMapper {
        let rules = clusterSettings.principalRules.map(ExactName.init)
        if rules != cachedMapper.rules { cachedMapper = CertificateMapper(rules: rules) }
        return cachedMapper
    }

    /// The shorter of the node's and the cluster's limits on a login; nil if neither has one.
    private var sessionNanoseconds: UInt64? {
        let shared = clusterSettings.nanoseconds(.reauthentication)
        return shared == 0
            ? settings.sessionNanoseconds : min(shared, settings.sessionNanoseconds ?? .max)
    }

    private var image: MetadataImage { shard.metadata ?? MetadataImage() }
    private var users: UserTable { image.users }
    private var logins: LoginService { context.environment.logins }

    private func isThrottled(_ user: String, _ call: Call) -> Bool {
        logins.throttle.advance(to: now)
        return logins.throttle.isThrottled(user, from: call.client.address)
    }

    private func challenge(
        _ opening: SCRAMOpening,
        _ mechanism: SCRAMMechanism,
        _ call: Call,
        _ session: CallerSession
    ) {
        guard !isThrottled(opening.user, call) else { return context.disconnect(call) }
        let challenge = opening.challenge(
            users.credential(of: opening.user, mechanism),
            ownNonce: Base64.encode(random.bytes(24))
        )
        session.login.step = .challenged(
            mechanism,
            user: opening.user,
            users[opening.user],
            challenge
        )
        let response = SASLAuthenticateResponse(errorMessage: nil, authBytes: challenge.message)
        respond(response, to: call, isRaw: session.login.isRaw)
    }

    /// Deriving the key from a PLAIN password takes milliseconds, so a worker does it.
    private func checkPassword(_ message: ByteSlice, _ call: Call, _ session: CallerSession) {
        let plain: PlainMessage
        do throws(SASLError) {
            plain = try PlainMessage(decoding: message)
        } catch {
            return reject(.plain, call, session, error)
        }
        guard !isThrottled(plain.user, call) else { return context.disconnect(call) }
        session.login.step = .decided
        let resume = context.router.resumption { [self] (result: Result<LoginClaim, LoginError>) in
            guard let session = context.sessions[call.client] else { return }
            accept(result, of: plain.user, by: .plain, .empty, call, session)
        }
        logins.check(
            password: plain.password,
            of: plain.user,
            from: call.client.address,
            in: image,
            completion: resume
        )
    }

    /// Completes a login whose password has been checked.
    private func accept(
        _ result: Result<LoginClaim, LoginError>,
        of user: String,
        by mechanism: LoginMechanism,
        _ message: ByteSlice,
        _ call: Call,
        _ session: CallerSession
    ) {
        do throws(LoginError) {
            let identity = try image.identity(for: result.get(), at: context.wallTime)
            let end = sessionNanoseconds.map { now + $0 }
            begin(
                Login.Session(identity: identity, mechanism: mechanism, end: end),
                message,
                call,
                session
            )
        } catch {
            guard error != .throttled else { return context.disconnect(call) }
            guard error == .suspended else {
                return reject(mechanism, call, session, .refused, user: user)
            }
            recordFailure(
                of: image.identity(ofLogin: user) ?? .anonymous,
                "login by \(mechanism.name)",
                from: call.client
            )
            scheduleRejection(call, session, reason: error.description)
        }
    }

    private func begin(
        _ login: Login.Session,
        _ message: ByteSlice,
        _ call: Call,
        _ session: CallerSession
    ) {
        let isRaw = session.login.isRaw
        guard session.login.begin(login) else {
            let attempt = "login by \(login.mechanism?.name ?? "a node")"
            recordFailure(of: login.identity, attempt, from: call.client)
            return scheduleRejection(call, session, reason: SASLError.otherIdentity.sentence)
        }
        context.counters.logins &+= 1
        let response = SASLAuthenticateResponse(
            errorMessage: nil,
            authBytes: message,
            sessionLifetimeMs: login.end.map { Int64(($0.number - now.number) / 1_000_000) } ?? 0
        )
        respond(response, to: call, isRaw: isRaw)
    }

    private func reject(
        _ mechanism: LoginMechanism,
        _ call: Call,
        _ session: CallerSession,
        _ error: SASLError,
        user: String? = nil
    ) {
        // The name of an unknown user is not recorded, because it may be a misplaced password.
        let claimed = user.flatMap { users[$0] == nil ? nil : image.identity(ofLogin: $0) }
        recordFailure(of: claimed ?? .anonymous, "login by \(mechanism.name)", from: call.client)
        scheduleRejection(call, session, reason: error.sentence)
    }

    private func scheduleRejection(_ call: Call, _ session: CallerSession, reason: String) {
        session.login.step = .decided
        rejections.append((now + clusterSettings.nanoseconds(.failedLoginDelay), call, reason))
    }

    private func recordFailure(
        of identity: Identity,
        _ attempt: String,
        from client: ClientConnection
    ) {
        context.counters.failedLogins &+= 1
        context.pipeline.record(
            .denied,
            "Authenticate",
            on: attempt,
            by: identity,
            from: client.address,
            api: .kafka
        )
    }

    private func sendRejection(to call: Call, reason: String) {
        guard let session = context.sessions[call.client] else { return }
        // Raw tokens cannot carry an error.
        guard !session.login.isRaw else { return context.disconnect(call) }
        let response = SASLAuthenticateResponse(
            errorCode: .saslAuthenticationFailed,
            errorMessage: "Authentication failed: \(reason)"
        )
        reply(response, to: call)
        session.closeAfterResponses()
    }

    /// Clients before Kafka 1.0 exchange raw tokens, each prefixed with its length.
    private func respond(_ response: SASLAuthenticateResponse, to call: Call, isRaw: Bool) {
        guard isRaw else { return reply(response, to: call) }
        var length = ByteWriter()
        length.integer(UInt32(response.authBytes.count).byteSwapped)
        context.finish(call, with: Reply(pieces: [length.slice, response.authBytes]))
    }
}

extension ClientConnection {
    /// The IP address, without the slash that Kafka puts before it.
    fileprivate var address: String { String(host.text.dropFirst()) }
}

// OAUTHBEARER. Failures are not throttled: a token cannot be guessed, and a bad one names no user.
extension LoginHandler {
    private func checkToken(_ bytes: ByteSlice, _ call: Call, _ session: CallerSession) {
        let message: OAuthBearerMessage
        do throws(SASLError) {
            message = try OAuthBearerMessage(decoding: bytes)
        } catch {
            return reject(.oauthBearer, call, session, error)
        }
        guard let verifier = context.environment.tokens else { return context.disconnect(call) }
        session.login.step = .decided
        let actsAs = message.authorizationID
        let resume = context.router.resumption {
            [self] (result: Result<VerifiedToken, TokenError>) in
            switch result {
            case .success(let token): accept(token, as: actsAs, call, isMetadataCurrent: false)
            case .failure(.invalid(let reason)): rejectToken(of: .anonymous, call, reason: reason)
            case .failure(.unavailable): context.disconnect(call)
            }
        }
        verifier.verify(message.token.text, completion: resume)
    }

    private func accept(
        _ token: VerifiedToken,
        as authorizationID: String?,
        _ call: Call,
        isMetadataCurrent: Bool
    ) {
        guard let session = context.sessions[call.client] else { return }
        let identity: Identity
        let time = context.wallTime
        do throws(LoginError) {
            identity = try image.identity(for: .token(token), at: time)
        } catch {
            if isMetadataCurrent || error == .expired {
                return rejectToken(
                    of: image.claimant(of: .token(token)) ?? .anonymous,
                    call,
                    reason: error.description
                )
            }
            // The tenant may have been created or resumed a moment ago, and a rejection is fatal to clients.
            return context.syncMetadata { [self] isCurrent in
                guard isCurrent else { return context.disconnect(call) }
                accept(token, as: authorizationID, call, isMetadataCurrent: true)
            }
        }
        if let name = authorizationID, ExactName(name) != ExactName(token.user),
            image.identity(ofLogin: name) != identity
        {
            return rejectToken(of: identity, call, reason: SASLError.otherIdentity.sentence)
        }
        let milliseconds = min(token.expiresAt - time, Self.tokenMillisecondsMax)
        let end = now + min(UInt64(milliseconds) * 1_000_000, sessionNanoseconds ?? .max)
        let login = Login.Session(
            identity: identity,
            mechanism: .oauthBearer,
            end: end
        )
        begin(login, .empty, call, session)
    }

    /// A year; clients convert the lifetime to nanoseconds, which must not overflow.
    private static let tokenMillisecondsMax: Int64 = 365 * 86_400_000

    /// Sends the error challenge (RFC 7628, section 3.2.2); the reason follows the client's acknowledgement.
    private func rejectToken(of identity: Identity, _ call: Call, reason: String) {
        recordFailure(of: identity, "login by OAUTHBEARER: \(reason)", from: call.client)
        guard let session = context.sessions[call.client] else { return }
        session.login.step = .tokenRejected(reason: reason)
        let challenge = OAuthBearerMessage.errorChallenge
        let response = SASLAuthenticateResponse(errorMessage: nil, authBytes: challenge)
        respond(response, to: call, isRaw: session.login.isRaw)
    }
}
