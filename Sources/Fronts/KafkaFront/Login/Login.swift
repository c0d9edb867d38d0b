internal import MartletController
internal import MartletCryptography
internal import MartletEnvironment
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime

/// A SASL mechanism.
enum LoginMechanism: Sendable, Equatable {
    /// Sends the password in clear text.
    case plain
    case scram(SCRAMMechanism)

    /// Sends an OIDC token in clear text.
    case oauthBearer

    var name: String {
        switch self {
        case .plain: "PLAIN"
        case .scram(let mechanism): mechanism.name
        case .oauthBearer: "OAUTHBEARER"
        }
    }

    /// Mechanisms that send a secret are offered only on encrypted and loopback connections.
    static func offered(onPrivateLine isPrivate: Bool, acceptsTokens: Bool) -> [LoginMechanism] {
        (isPrivate ? [.plain] : []) + SCRAMMechanism.allCases.map { .scram($0) }
            + (isPrivate && acceptsTokens ? [.oauthBearer] : [])
    }
}

/// A connection's authenticated user, and the progress of its current SASL exchange.
struct Login {
    /// A completed login.
    struct Session: Equatable {
        let identity: Identity

        /// Nil for a feature's caller, which a node has authenticated.
        let mechanism: LoginMechanism?

        /// When the login expires; nil if it never does.
        let end: Instant?
    }

    /// The connection's TLS client certificate.
    enum Certificate {
        case none

        case unread(CertificateNames)

        /// The identity is nil if the certificate names no user.
        case named(CertificateNames, Identity?)
    }

    enum Step {
        case none
        case chosen(LoginMechanism)
        case challenged(SCRAMMechanism, user: String, UserRecord?, SCRAMChallenge)

        /// The error challenge for a token has been sent, and the client must acknowledge it.
        case tokenRejected(reason: String)

        /// The password or token is being checked, or a delayed rejection is pending.
        case decided
    }

    private(set) var session: Session?
    var certificate = Certificate.none
    var tracked: TrackedConnection?
    var step = Step.none

    /// Whether tokens arrive without request headers, as they do after SaslHandshake version 0.
    var isRaw = false

    init(authenticatedAs identity: Identity) {
        if !identity.isAnonymous { session = Session(identity: identity, mechanism: nil, end: nil) }
    }

    /// The user of the SASL login or, if none was made, of the certificate; otherwise `anonymous`.
    ///
    /// An expired login does not fall back to the certificate, which may belong to another tenant.
    func identity(at now: Instant) -> Identity {
        if let session {
            return session.end.map { now < $0 } ?? true ? session.identity : .anonymous
        }
        if case .named(_, let identity?) = certificate { return identity }
        return .anonymous
    }

    /// Whether the connection must close, because its login no longer holds.
    ///
    /// A name that now resolves differently counts too: the client reconnects and gets its new identity.
    func isRevoked(in image: MetadataImage, _ mapper: CertificateMapper) -> Bool {
        if let session { return image.rejection(of: session.identity) != nil }
        guard case .named(let names, let identity) = certificate else { return false }
        return mapper.identity(of: names, in: image) != identity
            || identity.flatMap { image.rejection(of: $0) } != nil
    }

    /// Completes a login; returns false if a re-authentication changes the user or mechanism (KIP-368).
    mutating func begin(_ new: Session) -> Bool {
        if let session, session.identity != new.identity || session.mechanism != new.mechanism {
            return false
        }
        step = .none
        isRaw = false
        session = new
        tracked?.note(new.identity)
        return true
    }
}

extension KafkaSession {
    /// Makes the client's verified certificate its login, unless it logs in with SASL.
    ///
    /// The functions are not called before the first decrypted bytes arrive.
    public func identifyByCertificate(
        _ commonName: @escaping () -> String?,
        subject: @escaping () -> String? = { nil }
    ) {
        caller.login.certificate = .unread(.init(commonName: commonName, subject: subject))
    }
}
