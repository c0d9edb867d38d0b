internal import Bytes
internal import Credentials
internal import Environment
internal import Model
internal import SASLWire
internal import Sessions

/// By what a client logs in.
enum LoginMechanism: Sendable, Equatable {
    /// Tells the password itself.
    case plain
    case scram(SCRAMMechanism)

    var name: String {
        switch self {
        case .plain: "PLAIN"
        case .scram(let mechanism): mechanism.name
        }
    }

    /// The password itself goes only where nobody can listen.
    static func offered(onPrivateLine isPrivate: Bool) -> [LoginMechanism] {
        (isPrivate ? [.plain] : []) + SCRAMMechanism.allCases.map { .scram($0) }
    }
}

/// Who a connection's client has shown itself to be, and how far its next login has come.
struct Login {
    struct Session: Equatable {
        let user: String
        let mechanism: LoginMechanism

        /// Nil: it does not end.
        let end: Instant?
    }

    enum Step {
        case none
        case chosen(LoginMechanism)
        case challenged(SCRAMMechanism, user: String, SCRAMChallenge)

        /// A worker compares the password, or a refusal waits for its time.
        case decided
    }

    private(set) var session: Session?
    private var authenticated = Principal.anonymous
    var step = Step.none

    /// Tokens come without a request around them, as SaslHandshake 0 has it.
    var isRaw = false

    /// Whether the client has a login that holds.
    func isValid(at now: Instant) -> Bool {
        guard let session else { return false }
        return session.end.map { now < $0 } ?? true
    }

    /// The user, or `anonymous` without a valid login.
    func principal(at now: Instant) -> Principal { isValid(at: now) ? authenticated : .anonymous }

    /// False if the client was somebody else before, or came by another way: who logs in again stays
    /// who it is (KIP-368).
    mutating func begin(_ new: Session) -> Bool {
        step = .none
        isRaw = false
        if let session, session.user != new.user || session.mechanism != new.mechanism {
            return false
        }
        session = new
        authenticated = .user(ByteSlice(new.user))
        return true
    }
}
