internal import MartletModel

/// Who may do what: nobody is served who may not, and nobody is refused who may.
///
/// What a guest may do changes while calls are under way, and no answer says which permissions it was
/// given by. So calls are judged by what never changes: what a `Caller` may do in any case, and what in none.
public struct AccessChecker {
    private let history: History
    private let guardedSince: UInt64?
    private let guestKeys: KeyInterval

    /// `guardedSince` is when it was first seen anywhere that one must have logged in; nil if it never was.
    ///
    /// `guestKeys` are those that guests may be allowed.
    public init(_ history: History, guardedSince: UInt64?, guestKeys: KeyInterval) {
        self.history = history
        self.guardedSince = guardedSince
        self.guestKeys = guestKeys
    }

    public func check() throws(Violation) {
        for operation in history.operations {
            switch operation.outcome {
            case .succeeded: try checkServed(operation)
            case .rejected(.permissionDenied, _): try checkDenied(operation)
            case .rejected(.notLoggedIn, _), .rejected(.loginEnded, _):
                guard guardedSince != nil else {
                    throw Violation(.accessGranted, "nobody must log in: \(operation.line)")
                }
            case .rejected, .notApplied, .unknown: continue
            }
        }
    }

    /// Whoever reads from the past may find one in which nobody had to log in.
    private func checkServed(_ operation: Operation) throws(Violation) {
        guard let guardedSince, operation.invoked > guardedSince, !operation.isSerializable,
            !mayBeServed(operation)
        else { return }
        throw Violation(
            .accessDenied,
            "a \(operation.caller) was served, which must log in since \(guardedSince): "
                + operation.line
        )
    }

    private func checkDenied(_ operation: Operation) throws(Violation) {
        let isRightful =
            switch (operation.caller, operation.request) {
            case (.keeper, .compact): true
            case (.root, _), (.keeper, _): false
            case (.guest, _), (.stranger, _): true
            }
        guard guardedSince == nil || !isRightful else { return }
        throw Violation(.accessGranted, "a \(operation.caller) was refused: \(operation.line)")
    }

    private func mayBeServed(_ operation: Operation) -> Bool {
        switch operation.caller {
        case .root: return true
        case .keeper:
            if case .compact = operation.request { return false }
            return true
        case .guest: return operation.request.stays(within: guestKeys)
        case .stranger: return isFree(operation.request)
        }
    }

    /// A renewal is authorized before it is proposed, by a node that may not require logins yet.
    private func isFree(_ request: OperationRequest) -> Bool {
        if case .leaseKeepAlive = request { true } else { false }
    }
}

extension OperationRequest {
    /// Whether it names no other keys, nor concerns all of them.
    fileprivate func stays(within keys: KeyInterval) -> Bool {
        switch self {
        case .put(let request): keys.contains(request.key)
        case .range(let request): keys.contains(request.key, request.rangeEnd)
        case .deleteRange(let request): keys.contains(request.key, request.rangeEnd)
        case .txn(let request): request.stays(within: keys)
        case .compact: false
        case .leaseGrant, .leaseRevoke, .leaseKeepAlive: true
        }
    }
}

extension TxnRequest {
    /// Both branches count, whichever is taken.
    fileprivate func stays(within keys: KeyInterval) -> Bool {
        compare.allSatisfy { keys.contains($0.key, $0.rangeEnd) }
            && (success + failure).allSatisfy { operation in
                switch operation.request {
                case .requestRange(let request): keys.contains(request.key, request.rangeEnd)
                case .requestPut(let request): keys.contains(request.key)
                case .requestDeleteRange(let request):
                    keys.contains(request.key, request.rangeEnd)
                case .requestTxn(let request): request.stays(within: keys)
                case nil: true
                }
            }
    }
}
