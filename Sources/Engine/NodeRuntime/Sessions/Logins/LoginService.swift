public import MartletController
internal import MartletCryptography
public import MartletModel
internal import Synchronization

/// A node's password checks and connections, shared by all protocols and threads.
public final class LoginService: Sendable {
    /// Users whose passwords are remembered, because HTTP clients send theirs with every request.
    private static let verifiedPasswordsMax = 4_096

    /// Longer passwords are never hashed on the caller's thread, not even once.
    private static let verifiedPasswordBytesMax = 1_024

    public let throttle = LoginThrottle()
    public let hashing = HashingQueue()
    public let connections = ConnectionDirectory()

    /// An HMAC of each password under its stored credential, so that a change invalidates it.
    private let verified = Mutex<[ExactName: ByteSlice]>([:])

    public init() {}

    /// Checks a cluster user's password, and calls `completion` once, on any thread or before returning.
    ///
    /// A wrong password always costs a full check, and an unknown user's is checked against a decoy, so
    /// timing does not reveal who exists.
    public func check(
        password: ByteSlice,
        of name: String,
        from host: String,
        in image: MetadataImage,
        completion: @escaping @Sendable (Result<LoginClaim, LoginError>) -> Void
    ) {
        guard UserRecord.isSound(name), !name.hasLongCombiningRun else {
            return completion(.failure(.wrongPassword))
        }
        let (user, credential) = (image.users[name], image.users.credential(of: name))
        let digest =
            password.count <= Self.verifiedPasswordBytesMax
            ? HashAlgorithm.sha256.hmac(of: password, key: credential.storedKey) : nil
        @Sendable func knownResult() -> Result<LoginClaim, LoginError>? {
            if throttle.isThrottled(name, from: host) { return .failure(.throttled) }
            guard let user, let digest, verified.withLock({ $0[ExactName(name)] }) == digest else {
                return nil
            }
            return .success(.password(user))
        }
        // A client whose guesses wait in the queue, not yet counted, must not learn anything sooner.
        let tenant = image.identity(ofLogin: name)?.tenant ?? .default
        if hashing.waitingCount(from: host, in: tenant) < LoginThrottle.failuresPerSecond,
            let result = knownResult()
        {
            return completion(result)
        }
        let isQueued = hashing.submit(from: host, in: tenant) { [self] in
            // Other attempts may have finished in the meantime.
            if let result = knownResult() { return completion(result) }
            guard credential.accepts(password: password), let user else {
                throttle.recordFailure(name, from: host)
                return completion(.failure(.wrongPassword))
            }
            verified.withLock {
                if $0.count >= Self.verifiedPasswordsMax { $0 = [:] }
                $0[ExactName(name)] = digest
            }
            completion(.success(.password(user)))
        }
        guard !isQueued else { return }
        throttle.recordFailure(name, from: host)
        completion(.failure(.throttled))
    }
}
