internal import Access
internal import Checkers
internal import KeyspaceModel
internal import Model

/// As whom a client calls, where users are made.
///
/// It logs in where it must, at the node that it then calls, and keeps the login, on other nodes too, until
/// it is refused for it.
struct ClientIdentity {
    /// The users; each has a role of the same name.
    enum User: String, CaseIterable {
        case root, keeper, guest
    }

    private let user: User
    private let caller: Caller
    private var random: SeededGenerator

    /// As it was told when it logged in; it may have ended since.
    private var known = Login.none

    init(place: Int, options: SimulationOptions) {
        random = SeededGenerator(seed: options.seed, subsystem: "identity", number: place)
        let isGuarded =
            options.accessPause > 0
            && place % options.keyspaces == SimulationOptions.guardedKeyspace
        let users: [User] = [.guest, .keeper, .root, .guest]
        user = isGuarded ? users[place / options.keyspaces % users.count] : .root
        caller =
            switch user {
            case .root: .root
            case .keeper: .keeper
            case .guest: .guest
            }
    }

    /// As whom the next call is made: now and then a guest forgets to log in.
    mutating func next() -> Caller {
        caller == .guest && random.happens(permille: 30) ? .stranger : caller
    }

    /// Now and then a guest hides what it writes in a transaction within another (CVE-2026-33343).
    mutating func disguise(_ request: OperationRequest) -> OperationRequest {
        guard caller == .guest, random.happens(permille: 200) else { return request }
        let hidden: RequestOp.Request
        switch request {
        case .put(let request): hidden = .requestPut(request)
        case .deleteRange(let request): hidden = .requestDeleteRange(request)
        case .range, .txn, .compact, .leaseGrant, .leaseRevoke, .leaseKeepAlive: return request
        }
        let nested = TxnRequest(success: [RequestOp(request: hidden)])
        return .txn(TxnRequest(success: [RequestOp(request: .requestTxn(nested))]))
    }

    /// What the call bears; nothing while nobody must log in.
    mutating func login(as caller: Caller, by access: AccessTable) -> Login {
        guard caller != .stranger else { return .none }
        if known == .none, access.isEnabled {
            known = access.user(named: user.rawValue).map { Login($0.login) } ?? .none
        }
        return known
    }

    mutating func learn(_ outcome: OperationOutcome) {
        switch outcome {
        case .rejected(.notLoggedIn, _), .rejected(.loginEnded, _): known = .none
        case .succeeded, .rejected, .notApplied, .unknown: return
        }
    }
}
