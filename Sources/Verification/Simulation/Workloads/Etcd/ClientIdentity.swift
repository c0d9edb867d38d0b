internal import MartletCheckers
internal import MartletModel

/// The user that a client calls as, in runs with authentication.
struct ClientIdentity {
    /// The users; each has a role of the same name.
    enum User: String, CaseIterable {
        case root, keeper, guest
    }

    let user: User
    private let caller: Caller
    private var random: SeededGenerator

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
}
