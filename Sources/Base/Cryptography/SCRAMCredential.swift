public import MartletModel

// Credentials: what is kept of a user's password, and how it is held against what a client shows.
//
//   SCRAMMechanism    which hash, and its numbers
//   SCRAMCredential   what is kept: enough to recognise the password, not to log in with
//   SCRAMProof        what a client shows
//
// Passwords are taken as the bytes that they come as: Kafka and its clients do not normalise them
// either (SASLprep), so what one client sets another can use.

/// What a cluster keeps of a password for one mechanism (RFC 5802, section 3).
///
/// Whoever reads it can check a client that knows the password, and guess at it offline at the price
/// of `iterations` a try; to log in with it is not possible.
public struct SCRAMCredential: Sendable, Equatable {
    public var mechanism: SCRAMMechanism
    public var iterations: Int
    public var salt: ByteSlice
    public var storedKey: ByteSlice
    public var serverKey: ByteSlice

    /// Fewer make a stolen credential cheap to guess at (RFC 7677, section 4); more are Kafka's limit,
    /// as each costs whoever logs in.
    public static let iterationsAllowed = 4_096...16_384

    /// Of passwords that Martlet's own command line sets.
    public static let iterationsByDefault = 8_192

    /// Bytes of a salt that is made here.
    public static let saltBytes = 16

    public static let saltBytesMax = 128

    public init(
        mechanism: SCRAMMechanism,
        iterations: Int,
        salt: ByteSlice,
        storedKey: ByteSlice,
        serverKey: ByteSlice
    ) {
        self.mechanism = mechanism
        self.iterations = iterations
        self.salt = salt
        self.storedKey = storedKey
        self.serverKey = serverKey
    }

    public init(
        mechanism: SCRAMMechanism,
        iterations: Int,
        salt: ByteSlice,
        saltedPassword: ByteSlice
    ) {
        self.init(
            mechanism: mechanism,
            iterations: iterations,
            salt: salt,
            storedKey: mechanism.digest(of: mechanism.code(of: "Client Key", key: saltedPassword)),
            serverKey: mechanism.code(of: "Server Key", key: saltedPassword)
        )
    }

    /// Takes milliseconds, by intention.
    public init(
        mechanism: SCRAMMechanism,
        iterations: Int,
        salt: ByteSlice,
        password: ByteSlice
    ) {
        self.init(
            mechanism: mechanism,
            iterations: iterations,
            salt: salt,
            saltedPassword: mechanism.saltedPassword(password, salt: salt, iterations: iterations)
        )
    }

    /// Whether it can be one, wherever it comes from.
    public var isSound: Bool {
        Self.iterationsAllowed.contains(iterations)
            && (1...Self.saltBytesMax).contains(salt.count)
            && storedKey.count == mechanism.digestBytes && serverKey.count == mechanism.digestBytes
    }

    /// Whether this is the password; takes as long as it took to make the credential.
    public func accepts(password: ByteSlice) -> Bool {
        let other = SCRAMCredential(
            mechanism: mechanism,
            iterations: iterations,
            salt: salt,
            password: password
        )
        return other.storedKey.isSecretlyEqual(to: storedKey)
    }

    /// Whether the client knows the password: its proof gives the key that `storedKey` is the digest of.
    public func accepts(proof: ByteSlice, of exchange: ByteSlice) -> Bool {
        guard proof.count == mechanism.digestBytes else { return false }
        let signature = mechanism.code(of: exchange, key: storedKey)
        return mechanism.digest(of: proof.combined(with: signature))
            .isSecretlyEqual(to: storedKey)
    }

    /// By which the client sees that the server knows its credential, too.
    public func signature(of exchange: ByteSlice) -> ByteSlice {
        mechanism.code(of: exchange, key: serverKey)
    }
}

/// What a client makes of its password.
public struct SCRAMProof: Sendable, Equatable {
    public var proof: ByteSlice

    /// What the server must answer with.
    public var signature: ByteSlice

    public init(mechanism: SCRAMMechanism, saltedPassword: ByteSlice, of exchange: ByteSlice) {
        let clientKey = mechanism.code(of: "Client Key", key: saltedPassword)
        let storedKey = mechanism.digest(of: clientKey)
        proof = clientKey.combined(with: mechanism.code(of: exchange, key: storedKey))
        let serverKey = mechanism.code(of: "Server Key", key: saltedPassword)
        signature = mechanism.code(of: exchange, key: serverKey)
    }
}

extension ByteSlice {
    /// In a time that tells how long the slices are, and not where they differ.
    public func isSecretlyEqual(to other: ByteSlice) -> Bool {
        guard count == other.count else { return false }
        return zip(array, other.array).reduce(0) { $0 | ($1.0 ^ $1.1) } == 0
    }

    /// Each byte added to the other's without carrying; as long as the shorter.
    func combined(with other: ByteSlice) -> ByteSlice {
        ByteSlice(zip(array, other.array).map { $0 ^ $1 })
    }
}
