internal import Bytes
internal import Controller
internal import Credentials
internal import DequeModule
internal import Environment
internal import Groups
internal import KafkaWire
internal import Model
internal import SASLWire
internal import Sessions

/// Serves SaslHandshake and SaslAuthenticate (KIP-43, 84, 152, 368) on the connection's shard.
///
/// Neither the response to a failed login nor its timing reveals whether the user, the password or the
/// mechanism was wrong. A login that was not checked is disconnected without a response, because clients
/// retry after that but give up after a rejection.
final class LoginHandler: RequestHandler {
    unowned let context: HandlerContext

    /// Failed logins whose responses are delayed, earliest first.
    private var rejections: Deque<(due: Instant, call: Call, reason: String)> = []

    /// The users when the sessions were last checked against them.
    private var checkedUsers = UserTable()

    init(context: HandlerContext) { self.context = context }

    func handshake(_ request: SASLHandshakeRequest, _ call: Call) {
        guard let session = context.sessions[call.client] else { return }
        if case .decided = session.login.step { return context.disconnect(call) }
        let offered = LoginMechanism.offered(onPrivateLine: session.isPrivate)
        var response = SASLHandshakeResponse(mechanisms: offered.map(\.name))
        if let chosen = offered.first(where: { $0.name == request.mechanism }) {
            session.login.step = .chosen(chosen)
            session.login.isRaw = call.version == 0
            // The user may have been created a moment ago.
            return context.catchUpWithHome { [self] in reply(response, to: call) }
        }
        response.errorCode = .unsupportedSASLMechanism
        context.counters.failedLogins &+= 1
        reply(response, to: call)
        session.closeAfterResponses()
    }

    func authenticate(_ request: SASLAuthenticateRequest, _ call: Call) {
        guard let session = context.sessions[call.client] else { return }
        switch session.login.step {
        case .chosen(.plain): checkPassword(request.authBytes, call, session)
        case .chosen(.scram(let mechanism)):
            do throws(SASLError) {
                challenge(try SCRAMOpening(decoding: request.authBytes), mechanism, call, session)
            } catch {
                reject(call, session, error)
            }
        case .challenged(let mechanism, let user, let challenge):
            guard !isThrottled(user, call) else { return context.disconnect(call) }
            do throws(SASLError) {
                let signature = try challenge.answer(to: request.authBytes)
                accept(user, by: .scram(mechanism), signature, call, session)
            } catch {
                reject(call, session, error, user: user)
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

    /// Sends the rejections that are due, and closes the connections of deleted users.
    func tick() {
        if context.isHome { context.shared.loginThrottle.advance(to: now) }
        while let first = rejections.first, first.due <= now {
            rejections.removeFirst()
            sendRejection(to: first.call, reason: first.reason)
        }
        let users = users
        guard users != checkedUsers else { return }
        checkedUsers = users
        for session in context.sessions.all {
            if let user = session.login.session?.user, users[user] == nil { session.close() }
        }
    }

    private var users: UserTable { shard.metadata?.users ?? UserTable() }

    private func isThrottled(_ user: String, _ call: Call) -> Bool {
        context.shared.loginThrottle.isThrottled(user, from: call.client.host)
    }

    private func challenge(
        _ opening: SCRAMOpening,
        _ mechanism: SCRAMMechanism,
        _ call: Call,
        _ session: KafkaSession
    ) {
        guard !isThrottled(opening.user, call) else { return context.disconnect(call) }
        let challenge = opening.challenge(
            users.credential(of: opening.user, mechanism),
            ownNonce: Base64.encode(random.bytes(24))
        )
        session.login.step = .challenged(mechanism, user: opening.user, challenge)
        let response = SASLAuthenticateResponse(errorMessage: nil, authBytes: challenge.message)
        respond(response, to: call, isRaw: session.login.isRaw)
    }

    /// Deriving the key from a PLAIN password takes milliseconds, so a worker does it.
    private func checkPassword(_ message: ByteSlice, _ call: Call, _ session: KafkaSession) {
        let plain: PlainMessage
        do throws(SASLError) {
            plain = try PlainMessage(decoding: message)
        } catch {
            return reject(call, session, error)
        }
        guard !isThrottled(plain.user, call) else { return context.disconnect(call) }
        let credential = users.credential(of: plain.user)
        session.login.step = .decided
        let isAccepted = context.router.offload(to: context.environment.workers) {
            credential.accepts(password: plain.password)
        } completion: { [self] isCorrect in
            guard let session = context.sessions[call.client] else { return }
            // Other attempts may have failed in the meantime.
            guard !isThrottled(plain.user, call) else { return context.disconnect(call) }
            guard isCorrect else { return reject(call, session, .refused, user: plain.user) }
            accept(plain.user, by: .plain, .empty, call, session)
        }
        if !isAccepted { context.disconnect(call) }
    }

    private func accept(
        _ user: String,
        by mechanism: LoginMechanism,
        _ message: ByteSlice,
        _ call: Call,
        _ session: KafkaSession
    ) {
        // `tick` would never notice a user that was deleted during the login.
        guard users[user] != nil else { return reject(call, session, .refused, user: user) }
        let (isRaw, lifetime) = (session.login.isRaw, settings.sessionNanoseconds)
        let login = Login.Session(user: user, mechanism: mechanism, end: lifetime.map { now + $0 })
        guard session.login.begin(login) else {
            return reject(call, session, .otherIdentity, user: user)
        }
        context.counters.logins &+= 1
        let response = SASLAuthenticateResponse(
            errorMessage: nil,
            authBytes: message,
            sessionLifetimeMs: Int64((lifetime ?? 0) / 1_000_000)
        )
        respond(response, to: call, isRaw: isRaw)
    }

    private func reject(
        _ call: Call,
        _ session: KafkaSession,
        _ error: SASLError,
        user: String? = nil
    ) {
        session.login.step = .decided
        context.counters.failedLogins &+= 1
        if let user { context.shared.loginThrottle.recordFailure(user, from: call.client.host) }
        rejections.append((now + Limits.failedLoginNanoseconds, call, error.sentence))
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
