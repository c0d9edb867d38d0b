internal import Bytes
internal import Controller
internal import Credentials
internal import Environment
internal import Model
internal import SASLWire
internal import Sessions

/// A SASL mechanism.
enum LoginMechanism: Sendable, Equatable {
    /// Sends the password in clear text.
    case plain
    case scram(SCRAMMechanism)

    var name: String {
        switch self {
        case .plain: "PLAIN"
        case .scram(let mechanism): mechanism.name
        }
    }

    /// PLAIN is offered only on encrypted and loopback connections.
    static func offered(onPrivateLine isPrivate: Bool) -> [LoginMechanism] {
        (isPrivate ? [.plain] : []) + SCRAMMechanism.allCases.map { .scram($0) }
    }
}

/// A connection's authenticated user, and the progress of its current SASL exchange.
struct Login {
    struct Session: Equatable {
        let user: String
        let mechanism: LoginMechanism

        /// When the login expires; nil if it never does.
        let end: Instant?
    }

    enum Step {
        case none
        case chosen(LoginMechanism)
        case challenged(SCRAMMechanism, user: String, SCRAMChallenge)

        /// A worker is checking the password, or a delayed rejection is pending.
        case decided
    }

    private(set) var session: Session?
    private var authenticated = Identity.anonymous
    var step = Step.none

    /// Whether tokens arrive without request headers, as they do after SaslHandshake version 0.
    var isRaw = false

    /// Whether the client has logged in and that login has not expired.
    func isValid(at now: Instant) -> Bool {
        guard let session else { return false }
        return session.end.map { now < $0 } ?? true
    }

    /// The user, or `anonymous` without a valid login.
    func identity(at now: Instant) -> Identity { isValid(at: now) ? authenticated : .anonymous }

    /// Completes a login; returns false if a re-authentication changes the user or mechanism (KIP-368).
    mutating func begin(_ new: Session) -> Bool {
        step = .none
        isRaw = false
        if let session, session.user != new.user || session.mechanism != new.mechanism {
            return false
        }
        session = new
        authenticated = Identity(user: new.user)
        return true
    }
}
