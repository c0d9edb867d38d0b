public import MartletModel

/// Runs transactions atomically in three passes.
///
/// All compares, including nested ones, select branches against the initial state. The selected
/// operations are validated against that state, and only then executed. `branches` lists the
/// choices in traversal order.
extension Keyspace {
    /// Whether a transaction can be served without the log, as a read.
    public static func isReadOnly(_ request: TxnRequest) -> Bool {
        areReadOnly(request.success) && areReadOnly(request.failure)
    }

    private static func areReadOnly(_ operations: [RequestOp]) -> Bool {
        operations.allSatisfy { operation in
            switch operation.request {
            case .requestRange, nil: true
            case .requestPut, .requestDeleteRange: false
            case .requestTxn(let nested): isReadOnly(nested)
            }
        }
    }

    /// Runs a transaction on a copy, discarding any writes.
    public func read(
        _ request: TxnRequest,
        by login: Login = .none
    ) throws(KeyspaceError) -> TxnResponse {
        if access.isEnabled { try authorize(request, by: login) }
        var copy = self
        return try copy.transact(request, returnsValues: true)
    }

    mutating func transact(
        _ request: TxnRequest,
        returnsValues: Bool
    ) throws(KeyspaceError) -> TxnResponse {
        try Self.check(request)
        var branches: [Bool] = []
        try chooseBranches(of: request, into: &branches)
        var choice = branches.startIndex
        try check(request, branches, &choice)
        var writes = Writes(after: revision, returnsValues: returnsValues)
        choice = branches.startIndex
        var response = try run(request, branches, &choice, &writes)
        finish(writes)
        response.header = header
        return response
    }

    private func chooseBranches(
        of request: TxnRequest,
        into branches: inout [Bool]
    ) throws(KeyspaceError) {
        let succeeded = try history.satisfies(request.compare)
        branches.append(succeeded)
        for operation in succeeded ? request.success : request.failure {
            if case .requestTxn(let nested)? = operation.request {
                try chooseBranches(of: nested, into: &branches)
            }
        }
    }

    /// Validates the selected operations before anything is written.
    private func check(
        _ request: TxnRequest,
        _ branches: [Bool],
        _ choice: inout Int
    ) throws(KeyspaceError) {
        let succeeded = branches[choice]
        choice += 1
        for operation in succeeded ? request.success : request.failure {
            switch operation.request {
            case .requestRange(let range): try checkRevision(of: range)
            case .requestPut(let put):
                try checkExistence(for: put)
                try checkLease(of: put)
            case .requestDeleteRange, nil: break
            case .requestTxn(let nested): try check(nested, branches, &choice)
            }
        }
    }

    /// Validates a read's revision; as in etcd, a negative one can count as compacted in a
    /// transaction.
    private func checkRevision(of request: RangeRequest) throws(KeyspaceError) {
        guard request.revision != 0 else { return }
        guard request.revision <= revision.number else { throw .futureRevision }
        guard request.revision >= compactRevision.number else { throw .compacted }
    }

    private mutating func run(
        _ request: TxnRequest,
        _ branches: [Bool],
        _ choice: inout Int,
        _ writes: inout Writes
    ) throws(KeyspaceError) -> TxnResponse {
        let succeeded = branches[choice]
        choice += 1
        let operations = succeeded ? request.success : request.failure
        // Evicting a value frees nothing while another version shares its buffer.
        let sharingMax = valueLayout == nil ? KeyspaceLimits.writesSharingBytesMax : 1
        writes.isCopyingBytes = writes.isCopyingBytes || operations.count > sharingMax
        // A nested transaction's header is there and empty; the outermost gets its revision last.
        var response = TxnResponse(header: ResponseHeader(), succeeded: succeeded)
        response.responses.reserveCapacity(operations.count)
        for operation in operations {
            let answer = try run(operation, branches, &choice, &writes)
            response.responses.append(ResponseOp(response: answer))
        }
        return response
    }

    private mutating func run(
        _ operation: RequestOp,
        _ branches: [Bool],
        _ choice: inout Int,
        _ writes: inout Writes
    ) throws(KeyspaceError) -> ResponseOp.Response? {
        switch operation.request {
        case .requestRange where !writes.returnsValues: .responseRange(RangeResponse())
        case .requestRange(let request):
            .responseRange(try range(request, seeing: writes.visibleRevision))
        case .requestPut(let request): .responsePut(try put(request, &writes))
        case .requestDeleteRange(let request):
            .responseDeleteRange(try deleteRange(request, &writes))
        case .requestTxn(let request):
            .responseTxn(try run(request, branches, &choice, &writes))
        case nil: nil
        }
    }
}

extension KeyHistory {
    func satisfies(_ compares: [Compare]) throws(KeyspaceError) -> Bool {
        for compare in compares where try !holds(compare) { return false }
        return true
    }

    /// Whether the compare holds for every key in its range.
    ///
    /// An empty range compares as zero, except that value compares fail: protobuf cannot
    /// distinguish a missing value from an empty one.
    private func holds(_ compare: Compare) throws(KeyspaceError) -> Bool {
        var isEmpty = true
        var holds = true
        let range = KeyRange(key: compare.key, rangeEnd: compare.rangeEnd)
        try newest.tryVisit(range) { (version) throws(KeyspaceError) in
            guard !version.isTombstone else { return true }
            isEmpty = false
            let value = compare.target == .value ? try value(of: version, for: compare) : .empty
            holds = compare.holds(for: version, value: value)
            return holds
        }
        guard isEmpty else { return holds }
        return compare.target != .value && compare.holds(for: nil, value: .empty)
    }
}

extension Compare {
    func holds(for version: KeyVersion?, value: ByteSlice) -> Bool {
        let order = order(of: version, value: value)
        return switch result {
        case .equal: order == 0
        case .notEqual: order != 0
        case .greater: order > 0
        case .less: order < 0
        case .unrecognized: true
        }
    }

    /// Orders the version's field against the operand, which defaults to zero.
    private func order(of version: KeyVersion?, value: ByteSlice) -> Int {
        switch target {
        case .version:
            var given: Int64 = 0
            if case .version(let number)? = targetUnion { given = number }
            return Self.order(version?.version ?? 0, given)
        case .create:
            var given: Int64 = 0
            if case .createRevision(let number)? = targetUnion { given = number }
            return Self.order(version?.createRevision.number ?? 0, given)
        case .mod:
            var given: Int64 = 0
            if case .modRevision(let number)? = targetUnion { given = number }
            return Self.order(version?.position.revision.number ?? 0, given)
        case .lease:
            var given: Int64 = 0
            if case .lease(let number)? = targetUnion { given = number }
            return Self.order(version?.lease.number ?? 0, given)
        case .value:
            var given = ByteSlice.empty
            if case .value(let bytes)? = targetUnion { given = bytes }
            return value.order(against: given)
        case .unrecognized: return 0
        }
    }

    private static func order(_ left: Int64, _ right: Int64) -> Int {
        left < right ? -1 : left == right ? 0 : 1
    }
}
