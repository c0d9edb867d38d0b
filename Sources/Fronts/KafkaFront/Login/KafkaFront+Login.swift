internal import Bytes
internal import Controller
internal import Credentials
internal import Environment
internal import Groups
internal import KafkaWire
internal import Model
internal import NIOCore
internal import SASLWire

// Who a client is (SaslHandshake, SaslAuthenticate; KIP-43, 84, 152, 368).
//
// What is wrong with a login – the user, the password, the mechanism of an existing user – nobody can
// tell from the answer or from its time. A client that fails is told so, and its connection ends. Where
// nobody has looked there is no verdict: clients give up after a refusal, and try again after silence.
extension KafkaFront {
    /// Whether the client may ask this before it has logged in, or now that it has.
    func mayAsk(_ api: KafkaAPI, on connection: KafkaConnection) -> Bool {
        switch api {
        case .apiVersions, .saslHandshake, .saslAuthenticate: true
        default: !isStranger(connection)
        }
    }

    /// Whether the client must log in before it is told anything else.
    func isStranger(_ connection: KafkaConnection) -> Bool {
        connection.listener.requiresPassword && !connection.login.isValid(at: now)
    }

    func handshake(_ request: SASLHandshakeRequest, _ call: Call) {
        guard let connection = connection(call.key.connection) else { return }
        if case .decided = connection.login.step { return dismiss(call, connection) }
        let offered = LoginMechanism.offered(onPrivateLine: connection.isPrivate)
        var response = SASLHandshakeResponse(mechanisms: offered.map(\.name))
        if let chosen = offered.first(where: { $0.name == request.mechanism }) {
            connection.login.step = .chosen(chosen)
            connection.login.isRaw = call.version == 0
            return reply(response, to: call)
        }
        response.errorCode = .unsupportedSASLMechanism
        counters.failedLogins &+= 1
        reply(response, to: call)
        connection.leave()
    }

    func authenticate(_ request: SASLAuthenticateRequest, _ call: Call) {
        guard let connection = connection(call.key.connection) else { return }
        switch connection.login.step {
        case .chosen(.plain): takePassword(request.authBytes, call, connection)
        case .chosen(.scram(let mechanism)):
            do throws(SASLError) {
                let opening = try SCRAMOpening(decoding: request.authBytes)
                challenge(opening, mechanism, call, connection)
            } catch {
                refuse(call, connection, error)
            }
        case .challenged(let mechanism, let user, let challenge):
            guard !loginFailures.isBarred(user, from: connection.host) else {
                return dismiss(call, connection)
            }
            do throws(SASLError) {
                let signature = try challenge.answer(to: request.authBytes)
                admit(user, by: .scram(mechanism), signature, call, connection)
            } catch {
                refuse(call, connection, error, user: user)
            }
        case .none, .decided:
            let response = SASLAuthenticateResponse(
                errorCode: .illegalSASLState,
                errorMessage: "SaslHandshake must be sent before SaslAuthenticate"
            )
            reply(response, to: call)
            connection.leave()
        }
    }

    private func challenge(
        _ opening: SCRAMOpening,
        _ mechanism: SCRAMMechanism,
        _ call: Call,
        _ connection: KafkaConnection
    ) {
        guard !loginFailures.isBarred(opening.user, from: connection.host) else {
            return dismiss(call, connection)
        }
        let users = shard.metadata?.users ?? UserTable()
        let challenge = opening.challenge(
            users.credential(of: opening.user, mechanism),
            ownNonce: Base64.encode(random.bytes(24))
        )
        connection.login.step = .challenged(mechanism, user: opening.user, challenge)
        answerLogin(call, SASLAuthenticateResponse(errorMessage: nil, authBytes: challenge.message))
    }

    /// To compare a password takes milliseconds, which others on this loop should not wait for.
    private func takePassword(_ message: ByteSlice, _ call: Call, _ connection: KafkaConnection) {
        let plain: PlainMessage
        do throws(SASLError) {
            plain = try PlainMessage(decoding: message)
        } catch {
            return refuse(call, connection, error)
        }
        guard let loop = connection.eventLoop,
            !loginFailures.isBarred(plain.user, from: connection.host)
        else { return dismiss(call, connection) }
        let credential = (shard.metadata?.users ?? UserTable()).credential(of: plain.user)
        connection.login.step = .decided
        let bound = NIOLoopBound(self, eventLoop: loop)
        let ticket = workers.submit(.fresh) {
            let isRight = credential.accepts(password: plain.password)
            loop.execute { bound.value.decide(call, plain.user, isRight: isRight) }
        }
        if ticket == nil { dismiss(call, connection) }
    }

