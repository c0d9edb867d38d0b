public import MartletModel

/// The mechanisms of RFC 5802 and RFC 7677 by which a client shows that it knows a password without
/// telling it.
public enum SCRAMMechanism: UInt8, Sendable, CaseIterable, Comparable {
    // The numbers are Kafka's (KIP-554).
    case sha256 = 1
    case sha512 = 2

    /// As clients name it.
    public var name: String {
        switch self {
        case .sha256: "SCRAM-SHA-256"
        case .sha512: "SCRAM-SHA-512"
        }
    }

    public init?(name: String) {
        guard let found = Self.allCases.first(where: { $0.name == name }) else { return nil }
        self = found
    }

    public static func < (left: SCRAMMechanism, right: SCRAMMechanism) -> Bool {
        left.rawValue < right.rawValue
    }

    private var algorithm: HashAlgorithm {
        switch self {
        case .sha256: .sha256
        case .sha512: .sha512
        }
    }

    public var digestBytes: Int { algorithm.digestBytes }

    func digest(of message: ByteSlice) -> ByteSlice { algorithm.digest(of: message) }

    func code(of message: ByteSlice, key: ByteSlice) -> ByteSlice {
        algorithm.hmac(of: message, key: key)
    }

    /// What the password becomes: dear to compute, so that whoever steals credentials guesses slowly.
    public func saltedPassword(
        _ password: ByteSlice,
        salt: ByteSlice,
        iterations: Int
    ) -> ByteSlice {
        algorithm.pbkdf2(password, salt: salt, iterations: iterations)
    }
}
