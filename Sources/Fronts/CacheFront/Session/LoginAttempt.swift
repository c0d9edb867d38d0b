internal import MartletBytes
internal import MartletCacheStore
internal import MartletController
internal import MartletCredentials
internal import MartletEnvironment
internal import MartletGroups
internal import MartletSessions

/// Checks the credentials of one `AUTH` or `HELLO`, and passes the outcome to its session.
///
/// Neither the reply nor its timing reveals whether the user exists.
struct LoginAttempt: Sendable {
    typealias Outcome = Result<SessionAccess.Login, CommandError>

    /// The name that Redis clients send if they were given only a password.
    static let defaultUser = "default"

    private static let wrong = CommandError(
        "WRONGPASS invalid username-password pair or user is disabled."
    )
    private static let throttled = CommandError("ERR too many failed logins: try again in a second")
    private static let unchecked = CommandError("ERR the login could not be checked: try again")

    let session: UInt64
    let host: String
    let user: String
    let secret: ByteSlice

    /// The outcome arrives after this returns.
    func start(on front: CacheFront) {
        let post = front.router.poster
        // The user may have been created a moment ago, through another node.
        front.context.shard.controlPlane.requests.readControl { _ in post { check(on: $0) } }
        front.context.host.requestTurn()
    }

    private func check(on front: CacheFront) {
        guard front.sessions[session] != nil, let users = front.context.shard.metadata?.users else {
            return finish(.failure(Self.unchecked), on: front)
        }
        guard !user.hasLongCombiningRun else { return reject(nil, "login by password", on: front) }
        if user == Self.defaultUser, users[user] == nil, let verifier = front.context.tokens {
            let post = front.router.poster
            return verifier.verify(secret.text) { result in post { accept(result, on: $0) } }
        }
        guard !isThrottled(on: front) else { return finish(.failure(Self.throttled), on: front) }
        let credential = users.credential(of: user)
        // Deriving the key takes milliseconds.
        let ticket = front.router.offload(to: front.context.workers) {
            credential.accepts(password: secret)
        } completion: { front, isCorrect in
            accept(isCorrect: isCorrect, on: front)
        }
        if ticket == nil { finish(.failure(Self.unchecked), on: front) }
    }

    private func accept(isCorrect: Bool, on front: CacheFront) {
        // Other attempts may have failed in the meantime.
        guard !isThrottled(on: front) else { return finish(.failure(Self.throttled), on: front) }
        let image = front.context.shard.metadata
        // An unknown name is not audited, because it may be a misplaced password.
        let claimed = image?.users[user] == nil ? nil : image?.identity(ofLogin: user)
        guard isCorrect, let claimed else {
            if UserRecord.isSound(user) {
                front.node.loginThrottle.recordFailure(user, from: ByteSlice(host))
            }
            return reject(claimed, "login by password", on: front)
        }
        admit(SessionAccess.Login(identity: claimed, storedUser: user), on: front)
    }

    /// Failures are not throttled: a token cannot be guessed, and a bad one names no user.
    private func accept(_ result: Result<VerifiedToken, TokenError>, on front: CacheFront) {
        guard result != .failure(.unavailable) else {
            return finish(.failure(Self.unchecked), on: front)
        }
        guard let token = try? result.get(), token.expiresAt > front.context.wallClock.milliseconds,
            let identity = front.context.shard.metadata?.identity(
                tenant: token.tenant,
                user: token.user
            )
        else { return reject(nil, "login by token", on: front) }
        admit(SessionAccess.Login(identity: identity, expiresAt: token.expiresAt), on: front)
    }

    private func admit(_ login: SessionAccess.Login, on front: CacheFront) {
        guard front.context.quotas.tenancy[login.identity.tenant]?.isSuspended == false else {
            return reject(login.identity, "login to a suspended tenant", on: front)
        }
        finish(.success(login), on: front)
    }

    private func isThrottled(on front: CacheFront) -> Bool {
        front.node.loginThrottle.isThrottled(user, from: ByteSlice(host))
    }

    private func reject(_ claimed: Identity?, _ attempt: String, on front: CacheFront) {
        front.sessions[session]?.access?.audit("Authenticate", attempt, of: claimed ?? .anonymous)
        finish(.failure(Self.wrong), on: front)
    }

    private func finish(_ outcome: Outcome, on front: CacheFront) {
        front.sessions[session]?.finishLogin(outcome)
    }
}
