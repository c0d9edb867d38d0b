public import MartletModel

extension Keyspace {
    /// The memory of the keys and values that a transaction returns in its larger branches.
    ///
    /// It is `.max` if that takes more than `stepsMax` keys to find. Only a sort by value reads values.
    public func returnedBytesMax(
        of request: TxnRequest,
        stepsMax: Int = .max
    ) throws(KeyspaceError) -> Int {
        var survey = ResponseSurvey(compares: false, budget: StepBudget(stepsMax))
        let byteCount = try survey.measure(request, in: self)
        return survey.budget.isExceeded ? .max : byteCount
    }

    /// The memory of the keys and values that a transaction returns in the branches that it would take now.
    public func returnedBytes(of request: TxnRequest) throws(KeyspaceError) -> Int {
        var survey = ResponseSurvey(compares: true, budget: .unlimited)
        return try survey.measure(request, in: self)
    }
}

/// Adds up the lengths that the index has of a response's pairs, in the state before the transaction.
private struct ResponseSurvey {
    /// The memory of a pair besides its key and value: its entry in the response, and its framing.
    private static let pairOverheadBytes = 200

    let compares: Bool
    var budget: StepBudget

    mutating func measure(_ request: TxnRequest, in keyspace: Keyspace) throws(KeyspaceError) -> Int
    {
        guard compares else {
            return try max(
                measure(request.success, in: keyspace),
                measure(request.failure, in: keyspace)
            )
        }
        let succeeds = try keyspace.history.satisfies(request.compare)
        return try measure(succeeds ? request.success : request.failure, in: keyspace)
    }

    private mutating func measure(
        _ operations: [RequestOp],
        in keyspace: Keyspace
    ) throws(KeyspaceError) -> Int {
        var byteCount = 0
        for operation in operations {
            switch operation.request {
            case .requestRange(let range):
                byteCount += try measure(range, in: keyspace)
            case .requestPut(let put) where put.prevKv:
                byteCount += try measure(RangeRequest(key: put.key), in: keyspace)
            case .requestDeleteRange(let deletion) where deletion.prevKv:
                let range = RangeRequest(key: deletion.key, rangeEnd: deletion.rangeEnd)
                byteCount += try measure(range, in: keyspace)
            case .requestTxn(let nested): byteCount += try measure(nested, in: keyspace)
            case .requestPut, .requestDeleteRange, nil: break
            }
        }
        return byteCount
    }

    private mutating func measure(
        _ range: RangeRequest,
        in keyspace: Keyspace
    ) throws(KeyspaceError) -> Int {
        // An invalid revision fails the transaction itself, and this replica may only lag behind it.
        let latest = keyspace.revision
        let revision = (try? keyspace.revisionToRead(by: range, seeing: latest)) ?? latest
        func cost(of version: KeyVersion) -> Int {
            Self.pairOverheadBytes + version.key.count
                + (range.keysOnly ? 0 : version.value.byteCount)
        }
        guard !range.rangeEnd.isEmpty else {
            return keyspace.history.version(of: range.key, at: revision).map(cost) ?? 0
        }
        return try keyspace.select(range, at: revision, seeing: latest, &budget).versions
            .reduce(0) { $0 + cost(of: $1) }
    }
}