    private func decide(_ call: Call, _ user: String, isRight: Bool) {
        guard let connection = connection(call.key.connection),
            connection.replies.isOpen(call.key.request)
        else { return }
        if loginFailures.isBarred(user, from: connection.host) {
            // Others have failed while a worker looked.
            dismiss(call, connection)
        } else if isRight {
            admit(user, by: .plain, .empty, call, connection)
        } else {
            refuse(call, connection, .refused, user: user)
        }
        connection.flush()
    }

    private func admit(
        _ user: String,
        by mechanism: LoginMechanism,
        _ message: ByteSlice,
        _ call: Call,
        _ connection: KafkaConnection
    ) {
        // Who was deleted since the login began would stay for good: nobody looks for it again.
        guard shard.metadata?.users[user] != nil else {
            return refuse(call, connection, .refused, user: user)
        }
        let isRaw = connection.login.isRaw
        let session = Login.Session(
            user: user,
            mechanism: mechanism,
            end: settings.sessionNanoseconds.map { now + $0 }
        )
        guard connection.login.begin(session) else {
            return refuse(call, connection, .otherIdentity, user: user)
        }
        counters.logins &+= 1
        let response = SASLAuthenticateResponse(
            errorMessage: nil,
            authBytes: message,
            sessionLifetimeMs: Int64((settings.sessionNanoseconds ?? 0) / 1_000_000)
        )
        answerLogin(call, response, isRaw: isRaw)
    }

    private func refuse(
        _ call: Call,
        _ connection: KafkaConnection,
        _ error: SASLError,
        user: String? = nil
    ) {
        connection.login.step = .decided
        counters.failedLogins &+= 1
        if let user { loginFailures.note(user, from: connection.host) }
        loginFailures.tellLater(call, error.sentence, now: now)
    }

    /// Clients whose refusal is due hear of it, and go.
    func passTimeForLogins() {
        for (call, reason) in loginFailures.passTime(now) {
            guard let connection = connection(call.key.connection),
                connection.replies.isOpen(call.key.request)
            else { continue }
            if connection.login.isRaw {
                // That way of logging in has no word for it.
                connection.answer(call.key.request, nil)
            } else {
                reply(
                    SASLAuthenticateResponse(
                        errorCode: .saslAuthenticationFailed,
                        errorMessage: "Authentication failed: \(reason)"
                    ),
                    to: call
                )
            }
            connection.leave()
        }
        endSessionsOfLostUsers()
    }

    /// Whoever was deleted is served no longer.
    private func endSessionsOfLostUsers() {
        guard let users = shard.metadata?.users, users != knownUsers else { return }
        knownUsers = users
        for connection in openConnections {
            guard let user = connection.login.session?.user, users[user] == nil else { continue }
            connection.close()
        }
    }
}

// Logins as clients of before Kafka 1.0 have them: behind SaslHandshake 0 come bare tokens, each with
// its length in front, and so do the answers.
extension KafkaFront {
    func takeToken(_ bytes: ByteSlice, on connection: KafkaConnection) {
        guard let number = connection.number else { return }
        let call = Call(
            key: CallKey(connection: number, request: connection.replies.open()),
            api: .saslAuthenticate,
            version: 0,
            correlation: 0,
            clientID: nil
        )
        authenticate(SASLAuthenticateRequest(authBytes: bytes), call)
    }

    func answerLogin(_ call: Call, _ response: SASLAuthenticateResponse, isRaw: Bool? = nil) {
        guard let connection = connection(call.key.connection) else { return }
        guard isRaw ?? connection.login.isRaw else { return reply(response, to: call) }
        let count = UInt32(response.authBytes.count)
        let head = (0..<4).map { UInt8(truncatingIfNeeded: count >> (24 - 8 * UInt32($0))) }
        connection.answer(call.key.request, Reply(pieces: [ByteSlice(head), response.authBytes]))
    }
}
