public import MartletModel

/// etcd's stateless request validation.
extension Keyspace {
    public static func check(_ request: RangeRequest) throws(KeyspaceError) {
        guard !request.key.isEmpty else { throw .keyNotProvided }
        if case .unrecognized = request.sortOrder { throw .invalidSortOption }
        if case .unrecognized = request.sortTarget { throw .invalidSortOption }
    }

    public static func check(_ request: PutRequest) throws(KeyspaceError) {
        guard !request.key.isEmpty else { throw .keyNotProvided }
        guard !request.ignoreValue || request.value.isEmpty else { throw .valueProvided }
        guard !request.ignoreLease || request.lease == 0 else { throw .leaseProvided }
    }

    public static func check(_ request: DeleteRangeRequest) throws(KeyspaceError) {
        guard !request.key.isEmpty else { throw .keyNotProvided }
    }

    /// Checks a transaction of any size.
    public static func check(_ request: TxnRequest) throws(KeyspaceError) {
        try check(request, within: .unlimited)
    }

    public static func check(_ request: TxnRequest, within limits: TxnLimits) throws(KeyspaceError)
    {
        try checkOperations(of: request, within: limits)
        try WriteConflicts.check(request)
    }

    static func checkOperations(
        of request: TxnRequest,
        within limits: TxnLimits
    ) throws(KeyspaceError) {
        var remaining = limits.total
        try check(request, operationsMax: limits.perList, &remaining)
    }

    /// Checks a transaction; its longest list reduces the limit for nested transactions.
    private static func check(
        _ request: TxnRequest,
        operationsMax: Int,
        _ remaining: inout Int
    ) throws(KeyspaceError) {
        let longest = max(request.compare.count, request.success.count, request.failure.count)
        remaining -= request.success.count + request.failure.count
        guard longest <= operationsMax, remaining >= 0 else { throw .tooManyOperations }
        for compare in request.compare where compare.key.isEmpty { throw .keyNotProvided }
        let rest = operationsMax - longest
        for operation in request.success { try check(operation, operationsMax: rest, &remaining) }
        for operation in request.failure { try check(operation, operationsMax: rest, &remaining) }
    }

    private static func check(
        _ operation: RequestOp,
        operationsMax: Int,
        _ remaining: inout Int
    ) throws(KeyspaceError) {
        switch operation.request {
        case .requestRange(let request): try check(request)
        case .requestPut(let request): try check(request)
        case .requestDeleteRange(let request): try check(request)
        case .requestTxn(let request):
            try check(request, operationsMax: operationsMax, &remaining)
        case nil: throw .keyNotFound
        }
    }
}
