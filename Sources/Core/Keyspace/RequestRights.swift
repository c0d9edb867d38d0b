internal import MartletModel

/// Checks the permissions that a request's operations require.
struct RequestRights {
    private let permit: Permit
    private let leases: LeaseTable

    /// The leases already authorized, so that each lease's keys are checked once.
    private var allowed: Set<LeaseID> = []

    init(_ permit: Permit, _ leases: LeaseTable) {
        self.permit = permit
        self.leases = leases
    }

    mutating func check(_ request: PutRequest) throws(AccessRefusal) {
        try permit.checkWrite(request.key)
        // Revoking the lease would also delete its other keys.
        try check(LeaseID(request.lease))
        if request.prevKv { try permit.checkRead(request.key) }
    }

    func check(_ request: DeleteRangeRequest) throws(AccessRefusal) {
        try permit.checkWrite(request.key, request.rangeEnd)
        if request.prevKv { try permit.checkRead(request.key, request.rangeEnd) }
    }

    /// Checks both branches and the compares, since the branch taken reveals the compared values.
    mutating func check(_ request: TxnRequest) throws(AccessRefusal) {
        for compare in request.compare { try permit.checkRead(compare.key, compare.rangeEnd) }
        for operation in request.success { try check(operation) }
        for operation in request.failure { try check(operation) }
    }

    /// Requires write permission for every key of the lease.
    mutating func check(_ lease: LeaseID) throws(AccessRefusal) {
        guard lease != .none, !allowed.contains(lease) else { return }
        try permit.checkWrite(allOf: leases.nextKey(of: lease))
        allowed.insert(lease)
    }

    private mutating func check(_ operation: RequestOp) throws(AccessRefusal) {
        switch operation.request {
        case .requestRange(let request): try permit.checkRead(request.key, request.rangeEnd)
        case .requestPut(let request): try check(request)
        case .requestDeleteRange(let request): try check(request)
        case .requestTxn(let request):
            try check(request)
        case nil: return
        }
    }
}

extension LeaseTable {
    /// Returns a function that finds the lease's first key at or after a given key.
    func nextKey(of lease: LeaseID) -> (ByteSlice) -> ByteSlice? {
        let keys = self.lease(lease)?.keys
        return { keys?.first(from: $0)?.key }
    }
}
