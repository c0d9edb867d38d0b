internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Checks the credentials of one `AUTH` or `HELLO`, and passes the outcome to its session.
///
/// Neither the reply nor its timing reveals whether the user exists.
struct LoginAttempt: Sendable {
    typealias Outcome = Result<Identity, CommandError>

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
        guard front.sessions[session] != nil, let image = front.context.shard.metadata else {
            return finish(.failure(Self.unchecked), on: front)
        }
        guard !user.hasLongCombiningRun else { return reject(nil, "login by password", on: front) }
        let post = front.router.poster
        guard user == Self.defaultUser, image.users[user] == nil,
            let verifier = front.context.tokens
        else {
            return front.context.logins.check(password: secret, of: user, from: host, in: image) {
                result in
                post { accept(result, "login by password", on: $0) }
            }
        }
        verifier.verify(secret.text) { result in
            post { front in
                switch result {
                case .success(let token):
                    accept(.success(.token(token)), "login by token", on: front)
                case .failure(.invalid): reject(nil, "login by token", on: front)
                case .failure(.unavailable): finish(.failure(Self.unchecked), on: front)
                }
            }
        }
    }

    private func accept(
        _ result: Result<LoginClaim, LoginError>,
        _ attempt: String,
        on front: CacheFront
    ) {
        let image = front.context.shard.metadata ?? MetadataImage()
        do throws(LoginError) {
            let identity = try image.identity(
                for: result.get(),
                at: front.context.wallClock.milliseconds
            )
            finish(.success(identity), on: front)
        } catch {
            guard error != .throttled else { return finish(.failure(Self.throttled), on: front) }
            // An unknown name is not audited, because it may be a misplaced password.
            let claim = (try? result.get()) ?? image.users[user].map(LoginClaim.password)
            reject(
                claim.flatMap(image.claimant),
                error == .suspended ? "login to a suspended tenant" : attempt,
                on: front
            )
        }
    }

    private func reject(_ claimed: Identity?, _ attempt: String, on front: CacheFront) {
        (front.sessions[session] as? CacheSession)?.access?.audit(
            "Authenticate",
            attempt,
            of: claimed ?? .anonymous
        )
        finish(.failure(Self.wrong), on: front)
    }

    private func finish(_ outcome: Outcome, on front: CacheFront) {
        (front.sessions[session] as? CacheSession)?.finishLogin(outcome)
    }
}
